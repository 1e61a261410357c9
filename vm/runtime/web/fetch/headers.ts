// `Headers`.

import { definePairIteration, isObject, readPairs, requireArguments } from "../idl.ts";
import type { PairIterable } from "../idl.ts";
import { plainHeaderTable } from "./fast-path.ts";

/** A header value that the node reads from a file, so that it never enters the state. */
interface Secret {
  secret: string;
  prefix?: string;
}

export type HeaderValue = string | Secret;
/** Repeated values are joined at once. Only cookies that a server sets, and secrets, are kept in a list. */
export type HeaderTable = Map<string, string | HeaderValue[]>;

/** The headers of a request or response. */
export interface HeaderSource {
  headers: HeaderTable;
  /** The headers of a reply that are not in the table yet. Servers send dozens, and most scripts read none. */
  received?: Record<string, unknown>;
}

const markSecret = native("markSecret");
const isMarkedSecret = native("isMarkedSecret");

export const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
/** Matches a value that needs neither trimming nor rejecting. */
const PLAIN_VALUE = /^[!-~](?:[ -~]*[!-~])?$/;

let readTable: (value: object) => HeaderTable | undefined;
let adopt: (headers: Headers, table: HeaderTable, isFrozen: boolean) => Headers;

function headerName(name: unknown): string {
  const text = `${name}`;
  if (!TOKEN.test(text)) throw new TypeError(`"${text}" is not a valid header name`);
  return text.toLowerCase();
}

function headerValue(value: unknown): HeaderValue {
  if (isMarkedSecret(value)) return markSecret({ ...(value as Secret) });
  if (typeof (value as Secret | null)?.secret === "string") {
    throw new TypeError("a header can select a secret only with an unchanged literal `{ secret: NAME }` of the script, not with a message or a copy");
  }
  const text = `${value}`;
  if (PLAIN_VALUE.test(text)) return text;
  let [start, end] = [0, text.length];
  while (start < end && " \t\r\n".includes(text[start])) start++;
  while (start < end && " \t\r\n".includes(text[end - 1])) end--;
  const trimmed = text.slice(start, end);
  if (/[\r\n\u0100-\uffff]/.test(trimmed) || trimmed.includes("\0")) {
    throw new TypeError("a header value cannot contain line breaks, U+0000 or characters above U+00FF");
  }
  return trimmed;
}

/** A secret reads as its placeholder, which the node also replaces, so that a copy of the header works. */
function textOf(value: HeaderValue): string {
  if (typeof value === "string") return value;
  const placeholder = runtime.placeholderOf?.(value.secret) ?? "[secret]";
  return `${value.prefix ?? ""}${placeholder}`;
}

export function joinValues(values: string | HeaderValue[], name: string): string {
  return typeof values === "string" ? values : values.map(textOf).join(name === "cookie" ? "; " : ", ");
}

function append(table: HeaderTable, name: string, value: HeaderValue): void {
  const known = table.get(name);
  if (typeof value !== "string" || typeof known === "object" || name === "set-cookie") {
    table.set(name, known === undefined ? [value] : [known, value].flat());
  } else table.set(name, known === undefined ? value : joinValues([known, value], name));
}

/** Converts the argument of `new Headers`. */
export function newTable(init: unknown): HeaderTable {
  if (init === undefined) return new Map();
  if (!isObject(init)) throw new TypeError("headers must be an object or a list of pairs");
  const other = readTable(init);
  if (other && (init as Headers)[Symbol.iterator] === Headers.prototype.entries) return new Map(other);
  const plain = plainHeaderTable(init);
  if (plain) return plain;
  const table: HeaderTable = new Map();
  readPairs(init, (name, value) => append(table, headerName(name), headerValue(value)));
  return table;
}

/** Returns the complete table of a request or response. */
export function tableOf(source: HeaderSource): HeaderTable {
  const { headers, received } = source;
  if (!received) return headers;
  source.received = undefined;
  for (const given of Object.keys(received)) {
    const name = given.toLowerCase();
    const value = `${received[given]}`;
    // `Http` joins repeated headers. The comma in a cookie's date is not followed by `name=`.
    headers.set(name, name === "set-cookie" ? value.split(/, (?=[^;, =]+=)/) : value);
  }
  return headers;
}

/** Returns a view through which a script reads and changes a table. */
export function headersOver(table: HeaderTable, isFrozen: boolean): Headers {
  return adopt(new Headers(), table, isFrozen);
}

function sortedPairs(table: HeaderTable): [string, string][] {
  const pairs: [string, string][] = [];
  for (const name of [...table.keys()].sort()) {
    const values = table.get(name)!;
    if (name === "set-cookie") for (const cookie of values) pairs.push([name, textOf(cookie)]);
    else pairs.push([name, joinValues(values, name)]);
  }
  return pairs;
}

export class Headers {
  declare entries: PairIterable<string>["entries"];
  declare forEach: PairIterable<string>["forEach"];
  declare [Symbol.iterator]: PairIterable<string>["entries"];

  #table: HeaderTable;
  #isFrozen = false;
  /** Counts the changes, so that an iterator notices them. */
  #version = 0;

  static {
    readTable = value => (#table in value ? value.#table : undefined);
    adopt = (headers, table, isFrozen) => {
      headers.#table = table;
      headers.#isFrozen = isFrozen;
      return headers;
    };
    definePairIteration(this, (headers: Headers) => {
      let pairs: [string, string][] = [];
      let version = -1;
      return index => {
        if (version !== headers.#version) pairs = sortedPairs(headers.#table);
        version = headers.#version;
        return pairs[index];
      };
    });
  }

  constructor(init: unknown = undefined) {
    this.#table = newTable(init);
  }

  append(name: unknown, value: unknown): void {
    requireArguments(arguments.length, 2, "append");
    append(this.#mutableTable(), headerName(name), headerValue(value));
  }

  set(name: unknown, value: unknown): void {
    requireArguments(arguments.length, 2, "set");
    const key = headerName(name);
    const given = headerValue(value);
    this.#mutableTable().set(key, typeof given === "string" && key !== "set-cookie" ? given : [given]);
  }

  delete(name: unknown): void {
    this.#mutableTable().delete(headerName(name));
  }

  get(name: unknown): string | null {
    const key = headerName(name);
    const values = this.#table.get(key);
    return values === undefined ? null : joinValues(values, key);
  }

  getSetCookie(): string[] {
    return ((this.#table.get("set-cookie") ?? []) as HeaderValue[]).map(textOf);
  }

  has(name: unknown): boolean {
    return this.#table.has(headerName(name));
  }

  #mutableTable(): HeaderTable {
    if (this.#isFrozen) throw new TypeError("these headers are immutable; copy them with `new Headers(headers)`");
    this.#version++;
    return this.#table;
  }
}
