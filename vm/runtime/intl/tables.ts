// Searches the tables that are stored as one string of ` KEY=VALUE` entries.

export function lookUp(table: string, key: string): string | undefined {
  const at = table.indexOf(` ${key}=`);
  return at < 0 ? undefined : table.slice(at + key.length + 2, table.indexOf(" ", at + 1));
}

export function keysOf(table: string): string[] {
  return table.trim().split(" ").map(entry => entry.slice(0, entry.indexOf("=")));
}
