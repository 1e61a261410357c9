// Retries requests across the nodes, and tracks whether a write may have been applied.

import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs, type Cluster } from "../cluster.js";
import { OutcomeUnknown, TroupeError, connectionError, responseError } from "../errors.js";
import { traceHeaders } from "../tracing.js";
import { Connections, read, type Attempt } from "./http.js";

/** How long a node may take to respond, in addition to the time for which the request asks it to wait. */
const RESPONSE_MS = 15_000;
const TRANSIENT = new Set([408, 429, 502, 503, 504, 507]);
/** The codes with which a node reports, in a 5xx response, that it did not apply the request. */
const NOT_APPLIED = new Set(["E-unavailable", "E-not-ready", "E-disk-full"]);

export interface ReadOptions {
  /** Stops waiting. Does not affect the run. Use `AbortSignal.timeout` for a deadline. */
  signal?: AbortSignal | undefined;
}

export interface WriteOptions extends ReadOptions {
  /** Writes with the same key are applied once, for a day. Default: a random key, which covers the SDK's retries. */
  idempotencyKey?: string | undefined;
}

export interface Request extends WriteOptions {
  method: "GET" | "POST" | "DELETE";
  route: string;
  query?: Record<string, string | number | boolean | null | undefined>;
  body?: string;
  headers?: Record<string, string>;
  /** How long the node may hold the request before it responds. */
  waitMs?: number;
  /** Set for a request that must not be repeated once it has been sent. */
  once?: boolean;
}

export interface Response<Body> {
  status: number;
  body: Body;
}

/** A failed attempt. */
class Failure {
  constructor(
    readonly error: TroupeError,
    /** `elsewhere`: this node will fail again, but another one may not. */
    readonly retry: "later" | "elsewhere" | "never",
    readonly maybeApplied: boolean,
    readonly retryAfterMs = 0,
  ) {}
}

/** Returns the options of a write, with a valid idempotency key. */
export function keyed({ idempotencyKey = randomUUID(), signal }: WriteOptions): WriteOptions {
  if (!/^[ -~]{1,256}$/.test(idempotencyKey)) {
    throw new TroupeError("E-bad-request", "an idempotency key must have 1 to 256 printable ASCII characters");
  }
  return { idempotencyKey, signal };
}

export class Transport {
  readonly #cluster: Cluster;
  readonly #connections: Connections;
  readonly #closing = new AbortController();
  /** The index of the node that requests try first. */
  #preferred = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#connections = new Connections(cluster.secureContext);
  }

  /** Sends a request whose response is JSON. */
  json<Body>(request: Request): Promise<Response<Body>> {
    return this.#retry(request, async (response, url) => {
      const status = response.statusCode ?? 0;
      const text = await readAll(response);
      if (!response.headers["content-type"]?.includes("json")) return notTroupe(url, status);
      return { status, body: JSON.parse(text) as Body };
    });
  }

  /** Opens a stream of server-sent events. */
  events(request: Request): Promise<IncomingMessage> {
    const headers = { ...request.headers, accept: "text/event-stream" };
    return this.#retry({ ...request, headers }, async (response, url) => {
      if (response.headers["content-type"]?.startsWith("text/event-stream")) return response;
      response.destroy();
      return notTroupe(url, response.statusCode ?? 0);
    });
  }

  close(): void {
    this.#closing.abort(new TroupeError("E-cancelled", "the client is closed"));
    this.#connections.close();
  }

  async #retry<Value>(request: Request, accept: Accept<Value>): Promise<Value> {
    const { urls, retryForMs } = this.#cluster;
    const headers: Record<string, string> = { ...traceHeaders(), ...request.headers };
    if (request.idempotencyKey) headers["idempotency-key"] = request.idempotencyKey;
    if (request.body !== undefined) headers["content-type"] = "application/json";
    const first = this.#preferred;
    let maybeApplied = false;
    let deadline: number | undefined;
    let round: Failure[] = [];
    try {
      for (let count = 0; ; count++) {
        this.#throwIfStopped(request);
        const index = (first + count) % urls.length;
        const started = performance.now();
        const outcome = await this.#attempt(urls[index] as URL, request, headers, accept);
        if (!(outcome instanceof Failure)) {
          this.#preferred = index;
          return outcome;
        }
        if (outcome.retry === "never" && !outcome.maybeApplied && isVerdict(outcome.error)) maybeApplied = false;
        maybeApplied ||= outcome.maybeApplied && request.method !== "GET";
        if (outcome.retry === "never" || (request.once && maybeApplied)) throw outcome.error;
        this.#throwIfStopped(request);
        if (this.#preferred === index) this.#preferred = (index + 1) % urls.length;
        if (wasWaiting(request, outcome, performance.now() - started)) deadline = undefined;
        deadline ??= performance.now() + retryForMs;
        if (round.push(outcome) < urls.length) continue;

        const remainingMs = deadline - performance.now();
        const requestedMs = Math.max(...round.map(failure => failure.retryAfterMs));
        if (remainingMs <= requestedMs || round.every(failure => failure.retry === "elsewhere")) throw summarize(round);
        await this.#pause(Math.min(Math.max(requestedMs, backoffMs(count / urls.length)), remainingMs), request);
        round = [];
      }
    } catch (error) {
      if (!maybeApplied) throw error;
      throw new OutcomeUnknown(`${request.method} ${request.route}`, request.idempotencyKey, error);
    }
  }

  async #attempt<Value>(url: URL, request: Request, headers: Record<string, string>, accept: Accept<Value>) {
    const attempt: Attempt = {
      url,
      method: request.method,
      path: this.#cluster.path(url, request.route) + queryString(request.query),
      headers: { ...headers, ...this.#cluster.credentials() },
      body: request.body,
      signal: request.signal,
      timeoutMs: RESPONSE_MS + (request.waitMs ?? 0),
    };
    try {
      const response = await this.#connections.open(attempt);
      const status = response.statusCode ?? 0;
      if (status >= 200 && status < 300) return await accept(response, url);
      return rejection(url, response, await readAll(response));
    } catch (cause) {
      const error = connectionError(url, cause);
      return new Failure(error, error.code === "E-https" ? "elsewhere" : "later", attempt.sent === true);
    }
  }

  async #pause(ms: number, { signal }: Request): Promise<void> {
    const signals = signal ? [signal, this.#closing.signal] : [this.#closing.signal];
    // The next attempt throws the reason of the signal.
    await sleep(ms, undefined, { signal: AbortSignal.any(signals) }).catch(() => {});
  }

  #throwIfStopped(request: Request): void {
    request.signal?.throwIfAborted();
    this.#closing.signal.throwIfAborted();
  }
}

type Accept<Value> = (response: IncomingMessage, url: URL) => Promise<Value | Failure>;

function rejection(url: URL, response: IncomingMessage, text: string): Failure {
  const status = response.statusCode ?? 0;
  const error = responseError(url, status, text);
  // A proxy's 502, 503 or 504 does not say whether it forwarded the request.
  const fromNode = response.headers["content-type"]?.includes("json") === true && text.includes(`"${error.code}"`);
  const notApplied = status < 500 ? error.code !== "E-outcome-unknown" : fromNode && NOT_APPLIED.has(error.code);
  const retry = TRANSIENT.has(status) ? "later" : error.code === "E-bad-response" ? "elsewhere" : "never";
  return new Failure(error, retry, !notApplied, Number(response.headers["retry-after"]) * 1000 || 0);
}

/**
 * Tests whether a long poll was cut off by a lost node or an impatient proxy. The cluster was working until then, so
 * the time for retries starts again.
 */
function wasWaiting({ waitMs = 0 }: Request, { error, maybeApplied }: Failure, elapsedMs: number): boolean {
  return maybeApplied && (error.status ?? 504) === 504 && elapsedMs > 1000 && elapsedMs < waitMs + 1000 && waitMs > 0;
}

function notTroupe(url: URL, status: number): Failure {
  return new Failure(responseError(url, status, ""), "elsewhere", false);
}

/**
 * Tests whether an error also settles earlier attempts. These responses depend only on the request, or come from the
 * shard after it has looked up the idempotency key. Others, such as 401, can follow an attempt that was applied.
 */
function isVerdict({ status = 0, code }: TroupeError): boolean {
  return [400, 409, 410, 413, 422].includes(status) || code === "E-unknown-instance";
}

/** Returns one error for the failures of all nodes. */
function summarize(round: Failure[]): TroupeError {
  const errors = round.map(failure => failure.error);
  const main = errors.find(error => error.status !== undefined) ?? (errors[0] as TroupeError);
  const messages = new Set(errors.map(error => error.message));
  return messages.size === 1 ? main : new TroupeError(main.code, [...messages].join("; "), main);
}

function queryString(query: Request["query"] = {}): string {
  const given = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined && value !== null) given.set(name, String(value));
  }
  return given.size > 0 ? `?${given}` : "";
}

async function readAll(response: IncomingMessage): Promise<string> {
  let text = "";
  for await (const part of read(response, RESPONSE_MS)) text += part;
  return text;
}
