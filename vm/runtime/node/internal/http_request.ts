// The class `ClientRequest`, which collects the body and then calls `fetch`.

// `fetch` provides `response.body` only if the program has streams.
import "../../web/streams.ts";
import { AbortController } from "../../web/events.ts";
import { fetch, type Response } from "../../web/fetch.ts";
import stream from "../stream.ts";
import { Buffer } from "./buffer.ts";
import { EventEmitter } from "./emitter.ts";
import { abortError, coded, invalidType } from "./errors.ts";
import type { Callback } from "./host.ts";
import { checkConnection } from "./http_agent.ts";
import { IncomingMessage } from "./http_response.ts";

type HeaderValue = string | number | string[];

export interface RequestOptions extends Record<string, unknown> {
  protocol: string;
  hostname?: string;
  host?: string;
  port?: string | number;
  path?: string;
  method?: string;
  auth?: string;
  headers?: Record<string, HeaderValue> | string[];
  timeout?: number;
  signal?: AbortSignal;
}

export function validateHeaderName(name: unknown): void {
  if (typeof name === "string" && /^[\w!#$%&'*+.^`|~-]+$/.test(name)) return;
  throw coded(new TypeError(`Header name must be a valid HTTP token ["${name}"]`), "ERR_INVALID_HTTP_TOKEN");
}

export function validateHeaderValue(name: string, value: unknown): void {
  if (value === undefined) {
    throw coded(new TypeError(`Invalid value "undefined" for header "${name}"`), "ERR_HTTP_INVALID_HEADER_VALUE");
  }
  if (/[^\t -~\x80-\xff]/.test(`${value}`)) {
    throw coded(new TypeError(`Invalid character in header content ["${name}"]`), "ERR_INVALID_CHAR");
  }
}

/** Packages wait for the event `socket` before they write, and set timeouts on it. The node tunes the real one. */
function socketOf(request: ClientRequest): EventEmitter {
  const socket = new EventEmitter();
  const self = (): EventEmitter => socket;
  return Object.assign(socket, {
    connecting: false,
    encrypted: request.protocol === "https:",
    setTimeout(delay: number, listener?: Callback): EventEmitter {
      request.setTimeout(delay);
      return listener ? socket.once("timeout", listener) : socket;
    },
    destroy: (error?: unknown): unknown => request.destroy(error),
    setKeepAlive: self,
    setNoDelay: self,
    ref: self,
    unref: self,
  });
}

export class ClientRequest extends stream.Writable {
  protocol: string;
  host: string;
  path: string;
  method: string;
  agent: unknown;
  socket: EventEmitter;
  res: IncomingMessage | null = null;
  headersSent = false;
  aborted = false;
  reusedSocket = false;
  timeout = 0;
  #origin: string;
  #headers = new Map<string, [name: string, value: HeaderValue]>();
  #chunks: Uint8Array[] = [];
  #controller = new AbortController();
  #timer: number | undefined;

  constructor(options: RequestOptions, onResponse?: Callback) {
    super({ autoDestroy: false });
    checkConnection(options);
    const { protocol, port = options.defaultPort, headers = {}, auth, timeout } = options;
    this.protocol = protocol;
    this.host = options.hostname || options.host || "localhost";
    this.path = options.path || "/";
    this.method = (options.method || "GET").toUpperCase();
    this.agent = options.agent;
    this.socket = socketOf(this);
    // Any other path would become part of the authority.
    if (this.path[0] !== "/") throw invalidType("options.path", "a path that begins with /", this.path);
    const isIpv6 = /^[^[].*:.*:|^::/.test(this.host);
    this.#origin = `${protocol}//${isIpv6 ? `[${this.host}]` : this.host}${port ? `:${port}` : ""}`;
    if (!Array.isArray(headers)) for (const [name, value] of Object.entries(headers ?? {})) this.setHeader(name, value);
    else for (let list = headers.flat(), at = 0; at < list.length; at += 2) this.appendHeader(list[at], list[at + 1]);
    if (auth && !this.hasHeader("authorization")) {
      this.setHeader("Authorization", `Basic ${Buffer.from(auth).toString("base64")}`);
    }
    if (onResponse) this.once("response", onResponse);
    if (timeout) this.setTimeout(timeout);
    if (options.signal) this.#obey(options.signal);
    queueMicrotask(() => this.destroyed || this.emit("socket", this.socket));
  }

  get finished(): boolean {
    return this.writableEnded;
  }

  setHeader(name: string, value: HeaderValue): this {
    if (this.headersSent) {
      throw coded(new Error("Cannot set headers after they are sent to the client"), "ERR_HTTP_HEADERS_SENT");
    }
    validateHeaderName(name);
    validateHeaderValue(name, value);
    this.#headers.set(name.toLowerCase(), [name, value]);
    return this;
  }

  appendHeader(name: string, value: HeaderValue): this {
    return this.setHeader(name, this.hasHeader(name) ? [this.getHeader(name), value].flat().map(String) : value);
  }

  getHeader(name: string): HeaderValue | undefined {
    return this.#headers.get(name.toLowerCase())?.[1];
  }

  hasHeader(name: string): boolean {
    return this.#headers.has(name.toLowerCase());
  }

  removeHeader(name: string): void {
    this.#headers.delete(name.toLowerCase());
  }

  getHeaderNames(): string[] {
    return [...this.#headers.keys()];
  }

  getRawHeaderNames(): string[] {
    return [...this.#headers.values()].map(([name]) => name);
  }

  getHeaders(): Record<string, HeaderValue> {
    return Object.fromEntries([...this.#headers].map(([name, [, value]]) => [name, value]));
  }

  /** The headers leave together with the body. */
  flushHeaders(): void {
    this.headersSent = true;
  }

  setNoDelay(): void {}

  setSocketKeepAlive(): void {}

  setTimeout(delay: number, listener?: Callback): this {
    if (listener) this.once("timeout", listener);
    this.timeout = delay;
    this._noteActivity();
    return this;
  }

  abort(): void {
    if (!this.aborted) queueMicrotask(() => this.emit("abort"));
    this.aborted = true;
    this.destroy();
  }

  /** Restarts the timeout, which measures silence. */
  _noteActivity(): void {
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    const expire = (): void => [this.socket, this, this.res].forEach(target => target?.emit("timeout"));
    this.#timer = this.timeout > 0 && !this.destroyed ? setTimeout(expire, this.timeout) : undefined;
  }

  _write(chunk: Uint8Array, _: string, done: Callback): void {
    this.headersSent = true;
    this.#chunks.push(Buffer.from(chunk));
    done();
  }

  _final(done: Callback): void {
    this.headersSent = true;
    const headers = [...this.#headers].map(([name, [, value]]) => {
      return [name, [value].flat().join(name === "cookie" ? "; " : ", ")];
    });
    const options = { method: this.method, headers, body: this.#takeBody(), signal: this.#controller.signal };
    fetch(this.#origin + this.path, { ...options, redirect: "manual" }).then(
      response => queueMicrotask(() => this.#respond(response)),
      (error: Error) => this.destroy(error.cause instanceof Error ? error.cause : error),
    );
    done();
  }

  _destroy(error: unknown, done: Callback): void {
    const { res } = this;
    this._noteActivity();
    if (!res?.complete) {
      this.#controller.abort();
      res?.destroy(coded(new Error("aborted"), "ECONNRESET"));
    }
    done(error ?? (res ? null : coded(new Error("socket hang up"), "ECONNRESET")));
  }

  /** The option `signal` of `Writable` would lose its effect once the body is written. */
  #obey(signal: AbortSignal): void {
    const abort = (): void => void this.destroy(abortError(signal));
    if (signal.aborted) return abort();
    signal.addEventListener("abort", abort);
    this.once("close", () => signal.removeEventListener("abort", abort));
  }

  /** Returns text if it can, which history shows. Without a type, `fetch` would add one for text. */
  #takeBody(): string | Uint8Array | undefined {
    const bytes = Buffer.concat(this.#chunks.splice(0));
    if (bytes.length === 0) return undefined;
    const { text, isValid } = runtime.decodeUtf8(bytes);
    return isValid && this.hasHeader("content-type") ? text : bytes;
  }

  #respond(response: Response): void {
    if (this.destroyed) return;
    this._noteActivity();
    this.res = IncomingMessage.of(response, this);
    if (!this.emit("response", this.res)) this.res.resume();
  }
}
