// One execution of a handler: its context, and the frames that it sends. A quick handler needs no timer, abort
// controller or buffer, so each of those is created on first use.

import { clearTimeout, now, setTimeout } from "../clock.js";
import { FinalError, RetryableError, TroupeError, messageOf } from "../errors.js";
import { encode } from "../json.js";
import { inSpan, isTracing } from "../tracing.js";
import type { Deferred } from "../types.js";
import { ChunkBuffer } from "./chunks.js";
import { MAX_BYTES, RETURNED, SERVICE, type Context } from "./context.js";
import type { RequestFrame } from "./frames.js";
import type { Link, Logger } from "./link.js";
import type { Service } from "./service.js";

const FIRST_HEARTBEAT_MS = 1000;
const HEARTBEAT_MS = 10_000;
const WORKING_FOR_MS = 30_000;
const PROGRESS_MS = 100;
const MESSAGE_LENGTH = 2000;
/** The number of rejected `emit` calls between two ticks that can only come from an endless loop. */
const RUNAWAY_EMITS = 100_000;

/** The services of the dispatcher that an execution uses. */
export interface Owner {
  readonly service: Service;
  readonly link: Link;
  readonly log: Logger;
  /** The size limit of one value. */
  readonly maxBytes: number;
  /** Sends a frame, and again on each new socket until it is acknowledged. Returns its sequence number. */
  sendReliably(execution: Execution, type: string, fields: string): number;
  /** Stops resending a frame. */
  forget(seq: number): void;
  /** Called when a cancelled execution has ended. */
  released(execution: Execution): void;
}

interface Ending {
  type: "answer" | "error" | "defer";
  fields: string;
}

export class Execution {
  readonly request: RequestFrame;
  /** The request's id as JSON. */
  readonly id: string;
  /** `flushing`: the handler has returned, but chunks are unacknowledged. `ended`: the last frame has been sent. */
  phase: "queued" | "running" | "flushing" | "ended" = "queued";
  ending: Ending | undefined;
  /** The frame that awaits its acknowledgement. There is at most one. */
  seq: number | undefined;
  /** The next execution with the same key, which starts when this handler has returned. */
  successor: Execution | undefined;
  /** In Unix milliseconds. */
  deadlineMs = 0;
  cancellation: TroupeError | undefined;
  readonly #owner: Owner;
  /** These two times are on the monotonic clock. */
  #expiresAtMs = 0;
  #heartbeatAtMs: number;
  /** Why a chunk or report could not be sent. It fails the call, whatever the handler does afterwards. */
  #fault: unknown;
  #rejectedEmits = 0;
  #controller: AbortController | undefined;
  #chunks: ChunkBuffer | undefined;
  #progress: string | undefined;
  #progressTimer: NodeJS.Timeout | undefined;
  #deferral: { forMs: number | undefined } | undefined;

  constructor(owner: Owner, request: RequestFrame) {
    this.#owner = owner;
    this.request = request;
    this.id = JSON.stringify(request.id);
    this.expireAfter(request.timeout_ms);
    this.#heartbeatAtMs = now() + FIRST_HEARTBEAT_MS;
  }

  expireAfter(timeoutMs: number): void {
    this.deadlineMs = Date.now() + timeoutMs;
    this.#expiresAtMs = now() + timeoutMs;
  }

  /** Runs the handler. Never rejects. */
  async run(): Promise<void> {
    if (this.phase !== "queued") return;
    this.phase = "running";
    try {
      const value = await this.#invoke();
      if (this.#fault) throw this.#fault;
      this.ending = this.#deferral
        ? { type: "defer", fields: `"for_ms":${wholeMs(this.#deferral.forMs ?? this.#expiresAtMs - now())}` }
        : { type: "answer", fields: `"value":${this.#encode(value, "the answer")}` };
      if (this.#chunks && !this.#deferral) this.ending.fields += `,"stream":${this.#chunks.stream}`;
    } catch (error) {
      if (!this.cancellation) this.ending = { type: "error", fields: this.#errorFields(this.#fault ?? error) };
    }
    this.phase = "flushing";
    this.#advance();
  }

  cancel(reason: string): void {
    if (this.cancellation || this.phase === "ended") return;
    this.cancellation = new TroupeError("E-cancelled", reason);
    if (this.seq !== undefined) this.#owner.forget(this.seq);
    this.seq = this.#progress = undefined;
    this.#chunks?.discard(this.cancellation);
    this.#controller?.abort(this.cancellation);
    if (this.phase === "queued") this.phase = "flushing";
    this.#advance();
  }

  /** Continues after the batch of chunks in flight has been acknowledged. */
  acknowledged(): void {
    this.#chunks?.acknowledge();
    this.#advance();
  }

  /** Sends a heartbeat if one is due, and enforces the deadline in case the node's `cancel` was lost. */
  tick(nowMs: number): void {
    this.#rejectedEmits = 0;
    if (this.phase === "ended" || this.cancellation) return;
    if (nowMs >= this.#expiresAtMs) this.cancel("the deadline of the call has passed");
    else if (nowMs >= this.#heartbeatAtMs) this.heartbeat();
  }

  heartbeat(): void {
    const { link } = this.#owner;
    const progress = this.#progress === undefined ? "" : `,"progress":${this.#progress}`;
    link.send(`{"type":"working","id":${this.id},"for_ms":${WORKING_FOR_MS}${progress}}`);
    if (link.isConnected) this.#progress = undefined;
    this.#heartbeatAtMs = now() + HEARTBEAT_MS;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.cancellation || this.#fault) this.#controller.abort(this.cancellation ?? this.#fault);
    return this.#controller.signal;
  }

  progress(value: unknown): void {
    if (this.phase !== "running" || this.cancellation || this.#fault) return;
    try {
      this.#progress = this.#encode(value, "the progress report");
      if (!this.#progressTimer) this.#sendProgress();
    } catch (error) {
      this.#fail(error);
    }
  }

  emit(chunk: unknown): Promise<void> {
    if (this.phase === "running" && !this.cancellation && !this.#fault) {
      try {
        const json = this.#encode(chunk, "the chunk", "[]".length);
        const space = (this.#chunks ??= new ChunkBuffer()).push(json);
        this.#advance();
        return space;
      } catch (error) {
        this.#fail(error);
      }
    }
    const reason = this.cancellation ?? this.#fault ?? new TroupeError("E-late-answer", "the handler has returned");
    // A loop that ignores the promises would otherwise block the process.
    if (this.#fault && this.phase === "running" && ++this.#rejectedEmits > RUNAWAY_EMITS) throw reason;
    const rejected = Promise.reject(reason);
    // A callback that ignores the promise must not crash the process.
    rejected.catch(() => {});
    return rejected;
  }

  /** Fails the call without throwing, because an exception in a timer or event listener would end the process. */
  #fail(error: unknown): void {
    this.#fault = error;
    this.#controller?.abort(error);
  }

  defer(forMs: number | undefined): string {
    if (forMs !== undefined && !(forMs > 0)) throw new FinalError(`\`forMs\` is ${forMs}; it must be positive`);
    this.#deferral = { forMs };
    return `${this.#owner.service.name}/${this.request.id}`;
  }

  #invoke(): unknown {
    const { service } = this.#owner;
    const { request } = this;
    const ctx = new HandlerContext(this, this.#owner);
    if (!isTracing()) return service.handle(request.body, ctx);
    const attributes = { "troupe.service": service.name, "troupe.key": request.key, "troupe.attempt": request.attempt };
    return inSpan(this.#name, attributes, request, () => service.handle(request.body, ctx));
  }

  get #name(): string {
    const type = (this.request.body as { type?: unknown } | null | undefined)?.type;
    return typeof type === "string" ? `${this.#owner.service.name}.${type}` : this.#owner.service.name;
  }

  /** Sends the next batch of chunks, or the last frame once the handler has returned and no chunk is left. */
  #advance(): void {
    const batch = this.#chunks?.nextBatch(this.#owner.maxBytes);
    if (batch) this.seq = this.#owner.sendReliably(this, "chunks", batch);
    if (this.phase !== "flushing" || this.#chunks?.isEmpty === false) return;
    this.phase = "ended";
    if (this.#progressTimer) clearTimeout(this.#progressTimer);
    if (this.cancellation || !this.ending) return this.#owner.released(this);
    if (this.#progress !== undefined) this.heartbeat();
    this.seq = this.#owner.sendReliably(this, this.ending.type, this.ending.fields);
  }

  #sendProgress(): void {
    this.#progressTimer = undefined;
    if (this.#progress === undefined) return;
    if (!this.#owner.link.isCongested) this.heartbeat();
    this.#progressTimer = setTimeout(() => this.#sendProgress(), PROGRESS_MS);
  }

  /** Serializes a value. A value that cannot be sent fails the call, because a retry would produce it again. */
  #encode(value: unknown, subject: string, overheadBytes = 0): string {
    try {
      return encode(value, subject, this.#owner.maxBytes - overheadBytes);
    } catch (cause) {
      throw new BadValue(messageOf(cause), { status: (cause as TroupeError).status ?? 422 });
    }
  }

  #errorFields(error: unknown): string {
    const message = messageOf(error).slice(0, MESSAGE_LENGTH).toWellFormed();
    if (error instanceof FinalError) {
      if (error instanceof BadValue) this.#owner.log(`${this.#name}: ${message}`);
      const fields = `"status":${isErrorStatus(error.status) ? error.status : 400},"final":true`;
      try {
        const body = error.body === undefined ? "" : `,"body":${this.#encode(error.body, "its body")}`;
        return `${fields},"message":${JSON.stringify(message)}${body}`;
      } catch (cause) {
        return `${fields},"message":${JSON.stringify(`${message} (${messageOf(cause)})`.toWellFormed())}`;
      }
    }
    if (error instanceof RetryableError) {
      const delay = error.retryAfterMs ? `,"retry_after_ms":${wholeMs(error.retryAfterMs)}` : "";
      return `"status":${isTransient(error.status) ? error.status : 503},"message":${JSON.stringify(message)}${delay}`;
    }
    this.#owner.log(`${this.#name} failed in attempt ${this.request.attempt}`, error);
    return `"status":500,"message":${JSON.stringify(message)}`;
  }
}

/** A final error that is a bug of the service, and is therefore logged. */
class BadValue extends FinalError {}

/** The functions are bound, so that a handler can destructure its context. */
class HandlerContext implements Context {
  readonly key: string;
  readonly attempt: number;
  readonly #execution: Execution;
  readonly #owner: Owner;

  constructor(execution: Execution, owner: Owner) {
    this.#owner = owner;
    this.key = execution.request.key;
    this.attempt = execution.request.attempt;
    this.#execution = execution;
  }

  get [MAX_BYTES](): number {
    return this.#owner.maxBytes;
  }

  get [SERVICE](): string {
    return this.#owner.service.name;
  }

  get [RETURNED](): boolean {
    return this.#execution.phase !== "running";
  }

  get deadline(): Date {
    return new Date(this.#execution.deadlineMs);
  }

  get signal(): AbortSignal {
    return this.#execution.signal;
  }

  get progress(): Context["progress"] {
    return value => this.#execution.progress(value);
  }

  get emit(): Context["emit"] {
    return chunk => this.#execution.emit(chunk);
  }

  get defer(): Context["defer"] {
    return options => this.#execution.defer(options?.forMs) as Deferred;
  }
}

function isErrorStatus(status: number): boolean {
  return Number.isInteger(status) && status >= 400 && status < 600;
}

function isTransient(status: number): boolean {
  return isErrorStatus(status) && ([408, 425, 429].includes(status) || (status >= 500 && status !== 501));
}

function wholeMs(ms: number): number {
  return Math.min(Math.max(Math.ceil(ms) || 1, 1), Number.MAX_SAFE_INTEGER);
}
