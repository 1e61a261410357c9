// Defines properties as built-ins have them.

export function defineMembers(target: object, members: object): void {
  for (const [name, value] of Object.entries(members)) {
    Object.defineProperty(target, name, { value, writable: true, enumerable: false, configurable: true });
  }
}

export function defineTag(target: object, value: string): void {
  Object.defineProperty(target, Symbol.toStringTag, { value, configurable: true });
}

export function thisString(value: unknown, method: string): string {
  if (value === undefined || value === null) throw new TypeError(`String.prototype.${method} called on ${value}`);
  return `${value}`;
}

/** The compiler adds the locale data only for a call that visibly passes a locale. */
export function indirectLocale(example: string): RangeError {
  const message = `this program has no locale data; write a direct call such as ${example} in the script`;
  return Object.assign(new RangeError(message), { code: "E-unsupported" });
}
