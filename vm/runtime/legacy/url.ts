// `URL` and `URLSearchParams`.

type Pair = [string, string];

/** Converts a value to a string without unpaired surrogates. */
function toText(value: unknown): string {
  return `${value}`.toWellFormed();
}

function requireArguments(count: number, required: number, method: string): void {
  if (count < required) throw new TypeError(`\`${method}\` requires a name${required > 1 ? " and a value" : ""}`);
}

function toPair(item: unknown): Pair {
  const parts = typeof item === "object" && item !== null ? [...(item as Iterable<unknown>)] : [];
  if (parts.length !== 2) throw new TypeError("each query parameter must be a pair `[name, value]`");
  return [toText(parts[0]), toText(parts[1])];
}

/** Replaces the contents of a URL's parameters with its query. */
let loadQuery: (parameters: URLSearchParams, search: string) => void;
/** Returns the serialized parameters if they have changed since the last call or `loadQuery`. */
let takeQuery: (parameters: URLSearchParams) => string | undefined;

export class URLSearchParams {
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
  }

  constructor(init: unknown = "") {
    if (Object(init) !== init) loadQuery(this, `${init}`);
    else if ((init as Iterable<unknown>)[Symbol.iterator]) this.#pairs = Array.from(init as Iterable<unknown>, toPair);
    else this.#pairs = Object.entries(init as object).map(toPair);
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

  forEach(callback: (value: string, name: string, parameters: this) => void, receiver?: unknown): void {
    if (typeof callback !== "function") throw new TypeError("`forEach` requires a function");
    for (const [name, value] of this.entries()) callback.call(receiver, value, name, this);
  }

  *entries(): Generator<Pair> {
    for (let at = 0; at < this.#pairs.length; at++) yield [...this.#pairs[at]];
  }

  *keys(): Generator<string> {
    for (const pair of this.entries()) yield pair[0];
  }

  *values(): Generator<string> {
    for (const pair of this.entries()) yield pair[1];
  }

  [Symbol.iterator](): Generator<Pair> {
    return this.entries();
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

class URL {
  declare href: string;
  declare protocol: string;
  declare username: string;
  declare password: string;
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
    return parse(input, base) !== undefined;
  }

  static parse(input: unknown, base?: unknown): URL | null {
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

runtime.defineGlobals({ URL, URLSearchParams });
