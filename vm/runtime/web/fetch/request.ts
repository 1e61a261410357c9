// `Request`.

import { AbortSignal } from "../events.ts";
import { INTERNAL, isObject, requireArguments, toChoice, toOptions } from "../idl.ts";
import { optional } from "../optional.ts";
import { defineBody } from "./body.ts";
import type { Message } from "./body.ts";
import { plainUrl } from "./fast-path.ts";
import { TOKEN, headersOver, newTable } from "./headers.ts";
import type { Headers } from "./headers.ts";
import { copy, extract, move } from "./payload.ts";

/** The options that only a browser acts on. A request reports them, so that code which copies requests works. */
type Hints = Record<"cache" | "credentials" | "mode" | "referrer" | "referrerPolicy", string> & { keepalive: boolean };

export interface RequestOptions extends Partial<Hints> {
  method?: string;
  headers?: unknown;
  body?: unknown;
  signal?: AbortSignal | null;
  redirect?: string;
  integrity?: string;
  duplex?: string;
  priority?: string;
  window?: null;
}

export interface RequestState extends Message {
  url: string;
  method: string;
  redirect: string;
  integrity: string;
  signal: AbortSignal | undefined;
}

const STANDARD_METHODS = ["GET", "POST", "PUT", "DELETE", "HEAD", "OPTIONS"];
const FORBIDDEN_METHODS = ["CONNECT", "TRACE", "TRACK"];
const REDIRECT_MODES = ["follow", "manual", "error"];

const DEFAULT_HINTS: Hints = {
  cache: "default",
  credentials: "same-origin",
  keepalive: false,
  mode: "cors",
  referrer: "about:client",
  referrerPolicy: "",
};

const CHOICES = Object.entries({
  cache: "default,no-store,reload,no-cache,force-cache,only-if-cached",
  credentials: "omit,same-origin,include",
  duplex: "half",
  mode: "same-origin,no-cors,cors",
  priority: "high,low,auto",
  referrerPolicy:
    ",no-referrer,no-referrer-when-downgrade,same-origin,origin,strict-origin,origin-when-cross-origin," +
    "strict-origin-when-cross-origin,unsafe-url",
}).map(([name, choices]) => ({ name: name as keyof RequestOptions, choices: choices.split(",") }));

let stateOf: (value: unknown) => RequestState | undefined;

export function parseUrl(input: unknown): UrlParts {
  const url = runtime.parseUrl(`${input}`);
  if (!url) throw new TypeError(`"${input}" is not an absolute URL`);
  return url;
}

function requestUrl(input: unknown): string {
  const url = parseUrl(input);
  if (url.username || url.password) {
    throw new TypeError("a URL cannot contain a user name or password; send an `authorization` header");
  }
  return url.href;
}

function requestMethod(method: unknown): string {
  const text = `${method}`;
  if (STANDARD_METHODS.includes(text)) return text;
  const upper = text.toUpperCase();
  if (!TOKEN.test(text) || FORBIDDEN_METHODS.includes(upper)) {
    throw new TypeError(`"${text}" is not a supported HTTP method`);
  }
  return STANDARD_METHODS.includes(upper) ? upper : text;
}

/** Interprets the arguments of `fetch` and `new Request`. */
export function newRequestState(input: unknown, options: RequestOptions): RequestState {
  const original = stateOf(input);
  const url = original ? original.url : (plainUrl(input) ?? requestUrl(input));
  const { method = original?.method ?? "GET", redirect = original?.redirect ?? "follow" } = options;
  const { headers: given, signal = original?.signal, integrity = original?.integrity ?? "" } = options;
  // Libraries bring their own signals, which Node.js accepts too.
  if (signal && (typeof signal.aborted !== "boolean" || typeof signal.addEventListener !== "function")) {
    throw new TypeError("`signal` must be an AbortSignal");
  }
  const state: RequestState = {
    url,
    method: requestMethod(method),
    redirect: toChoice(redirect, REDIRECT_MODES, "redirect"),
    integrity: `${integrity}`,
    signal: signal || undefined,
    headers: given === undefined && original ? new Map(original.headers) : newTable(given),
    payload: null,
  };
  // If the options are a request, its `body` would need streams.
  const template = stateOf(options);
  const body = template ? null : (options.body ?? null);
  const inherited = template?.payload ?? original?.payload;
  if (body === null && !inherited) return state;
  if (state.method === "GET" || state.method === "HEAD") {
    throw new TypeError(`a ${state.method} request cannot have a body; specify a \`method\` such as "POST"`);
  }
  const streams = optional.ReadableStream;
  if (streams?.isStream(body) && options.duplex === undefined && streams.isCustom(body)) {
    throw new TypeError('a request whose body is a stream requires the option `duplex: "half"`');
  }
  state.payload = body === null ? move(inherited!) : extract(body, state.headers);
  return state;
}

function validateHints(options: RequestOptions, hints: Hints, method: string): void {
  for (const { name, choices } of CHOICES) if (options[name] !== undefined) toChoice(options[name], choices, name);
  if (options.window !== undefined && options.window !== null) throw new TypeError("`window` must be null");
  if (hints.cache === "only-if-cached" && hints.mode !== "same-origin") {
    throw new TypeError('the cache mode "only-if-cached" requires the mode "same-origin"');
  }
  if (hints.mode === "no-cors" && !["GET", "HEAD", "POST"].includes(method)) {
    throw new TypeError(`the mode "no-cors" does not allow the method ${method}`);
  }
  if (hints.keepalive && optional.ReadableStream?.isStream(options.body)) {
    throw new TypeError("a request with `keepalive` cannot have a stream as its body");
  }
  if (options.referrer) hints.referrer = parseUrl(options.referrer).href;
}

function newHints(options: RequestOptions, inherited: Hints, method: string): Hints {
  const { cache = inherited.cache, credentials = inherited.credentials, mode = inherited.mode } = options;
  const { keepalive = inherited.keepalive, referrer = inherited.referrer } = options;
  const { referrerPolicy = inherited.referrerPolicy } = options;
  const hints = { cache, credentials, keepalive: !!keepalive, mode, referrer, referrerPolicy };
  validateHints(options, hints, method);
  return hints;
}

export class Request {
  #state: RequestState;
  #hints = DEFAULT_HINTS;
  #headers: Headers | undefined;
  #signal: AbortSignal | undefined;

  static {
    stateOf = value => (isObject(value) && #state in value ? value.#state : undefined);
    defineBody(this.prototype, request => request.#state);
    for (const name of Object.keys(DEFAULT_HINTS) as (keyof Hints)[]) {
      Object.defineProperty(this.prototype, name, {
        get(this: Request): unknown {
          return this.#hints[name];
        },
        configurable: true,
      });
    }
    const constants = { destination: "", duplex: "half", isHistoryNavigation: false, isReloadNavigation: false };
    for (const [name, value] of Object.entries(constants)) {
      Object.defineProperty(this.prototype, name, { get: () => value, configurable: true });
    }
  }

  constructor(input: unknown, options: RequestOptions | null = null) {
    if (input === INTERNAL) {
      this.#state = options as RequestState;
      return;
    }
    requireArguments(arguments.length, 1, "Request");
    const original = stateOf(input);
    if (original) this.#hints = (input as Request).#hints;
    // An invalid option must leave the body of the original unread.
    const given = toOptions(options);
    if (options) this.#hints = newHints(given, this.#hints, requestMethod(given.method ?? original?.method ?? "GET"));
    this.#state = newRequestState(input, given);
  }

  get url(): string {
    return this.#state.url;
  }

  get method(): string {
    return this.#state.method;
  }

  get headers(): Headers {
    return (this.#headers ??= headersOver(this.#state.headers, false));
  }

  get redirect(): string {
    return this.#state.redirect;
  }

  get integrity(): string {
    return this.#state.integrity;
  }

  get signal(): AbortSignal {
    const { signal } = this.#state;
    if (signal && !(signal instanceof AbortSignal)) return signal;
    return (this.#signal ??= AbortSignal.any(signal ? [signal] : []));
  }

  clone(): Request {
    const { headers, payload } = this.#state;
    const state = { ...this.#state, headers: new Map(headers), payload: payload && copy(payload) };
    const request = new Request(INTERNAL, state);
    request.#hints = this.#hints;
    return request;
  }
}
