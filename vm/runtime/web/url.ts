// `URL` and `URLSearchParams`.
// @globals URL URLSearchParams

import { defineInterfaces, definePairIteration, isObject, readPairs, requireArguments, toText } from "./idl.ts";
import type { PairIterable } from "./idl.ts";

type Pair = [string, string];

/** Replaces the contents of a URL's parameters with its query. */
let loadQuery: (parameters: URLSearchParams, search: string) => void;
/** Returns the serialized parameters if they have changed since the last call or `loadQuery`. */
let takeQuery: (parameters: URLSearchParams) => string | undefined;

export class URLSearchParams {
  declare entries: PairIterable<string>["entries"];
  declare [Symbol.iterator]: PairIterable<string>["entries"];

  #pairs: Pair[] = [];
  /** A URL copies changes when it is next read, so that a loop of changes takes linear time. */
  #isChanged = false;

  static {
    loadQuery = (parameters, search) => {
      parameters.#pairs = runtime.parseQuery(search[0] === "?" ? search.slice(1) : search);
      parameters.#isChanged = false;
    };
    takeQuery = parameters => {
      if (!parameters.#isChanged) return undefined;
      parameters.#isChanged = false;
      return parameters.#serialize();
    };
    definePairIteration(this, (parameters: URLSearchParams) => index => parameters.#pairs[index]);
  }

  constructor(init: unknown = "") {
    if (!isObject(init)) {
      loadQuery(this, `${init}`);
      return;
    }
    readPairs(init, (name, value) => this.#pairs.push([toText(name), toText(value)]));
    // Two keys of an object can become equal when their unpaired surrogates are replaced.
    const mayRepeat = !(Symbol.iterator in init) && this.#pairs.some(pair => pair[0].includes("\ufffd"));
    if (mayRepeat) this.#pairs = [...new Map(this.#pairs)];
  }

  get size(): number {
    return this.#pairs.length;
  }

  append(name: unknown, value: unknown): void {
    requireArguments(arguments.length, 2, "append");
    this.#pairs.push([toText(name), toText(value)]);
    this.#isChanged = true;
  }

  delete(name: unknown, value?: unknown): void {
    requireArguments(arguments.length, 1, "delete");
    const matches = matcher(name, value);
    this.#pairs = this.#pairs.filter(pair => !matches(pair));
    this.#isChanged = true;
  }

  get(name: unknown): string | null {
    requireArguments(arguments.length, 1, "get");
    return this.#pairs.find(matcher(name))?.[1] ?? null;
  }

  getAll(name: unknown): string[] {
    requireArguments(arguments.length, 1, "getAll");
    return this.#pairs.filter(matcher(name)).map(pair => pair[1]);
  }

  has(name: unknown, value?: unknown): boolean {
    requireArguments(arguments.length, 1, "has");
    return this.#pairs.some(matcher(name, value));
  }

  set(name: unknown, value: unknown): void {
    requireArguments(arguments.length, 2, "set");
    const pair: Pair = [toText(name), toText(value)];
    const matches = matcher(pair[0]);
    const first = this.#pairs.findIndex(matches);
    if (first < 0) this.#pairs.push(pair);
    else this.#pairs = this.#pairs.with(first, pair).filter((other, at) => at <= first || !matches(other));
    this.#isChanged = true;
  }

  sort(): void {
    this.#pairs.sort((left, right) => (left[0] < right[0] ? -1 : left[0] > right[0] ? 1 : 0));
    this.#isChanged = true;
  }

  toString(): string {
    return this.#serialize();
  }

  #serialize(): string {
    return this.#pairs.map(pair => `${runtime.encodeQueryPart(pair[0])}=${runtime.encodeQueryPart(pair[1])}`).join("&");
  }
}

/** Returns a test for the pairs with a name and, if it is given, a value. */
function matcher(name: unknown, value?: unknown): (pair: Pair) => boolean {
  const wantedName = toText(name);
  const wantedValue = value === undefined ? undefined : toText(value);
  return pair => pair[0] === wantedName && (wantedValue === undefined || pair[1] === wantedValue);
}

function parse(input: unknown, base?: unknown): UrlParts | undefined {
  return runtime.parseUrl(`${input}`, base === undefined ? undefined : `${base}`);
}

function parseOrThrow(input: unknown, base?: unknown): UrlParts {
  const parts = parse(input, base);
  if (parts) return parts;
  throw Object.assign(new TypeError("Invalid URL"), { code: "ERR_INVALID_URL", input: `${input}` });
}

export class URL {
  declare href: string;
  declare protocol: string;
  declare username: string;
  declare password: string;
  declare host: string;
  declare hostname: string;
  declare port: string;
  declare pathname: string;
  declare search: string;
  declare hash: string;

  #parts: UrlParts;
  #parameters: URLSearchParams | undefined;

  static {
    const names = "href protocol username password host hostname port pathname search hash".split(" ");
    for (const name of names as (keyof UrlParts)[]) {
      Object.defineProperty(this.prototype, name, {
        get(this: URL): string {
          return this.#current()[name];
        },
        set(this: URL, value: unknown) {
          this.#update(name, `${value}`);
        },
        enumerable: true,
        configurable: true,
      });
    }
  }

  constructor(input: unknown, base?: unknown) {
    this.#parts = parseOrThrow(input, base);
  }

  static canParse(input: unknown, base?: unknown): boolean {
    requireArguments(arguments.length, 1, "canParse");
    return parse(input, base) !== undefined;
  }

  static parse(input: unknown, base?: unknown): URL | null {
    requireArguments(arguments.length, 1, "parse");
    const parts = parse(input, base);
    return parts ? new URL(parts.href) : null;
  }

  get origin(): string {
    return this.#parts.origin;
  }

  get searchParams(): URLSearchParams {
    return (this.#parameters ??= new URLSearchParams(this.#parts.search));
  }

  toString(): string {
    return this.#current().href;
  }

  toJSON(): string {
    return this.#current().href;
  }

  #current(): UrlParts {
    const query = this.#parameters && takeQuery(this.#parameters);
    if (query !== undefined) this.#parts = runtime.updateUrl(this.#parts.href, "search", query) ?? this.#parts;
    return this.#parts;
  }

  #update(name: keyof UrlParts, value: string): void {
    const current = this.#current();
    this.#parts = name === "href" ? parseOrThrow(value) : (runtime.updateUrl(current.href, name, value) ?? current);
    if (this.#parameters && (name === "href" || name === "search")) loadQuery(this.#parameters, this.#parts.search);
  }
}

defineInterfaces({ URL, URLSearchParams });
