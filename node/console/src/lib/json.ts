// Converts script values to and from text.

/** Returns one line of JSON, cut at `maxLength`. It visits only the part of a large value that it shows. */
export function previewJson(value: unknown, maxLength: number = 120): string {
  let text = "";
  const write = (item: unknown): void => {
    if (typeof item !== "object" || item === null) {
      text += JSON.stringify(typeof item === "string" ? item.slice(0, maxLength) : item) ?? "undefined";
      return;
    }
    const isArray = Array.isArray(item);
    text += isArray ? "[" : "{";
    let separator = "";
    for (const key of isArray ? item.keys() : Object.keys(item)) {
      if (text.length > maxLength) return;
      text += separator + (isArray ? "" : `${JSON.stringify(String(key).slice(0, maxLength))}: `);
      write((item as Record<string, unknown>)[key]);
      separator = ", ";
    }
    text += isArray ? "]" : "}";
  };
  write(value);
  return text.length > maxLength ? `${text.slice(0, maxLength)}…` : text;
}

/** Returns indented JSON. */
export function prettyJson(value: unknown): string {
  return JSON.stringify(value, null, 2) ?? "";
}

/** Parses JSON, and returns the parser's message if it is invalid. */
export function parseJson(text: string): { value: unknown; error?: undefined } | { value?: undefined; error: string } {
  try {
    return { value: JSON.parse(text) };
  } catch (error) {
    return { error: error instanceof Error ? error.message : String(error) };
  }
}
