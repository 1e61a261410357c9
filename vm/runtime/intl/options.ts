// Reads and validates the options of constructors.

export type Options = Record<string, unknown>;

const NO_OPTIONS: Options = Object.freeze(Object.create(null));
const MATCHERS = ["lookup", "best fit"];
const SUBTAGS = /^[a-z\d]{3,8}(-[a-z\d]{3,8})*$/i;

export const WIDTHS = ["long", "short", "narrow"] as const;
export type Width = (typeof WIDTHS)[number];
export const HOUR_CYCLES = ["h11", "h12", "h23", "h24"] as const;
export type HourCycle = (typeof HOUR_CYCLES)[number];

export function isObject(value: unknown): value is object {
  return (typeof value === "object" && value !== null) || typeof value === "function";
}

/** The older constructors accept primitive values as options. */
export function coerceOptions(options: unknown): Options {
  if (options === null) throw new TypeError("Cannot convert undefined or null to object");
  return options === undefined ? NO_OPTIONS : Object(options);
}

export function requireOptions(options: unknown): Options {
  if (options !== undefined && !isObject(options)) throw new TypeError("Incorrect options information provided");
  return coerceOptions(options);
}

export function oneOf<T extends string>(value: unknown, name: string, allowed: readonly T[]): T {
  const text = `${value}` as T;
  if (allowed.includes(text)) return text;
  throw new RangeError(`Value ${text} out of range for Intl options property ${name}; use ${allowed.join(", ")}`);
}

export function choice<T extends string>(options: Options, name: string, allowed: readonly T[]): T | undefined {
  const value = options[name];
  return value === undefined ? undefined : oneOf(value, name, allowed);
}

export function text(options: Options, name: string): string | undefined {
  const value = options[name];
  return value === undefined ? undefined : `${value}`;
}

export function flag(options: Options, name: string): boolean | undefined {
  const value = options[name];
  return value === undefined ? undefined : Boolean(value);
}

export function integer(value: unknown, name: string, minimum: number, maximum: number): number | undefined {
  if (value === undefined) return undefined;
  const number = +(value as number);
  if (!(number >= minimum && number <= maximum)) throw new RangeError(`${name} value is out of range.`);
  return Math.floor(number);
}

/** Reads the name of a calendar, collation or numbering system. */
export function identifier(options: Options, name: string): string | undefined {
  const value = text(options, name);
  if (value !== undefined && !SUBTAGS.test(value)) throw new RangeError(`Invalid ${name} : ${value}`);
  return value?.toLowerCase();
}

/** The standard lets both matchers use the same algorithm. */
export function checkMatcher(options: Options): void {
  choice(options, "localeMatcher", MATCHERS);
}

export function withoutUndefined(values: object): object {
  return Object.fromEntries(Object.entries(values).filter(entry => entry[1] !== undefined));
}

export function unsupported(what: string, remedy = "move this code into a service"): RangeError {
  return Object.assign(new RangeError(`${what} is not supported; ${remedy}`), { code: "E-unsupported" });
}
