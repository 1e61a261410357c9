// Retries requests across the nodes, and tracks whether a write may have been applied.

import { randomUUID } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { now, pause, stopwatch } from "../clock.js";
import { backoffMs, type Cluster } from "../cluster.js";
import { OutcomeUnknown, TroupeError, connectionError, parseProblem, responseError } from "../errors.js";
import { traceHeaders } from "../tracing.js";
import { Connections, read, type Attempt } from "./http.js";
import { LEADERS, Leaders } from "./leaders.js";
import { WaitLimit } from "./wait-limit.js";

/** How long a node may take to respond, in addition to the time for which the request asks it to wait. */
const RESPONSE_MS = 15_000;
/** A node remembers an idempotency key for a day. */
const RESEND_MS = 23 * 3_600_000;
const REQUEST_ID = "troupe-request-id";
/** Asks a node that makes no progress to refuse the request, because the client has another one to try. */
const FAILOVER = { "troupe-failover": "true" };
/** A request that fails sooner was refused, not cut off by a timeout. */
const CUT_MS = 100;
/** The statuses from 520 are those of content delivery networks. */
const TRANSIENT = new Set([408, 429, 502, 503, 504, 507, 520, 521, 522, 523, 524]);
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
  /** The key of the instance that the request is for, which determines its shard. */
  instanceKey?: string | undefined;
  query?: Record<string, string | number | boolean | null | undefined>;
  body?: string;
  headers?: Record<string, string>;
  /** How long the node may hold the request before it responds. */
  waitMs?: number;
  /** How to ask for a shorter wait: with `Prefer`, or with the parameter `wait`. */
  shorten?: "header" | "query";
  /**
   * A form of the request that does not wait. It is sent instead after a wait was cut off, because only a response
   * distinguishes an impatient proxy from a dead cluster, and older nodes cannot shorten every wait.
   */
  probe?: Pick<Request, "query" | "headers">;
  /** Set for a request that must not be repeated once it has been sent. */
  once?: boolean;
  /** Set for a `POST` that changes nothing, so that its outcome is never unknown. */
  isRead?: boolean;
  /** Replaces the client's `retryForMs`. */
  retryForMs?: number;
}

export interface Response<Body> {
  status: number;
  body: Body;
  /** Whether this is the response to the request's `probe`. */
  isProbe: boolean;
}

/** A failed attempt. */
class Failure {
  constructor(
    readonly error: TroupeError,
    /** `elsewhere`: this node will fail again, but another one may not. */
    readonly retry: "later" | "elsewhere" | "never",
    readonly maybeApplied: boolean,
    /** Whether a node responded, as opposed to a proxy or nothing. */
    readonly fromNode = false,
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
  readonly #leaders: Leaders;
  readonly #closing = new AbortController();
  readonly #waitLimit = new WaitLimit();
  /** The index of the node that requests try first. */
  #preferred = 0;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#connections = new Connections(cluster);
    this.#leaders = new Leaders(cluster);
  }

  /** Sends a request whose response is JSON. */
  json<Body>(request: Request): Promise<Response<Body>> {
    return this.#retry(request, async (response, url, isProbe) => {
      const status = response.statusCode ?? 0;
      const text = await readAll(response);
      if (!response.headers["content-type"]?.includes("json")) return notTroupe(url, status);
      return { status, body: JSON.parse(text) as Body, isProbe };
    });
  }

  /** Opens a stream of server-sent events. Returns `undefined` if a proxy cut it off, but a node is responding. */
  events(request: Request): Promise<IncomingMessage | undefined> {
    const headers = { ...request.headers, accept: "text/event-stream" };
    return this.#retry({ ...request, headers }, async (response, url, isProbe) => {
      if (response.headers["content-type"]?.startsWith("text/event-stream")) return response;
      response.destroy();
      if (isProbe && response.headers["content-type"]?.includes("json")) return undefined;
      return notTroupe(url, response.statusCode ?? 0);
    });
  }

  close(): void {
    this.#closing.abort(new TroupeError("E-cancelled", "the client is closed"));
    this.#connections.close();
  }

  async #retry<Value>(request: Request, accept: Accept<Value>): Promise<Value> {
    const { urls, retryForMs } = this.#cluster;
    const headers: Record<string, string> = { ...traceHeaders(), ...this.#leaders.headers() };
    if (request.idempotencyKey) headers["idempotency-key"] = request.idempotencyKey;
    if (request.body !== undefined) headers["content-type"] = "application/json";
    const first = this.#preferred;
    let maybeApplied = false;
    const ageMs = stopwatch();
    const isTooOld = (): boolean => request.idempotencyKey !== undefined && ageMs() >= RESEND_MS;
    let deadline: number | undefined;
    let round: Failure[] = [];
    let isProbe = false;
    let leader = this.#leaders.find(request.instanceKey);
    let count = 0;
    let pauses = 0;
    try {
      for (;;) {
        this.#throwIfStopped(request);
        if (maybeApplied && isTooOld()) throw new Error("it is too old to be repeated safely; check the instance first");
        const index = (first + count) % urls.length;
        const started = now();
        const wasProbe: boolean = isProbe;
        const form = isProbe ? { ...request, headers: {}, ...request.probe, waitMs: 0 } : this.#shortened(request);
        const attempt = this.#prepare(leader ?? (urls[index] as URL), form, headers);
        // After the first round, even a node that makes little progress is better than none.
        if (!request.once && (leader || (urls.length > 1 && count < urls.length))) Object.assign(attempt.headers, FAILOVER);
        let outcome = await this.#attempt(attempt, (response, url) => accept(response, url, isProbe));
        if (!(outcome instanceof Failure)) {
          if (leader) this.#leaders.succeeded(leader);
          else this.#preferred = index;
          return outcome;
        }
        if (request.probe && !isProbe && attempt.sent && isCut(outcome, now() - started) && !request.signal?.aborted) {
          if (request.shorten) this.#waitLimit.cut(started);
          outcome = new Failure(outcome.error, "later", true);
          isProbe = true;
        }
        // The address in an outdated map can belong to another cluster by now.
        if (leader && [401, 403].includes(outcome.error.status ?? 0)) outcome = new Failure(outcome.error, "elsewhere", false);
        if (outcome.retry === "never" && !outcome.maybeApplied && isVerdict(outcome.error)) maybeApplied = false;
        maybeApplied ||= outcome.maybeApplied && request.method !== "GET" && !request.isRead;
        if (outcome.retry === "never" || (request.once && maybeApplied)) throw outcome.error;
        this.#throwIfStopped(request);
        deadline ??= now() + (request.retryForMs ?? retryForMs);
        // The other nodes would forward the request to the same overloaded leader.
        const isOverload = outcome.error.code === "E-busy" && outcome.error.message.includes("E-overloaded");
        if (leader && !isOverload) {
          this.#leaders.failed(leader);
          leader = undefined;
          continue;
        }
        if (!leader) {
          if (this.#preferred === index) this.#preferred = (index + 1) % urls.length;
          count++;
        }
        if (round.push(outcome) < urls.length && !isOverload) continue;

        const remainingMs = deadline - now();
        const requestedMs = Math.max(...round.map(failure => failure.retryAfterMs));
        // However short the time for retries, a cut wait gets one probe.
        const isLate = remainingMs <= requestedMs && wasProbe === isProbe;
        if (isLate || round.every(failure => failure.retry === "elsewhere")) throw summarize(round);
        // Clients that were refused together must not return together.
        const delayMs = Math.max(requestedMs * (1 + Math.random() / 2), backoffMs(pauses++));
        await this.#pause(Math.min(delayMs, remainingMs), request);
        round = [];
      }
    } catch (error) {
      if (!maybeApplied) throw error;
      throw new OutcomeUnknown(`${request.method} ${request.route}`, isTooOld() ? undefined : request.idempotencyKey, error);
    }
  }

  #shortened(request: Request): Request {
    if (!request.shorten || !request.waitMs) return request;
    const waitMs = this.#waitLimit.shorten(request.waitMs);
    if (request.shorten === "query") return { ...request, waitMs, query: { ...request.query, wait: waitMs } };
    // `waitMs` stays, because older nodes ignore the header.
    if (waitMs === request.waitMs) return request;
    return { ...request, headers: { ...request.headers, prefer: `wait=${waitMs / 1000}` } };
  }

  #prepare(url: URL, request: Request, headers: Record<string, string>): Attempt {
    return {
      url,
      method: request.method,
      path: this.#cluster.path(url, request.route) + queryString(request.query),
      headers: { ...headers, ...request.headers, ...this.#cluster.credentials(), [REQUEST_ID]: randomUUID() },
      body: request.body,
      signal: request.signal,
      timeoutMs: RESPONSE_MS + (request.waitMs ?? 0),
    };
  }

  async #attempt<Value>(
    attempt: Attempt,
    accept: (response: IncomingMessage, url: URL) => Promise<Value | Failure>,
  ): Promise<Value | Failure> {
    try {
      const response = await this.#connections.open(attempt);
      const id = response.headers[REQUEST_ID];
      if (id !== undefined && id !== attempt.headers[REQUEST_ID]) {
        response.destroy();
        throw new Error("the response belongs to another request");
      }
      const leaderMap = response.headers[LEADERS];
      if (typeof leaderMap === "string") void this.#leaders.update(leaderMap);
      const status = response.statusCode ?? 0;
      if (status >= 200 && status < 300) return await accept(response, attempt.url);
      return rejection(attempt, response, await readAll(response));
    } catch (cause) {
      const error = connectionError(attempt.url, cause);
      return new Failure(error, error.code === "E-https" ? "elsewhere" : "later", attempt.sent === true);
    }
  }

  async #pause(ms: number, { signal }: Request): Promise<void> {
    const signals = signal ? [signal, this.#closing.signal] : [this.#closing.signal];
    // The next attempt throws the reason of the signal.
    await pause(Math.max(ms, 0), AbortSignal.any(signals));
  }

  #throwIfStopped(request: Request): void {
    request.signal?.throwIfAborted();
    this.#closing.signal.throwIfAborted();
  }
}

type Accept<Value> = (response: IncomingMessage, url: URL, isProbe: boolean) => Promise<Value | Failure>;

function rejection({ url, sent }: Attempt, response: IncomingMessage, text: string): Failure {
  const status = response.statusCode ?? 0;
  const error = responseError(url, status, text);
  const fromNode = parseProblem(text) !== undefined;
  // A proxy's timeout or server error does not say whether it forwarded the request.
  const maybeApplied = fromNode
    ? error.code === "E-outcome-unknown" || (status >= 500 && !NOT_APPLIED.has(error.code))
    : sent === true && (status >= 500 || status === 408);
  const retry = TRANSIENT.has(status) ? "later" : error.code === "E-bad-response" ? "elsewhere" : "never";
  return new Failure(error, retry, maybeApplied, fromNode, Number(response.headers["retry-after"]) * 1000 || 0);
}

/** Tests whether a wait was ended by a proxy or a lost node. Some proxies send their error page with the status 200. */
function isCut({ fromNode, error: { status = 500 } }: Failure, elapsedMs: number): boolean {
  if (fromNode || elapsedMs < CUT_MS) return false;
  return status >= 500 || status === 408 || (status < 300 && elapsedMs > 5 * CUT_MS);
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
