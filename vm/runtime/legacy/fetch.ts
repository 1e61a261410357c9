// `fetch`, which calls the `Http` service, and its classes. A body is always complete, so it is a string or a buffer.

/** A header value that the node reads from a file, so that it never enters the state. */
interface Secret {
  secret: string;
  prefix?: string;
}

type HeaderValue = string | Secret;
type Content = string | ArrayBuffer | null;

interface RequestOptions {
  method?: string;
  headers?: unknown;
  body?: unknown;
  signal?: AbortSignal | null;
  redirect?: string;
}

interface FetchOptions extends RequestOptions {
  timeout?: unknown;
  retry?: { unless?: unknown };
  key?: unknown;
  as?: unknown;
  otherwise?: unknown;
}

/** What a response needs to know about its request. */
interface Target {
  url: string;
  method: string;
}

/** A reply or an error of `Http`. A mock may leave out any field, and its `body` may be any JSON value. */
interface Outcome {
  type?: string;
  status?: number;
  statusText?: string;
  url?: string;
  headers?: Record<string, unknown>;
  body?: unknown;
  base64?: string;
  code?: string;
  message?: string;
  passing?: boolean;
}

const TOKEN = /^[!#$%&'*+\-.^_`|~0-9A-Za-z]+$/;
const STANDARD_METHOD = /^(DELETE|GET|HEAD|OPTIONS|POST|PUT)$/i;
const FORBIDDEN_METHOD = /^(CONNECT|TRACE|TRACK)$/i;
/** The headers that the HTTP client sets. Browsers ignore them too, whereas `Http` would reject the request. */
const CONNECTION_HEADER = /^(connection|content-length|host|keep-alive|te|trailer|transfer-encoding|upgrade)$/;
const NULL_BODY_STATUSES = [101, 103, 204, 205, 304];
const REDIRECT_STATUSES = [301, 302, 303, 307, 308];

let valuesOf: (headers: Headers) => Map<string, HeaderValue[]>;
let freezeHeaders: (headers: Headers) => void;
let contentOf: (body: Body, action: "copy" | "take") => Content;
/** Fills a new body without setting a content type. Buffers are never modified, so they may be shared. */
let withContent: <Message extends Body>(body: Message, content: Content) => Message;
let signalOf: (request: Request) => AbortSignal | undefined;
let receivedResponse: (outcome: Outcome, request: Target) => Response;

function headerName(name: unknown): string {
  const text = `${name}`;
  if (!TOKEN.test(text)) throw new TypeError(`"${text}" is not a valid header name`);
  return text.toLowerCase();
}

function headerValue(value: unknown): HeaderValue {
  if (typeof (value as Secret | null)?.secret === "string") return { ...(value as Secret) };
  const text = `${value}`;
  let [start, end] = [0, text.length];
  while (start < end && " \t\r\n".includes(text[start])) start++;
  while (start < end && " \t\r\n".includes(text[end - 1])) end--;
  const trimmed = text.slice(start, end);
  if (/[\r\n\u0100-\uffff]/.test(trimmed) || trimmed.includes("\0")) {
    throw new TypeError("a header value cannot contain line breaks, U+0000 or characters above U+00FF");
  }
  return trimmed;
}

function joinValues(values: HeaderValue[], name: string): string {
  const texts = values.map(value => (typeof value === "string" ? value : `${value.prefix ?? ""}[secret]`));
  return texts.join(name === "cookie" ? "; " : ", ");
}

class Headers {
  #values = new Map<string, HeaderValue[]>();
  #isFrozen = false;

  static {
    valuesOf = headers => headers.#values;
    freezeHeaders = headers => {
      headers.#isFrozen = true;
    };
  }

  constructor(init?: unknown) {
    if (init === undefined) return;
    if (typeof init !== "object" || init === null) throw new TypeError("headers must be an object or a list of pairs");
    if (#values in init) {
      this.#values = new Map(init.#values);
      return;
    }
    for (const item of Symbol.iterator in init ? (init as Iterable<unknown>) : Object.entries(init)) {
      const pair = typeof item === "object" && item !== null ? [...(item as Iterable<unknown>)] : [];
      if (pair.length !== 2) throw new TypeError("each header must be a pair `[name, value]`");
      this.append(pair[0], pair[1]);
    }
  }

  append(name: unknown, value: unknown): void {
    const key = headerName(name);
    this.#mutableValues().set(key, [...(this.#values.get(key) ?? []), headerValue(value)]);
  }

  set(name: unknown, value: unknown): void {
    this.#mutableValues().set(headerName(name), [headerValue(value)]);
  }

  delete(name: unknown): void {
    this.#mutableValues().delete(headerName(name));
  }

  get(name: unknown): string | null {
    const key = headerName(name);
    const values = this.#values.get(key);
    return values ? joinValues(values, key) : null;
  }

  getSetCookie(): string[] {
    return (this.#values.get("set-cookie") ?? []).map(value => joinValues([value], "set-cookie"));
  }

  has(name: unknown): boolean {
    return this.#values.has(headerName(name));
  }

  forEach(callback: (value: string, name: string, headers: this) => void, receiver?: unknown): void {
    if (typeof callback !== "function") throw new TypeError("`forEach` requires a function");
    for (const [name, value] of this.entries()) callback.call(receiver, value, name, this);
  }

  *entries(): Generator<[string, string]> {
    for (const name of [...this.#values.keys()].sort()) {
      const values = this.#values.get(name);
      if (name === "set-cookie") for (const cookie of this.getSetCookie()) yield [name, cookie];
      else if (values) yield [name, joinValues(values, name)];
    }
  }

  *keys(): Generator<string> {
    for (const pair of this.entries()) yield pair[0];
  }

  *values(): Generator<string> {
    for (const pair of this.entries()) yield pair[1];
  }

  [Symbol.iterator](): Generator<[string, string]> {
    return this.entries();
  }

  #mutableValues(): Map<string, HeaderValue[]> {
    if (this.#isFrozen) throw new TypeError("these headers are immutable; copy them with `new Headers(headers)`");
    return this.#values;
  }
}

/** The `body` property. There are no streams, but it can be iterated, discarded, or passed on as another body. */
class BodyChunks {
  #owner: Body;

  constructor(owner: Body) {
    this.#owner = owner;
  }

  static take(chunks: BodyChunks): Content {
    return contentOf(chunks.#owner, "take");
  }

  async cancel(): Promise<void> {
    if (!this.#owner.bodyUsed) BodyChunks.take(this);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    yield await this.#owner.bytes();
  }
}

class Body {
  /** `undefined` once it has been read, so that a kept response does not store its body twice. */
  #content: Content | undefined;
  #headers: Headers;

  static {
    contentOf = (body, action) => {
      const content = body.#content;
      if (content === undefined) throw new TypeError("the body has already been read; `clone()` it first");
      if (content !== null && action === "take") body.#content = undefined;
      return content;
    };
    withContent = (body, content) => {
      body.#content = content;
      return body;
    };
  }

  constructor(body: unknown, headers: Headers) {
    let type: string | undefined;
    if (body === undefined || body === null) this.#content = null;
    else if (body instanceof BodyChunks) this.#content = BodyChunks.take(body);
    else if (body instanceof ArrayBuffer || ArrayBuffer.isView(body)) this.#content = runtime.joinBytes(body);
    else {
      type = body instanceof URLSearchParams ? "application/x-www-form-urlencoded" : "text/plain";
      this.#content = `${body}`.toWellFormed();
    }
    if (type && !headers.has("content-type")) headers.set("content-type", `${type};charset=UTF-8`);
    this.#headers = headers;
  }

  get headers(): Headers {
    return this.#headers;
  }

  get body(): BodyChunks | null {
    return this.#content === null ? null : new BodyChunks(this);
  }

  get bodyUsed(): boolean {
    return this.#content === undefined;
  }

  async text(): Promise<string> {
    return this.#takeText();
  }

  async json(): Promise<unknown> {
    return JSON.parse(this.#takeText());
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.#takeBuffer();
  }

  async bytes(): Promise<Uint8Array> {
    return new Uint8Array(this.#takeBuffer());
  }

  #takeText(): string {
    const content = contentOf(this, "take") ?? "";
    const text = typeof content === "string" ? content : runtime.decodeUtf8(content).text;
    return text[0] === "\ufeff" ? text.slice(1) : text;
  }

  #takeBuffer(): ArrayBuffer {
    const content = contentOf(this, "take") ?? "";
    return typeof content === "string" ? runtime.encodeUtf8(content) : runtime.joinBytes(content);
  }
}

function parseUrl(input: unknown): UrlParts {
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
  if (!TOKEN.test(text) || FORBIDDEN_METHOD.test(text)) throw new TypeError(`"${text}" is not a supported HTTP method`);
  return STANDARD_METHOD.test(text) ? text.toUpperCase() : text;
}

class Request extends Body {
  #url: string;
  #method: string;
  #redirect: string;
  #signal: AbortSignal | undefined;

  static {
    signalOf = request => request.#signal;
  }

  constructor(input: unknown, options?: RequestOptions | null) {
    const original = input instanceof Request ? input : undefined;
    const url = original ? original.#url : requestUrl(input);
    const { method = original?.method ?? "GET", redirect = original?.redirect ?? "follow" } = options ?? {};
    const { body = null, headers = original?.headers, signal = original && original.#signal } = options ?? {};
    const name = requestMethod(method);
    if (signal && !(signal instanceof AbortSignal)) throw new TypeError("`signal` must be an AbortSignal");
    if (!["follow", "manual", "error"].includes(redirect)) {
      throw new TypeError('`redirect` must be "follow", "manual" or "error"');
    }
    if ((body !== null || original?.body) && (name === "GET" || name === "HEAD")) {
      throw new TypeError(`a ${name} request cannot have a body; specify a \`method\` such as "POST"`);
    }
    super(body, new Headers(headers));
    if (original && body === null) withContent(this, contentOf(original, "take"));
    this.#url = url;
    this.#method = name;
    this.#redirect = redirect;
    this.#signal = signal ?? undefined;
  }

  get url(): string {
    return this.#url;
  }

  get method(): string {
    return this.#method;
  }

  get redirect(): string {
    return this.#redirect;
  }

  get signal(): AbortSignal {
    return (this.#signal ??= new AbortController().signal);
  }

  clone(): Request {
    const options = { method: this.#method, headers: this.headers, redirect: this.#redirect, signal: this.#signal };
    return withContent(new Request(this.#url, options), contentOf(this, "copy"));
  }
}

interface ResponseOptions {
  status?: number;
  statusText?: string;
  headers?: unknown;
}

interface ResponseHead {
  status: number;
  statusText: string;
  type: string;
  url: string;
  redirected: boolean;
}

class Response extends Body {
  #head: ResponseHead;

  static {
    receivedResponse = (outcome, request) => {
      const { status = 200, statusText = "", url = request.url, body, base64 } = outcome;
      const response = new Response();
      response.#head = { status, statusText, type: "basic", url, redirected: url !== request.url };
      const values = valuesOf(response.headers);
      for (const [given, value] of Object.entries(outcome.headers ?? {})) {
        const name = given.toLowerCase();
        // `Http` joins repeated headers. The comma in a cookie's date is not followed by `name=`.
        values.set(name, name === "set-cookie" ? `${value}`.split(/, (?=[^;, =]+=)/) : [`${value}`]);
      }
      freezeHeaders(response.headers);
      if (request.method === "HEAD" || NULL_BODY_STATUSES.includes(status)) return response;
      if (base64 !== undefined) {
        const bytes = runtime.decodeBase64(base64);
        if (!bytes) throw new TypeError("`base64` in the reply of Http is not valid Base64");
        return withContent(response, bytes);
      }
      if (body === undefined || typeof body === "string") return withContent(response, body ?? "");
      if (!values.has("content-type")) values.set("content-type", ["application/json"]);
      return withContent(response, JSON.stringify(body));
    };
  }

  constructor(body?: unknown, options?: ResponseOptions | null) {
    const { status: given = 200, statusText = "", headers } = options ?? {};
    const status = Math.trunc(given);
    if (!(status >= 200 && status <= 599)) throw new RangeError("the status of a response must be from 200 to 599");
    if (body !== undefined && body !== null && NULL_BODY_STATUSES.includes(status)) {
      throw new TypeError(`a response with status ${status} cannot have a body`);
    }
    if (/[^\t -~\x80-\xff]/.test(statusText)) throw new TypeError("`statusText` contains an invalid character");
    super(body, new Headers(headers));
    this.#head = { status, statusText: `${statusText}`, type: "default", url: "", redirected: false };
  }

  static json(value: unknown, options?: ResponseOptions | null): Response {
    const text = JSON.stringify(value);
    if (text === undefined) throw new TypeError("the value cannot be represented as JSON");
    const headers = new Headers(options?.headers);
    if (!headers.has("content-type")) headers.set("content-type", "application/json");
    return new Response(text, { status: options?.status, statusText: options?.statusText, headers });
  }

  static redirect(url: unknown, status: number = 302): Response {
    const location = parseUrl(url).href;
    if (!REDIRECT_STATUSES.includes(status)) throw new RangeError(`${status} is not the status of a redirect`);
    const response = new Response(null, { status, headers: { location } });
    freezeHeaders(response.headers);
    return response;
  }

  static error(): Response {
    const response = new Response();
    response.#head = { ...response.#head, status: 0, type: "error" };
    freezeHeaders(response.headers);
    return response;
  }

  get status(): number {
    return this.#head.status;
  }

  get ok(): boolean {
    return this.#head.status >= 200 && this.#head.status <= 299;
  }

  get statusText(): string {
    return this.#head.statusText;
  }

  get type(): string {
    return this.#head.type;
  }

  get url(): string {
    return this.#head.url;
  }

  get redirected(): boolean {
    return this.#head.redirected;
  }

  clone(): Response {
    const copy = withContent(new Response(null, { headers: this.headers }), contentOf(this, "copy"));
    copy.#head = this.#head;
    if (this.#head.type !== "default") freezeHeaders(copy.headers);
    return copy;
  }
}

/** Returns the message to `Http` for a request, and consumes its body. */
function messageOf(request: Request): Target & Record<string, unknown> {
  const headers: [string, HeaderValue][] = [];
  for (const [name, values] of valuesOf(request.headers)) {
    if (CONNECTION_HEADER.test(name)) continue;
    if (values.length > 1 && values.some(value => typeof value !== "string")) {
      throw new TypeError(`the header "${name}" has a secret and another value; use \`set\` instead of \`append\``);
    }
    headers.push([name, values.length === 1 ? values[0] : joinValues(values, name)]);
  }
  const content = contentOf(request, "take");
  return {
    url: request.url.split("#", 1)[0],
    method: request.method,
    headers: Object.fromEntries(headers),
    ...(typeof content === "string" ? { body: content } : content && { base64: runtime.encodeBase64(content) }),
    ...(request.redirect !== "follow" && { redirect: "manual" }),
    raw: true,
  };
}

function fetchError({ code, message, passing = false }: Outcome): TypeError {
  return Object.assign(new TypeError(`fetch failed: ${message}`), { code, passing });
}

function toResponse(outcome: Outcome, target: Target, redirect: string): Response {
  if (outcome.type === "error") throw fetchError(outcome);
  const response = receivedResponse(outcome, target);
  if (redirect === "error" && REDIRECT_STATUSES.includes(response.status)) {
    throw fetchError({ code: "E-http-redirect", message: `${target.url} redirects, and \`redirect\` is "error"` });
  }
  return response;
}

function send(request: Request, options: FetchOptions): Promise<unknown> {
  const signal = signalOf(request);
  signal?.throwIfAborted();
  const message = messageOf(request);
  const target = { url: message.url, method: message.method };
  const { redirect } = request;
  const { timeout, retry, key, as, otherwise } = options;
  // `unless` sees only errors, so a status must arrive as one.
  if (retry?.unless) message.ok = true;
  const hasFallback = "otherwise" in options;
  const given = Object.entries({ timeout, retry, key, as }).filter(option => option[1] !== undefined);
  const call = runtime.api.call(runtime.api.worker("Http"), message, Object.fromEntries(given));
  const abort = (): void => runtime.abortCall(call, signal?.reason);
  signal?.addEventListener("abort", abort);
  const response = call.then(
    reply => {
      signal?.removeEventListener("abort", abort);
      return toResponse((reply ?? {}) as Outcome, target, redirect);
    },
    (error: Outcome) => {
      signal?.removeEventListener("abort", abort);
      if ((signal?.aborted && error === signal.reason) || error.code === "E-cancelled") throw error;
      if (hasFallback && error.code === "E0317") return otherwise;
      if (error.status === undefined) throw fetchError(error);
      return toResponse(error, target, redirect);
    },
  );
  return runtime.linkCall(call, response);
}

function fetch(input: unknown, options?: FetchOptions | null): Promise<unknown> {
  try {
    return send(new Request(input, options), options ?? {});
  } catch (error) {
    return Promise.reject(error);
  }
}

runtime.defineGlobals({ fetch, Headers, Request, Response });
