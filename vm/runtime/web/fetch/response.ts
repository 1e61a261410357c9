// `Response`.

import { INTERNAL, toOptions } from "../idl.ts";
import { defineBody } from "./body.ts";
import type { Message } from "./body.ts";
import type { BodyStream } from "./body-streams.ts";
import { headersOver, newTable, tableOf } from "./headers.ts";
import type { HeaderTable, Headers } from "./headers.ts";
import { copy, extract, payloadOf } from "./payload.ts";
import { decodeBase64 } from "./protocol.ts";
import type { Outcome } from "./protocol.ts";
import { REASONS } from "./reasons.ts";
import { parseUrl } from "./request.ts";

interface ResponseOptions {
  status?: number;
  statusText?: string;
  headers?: unknown;
}

interface ResponseState extends Message {
  status: number;
  statusText: string;
  type: string;
  url: string;
  redirected: boolean;
  hasFrozenHeaders: boolean;
}

/** What a response needs to know about its request. */
export interface Target {
  url: string;
  method: string;
}

const NULL_BODY_STATUSES = [101, 103, 204, 205, 304];
export const REDIRECT_STATUSES = [301, 302, 303, 307, 308];

function newState(options: ResponseOptions | null, hasBody: boolean): ResponseState {
  const { headers: init, status: code = 200, statusText: text = "" } = toOptions(options);
  const [status, statusText] = [Math.trunc(code), `${text}`];
  if (!(status >= 200 && status <= 599)) throw new RangeError("the status of a response must be from 200 to 599");
  if (hasBody && NULL_BODY_STATUSES.includes(status)) {
    throw new TypeError(`a response with status ${status} cannot have a body`);
  }
  if (/[^\t -~\x80-\xff]/.test(statusText)) throw new TypeError("`statusText` contains an invalid character");
  const headers = newTable(init);
  const type = "default";
  return { status, statusText, type, url: "", redirected: false, hasFrozenHeaders: false, headers, payload: null };
}

/** Converts a reply of `Http`, or the head of a response whose body arrives through `stream`. */
export function receivedResponse(outcome: Outcome, request: Target, stream?: BodyStream): Response {
  const { status = 200, url = request.url, body, base64 } = outcome;
  const statusText = outcome.statusText ?? REASONS[status] ?? "";
  const headers: HeaderTable = new Map();
  let payload;
  if (request.method === "HEAD" || NULL_BODY_STATUSES.includes(status)) payload = null;
  else if (stream) payload = payloadOf(undefined, stream);
  else if (base64 !== undefined) payload = payloadOf(decodeBase64(base64));
  else if (body === undefined || typeof body === "string") payload = payloadOf(body ?? "");
  else {
    // A received type replaces this default.
    headers.set("content-type", "application/json");
    payload = payloadOf(JSON.stringify(body));
  }
  const redirected = url !== request.url && withoutSecrets(url) !== withoutSecrets(request.url);
  const received = outcome.headers;
  return withState({ status, statusText, type: "basic", url, redirected, hasFrozenHeaders: true, headers, received, payload });
}

/** The URL of a response has a secret in its redacted form, and that of its request has the placeholder. */
function withoutSecrets(url: string): string {
  return url.split(/([=&/?])/).map(part => (part.includes("troupe_secret_") || part.includes("[secret]") ? "" : part)).join("");
}

function withState(state: ResponseState): Response {
  return new Response(INTERNAL, state);
}

export class Response {
  #state: ResponseState;
  #headers: Headers | undefined;

  static {
    defineBody(this.prototype, response => response.#state);
  }

  constructor(body: unknown = null, options: ResponseOptions | null = null) {
    if (body === INTERNAL) {
      this.#state = options as ResponseState;
      return;
    }
    this.#state = newState(options, body !== null);
    if (body !== null) this.#state.payload = extract(body, this.#state.headers);
  }

  static json(value: unknown, options: ResponseOptions | null = null): Response {
    const text = JSON.stringify(value);
    if (text === undefined) throw new TypeError("the value cannot be represented as JSON");
    const state = newState(options, true);
    if (!state.headers.has("content-type")) state.headers.set("content-type", "application/json");
    return withState({ ...state, payload: payloadOf(text) });
  }

  static redirect(url: unknown, status: number = 302): Response {
    const location = parseUrl(url).href;
    if (!REDIRECT_STATUSES.includes(+status)) throw new RangeError(`${status} is not the status of a redirect`);
    return withState({ ...newState({ status, headers: { location } }, false), hasFrozenHeaders: true });
  }

  static error(): Response {
    return withState({ ...newState(null, false), status: 0, type: "error", hasFrozenHeaders: true });
  }

  get status(): number {
    return this.#state.status;
  }

  get ok(): boolean {
    return this.#state.status >= 200 && this.#state.status <= 299;
  }

  get statusText(): string {
    return this.#state.statusText;
  }

  get headers(): Headers {
    return (this.#headers ??= headersOver(tableOf(this.#state), this.#state.hasFrozenHeaders));
  }

  get type(): string {
    return this.#state.type;
  }

  get url(): string {
    return this.#state.url;
  }

  get redirected(): boolean {
    return this.#state.redirected;
  }

  clone(): Response {
    const { headers, payload } = this.#state;
    return withState({ ...this.#state, headers: new Map(headers), payload: payload && copy(payload) });
  }
}
