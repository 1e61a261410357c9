// Sends calls in order, repeats them after a reconnect, and tracks whether a failed one may have been applied.

import type { Connection } from "./connection.js";
import { LiveError, SIGNED_OUT, messageOf } from "./errors.js";
import { errorOf, type Address, type AnswerFrame } from "./frames.js";
import type { Identity } from "./identity.js";
import { page } from "./socket.js";
import { stopwatch } from "./time.js";

/** A node refuses more than 256. */
const MOST_UNANSWERED = 200;
/** A node remembers an idempotency key for a day. */
const RESEND_MS = 23 * 3_600_000;
/** The codes with which a call that has reached its instance fails. */
const SETTLING = new Set(["E-handler-failed", "E-invalid-input", "E-no-reply"]);

export interface CallOptions {
  /** Calls with the same key are applied once, for a day. Default: a random key, which covers reconnects. */
  idempotencyKey?: string | undefined;
  /** Withdraws a call that has not been sent. One that has been sent fails with `E-outcome-unknown`. */
  signal?: AbortSignal | undefined;
}

export interface CallRequest extends Address {
  method: string;
  args: unknown[];
}

interface Call {
  readonly frame: CallRequest & { type: "call"; id: number; idempotency_key: string };
  /** Who has made the call. It is sent only as that user. */
  readonly identity: Identity;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: unknown) => void;
  /** Stops listening to the signal. */
  readonly release: () => void;
  /** The time since the first send. */
  ageMs?: () => number;
  wasSentEarlier: boolean;
}

export class Calls {
  readonly #connection: Connection;
  readonly #changed: () => void;
  /** The calls whose promises are pending, in order. */
  readonly #pending = new Set<Call>();
  /** Those of them that have not been sent on the current socket. */
  #queue = new Set<Call>();
  /** The calls that the node has yet to answer, including aborted ones, which still count towards its limit. */
  readonly #unanswered = new Map<number, Call>();

  /** `changed` is called if `count` has changed, or if `flush` may have something to send. */
  constructor(connection: Connection, changed: () => void) {
    this.#connection = connection;
    this.#changed = changed;
  }

  get count(): number {
    return this.#pending.size;
  }

  add(request: CallRequest, { idempotencyKey = randomKey(), signal }: CallOptions): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (typeof idempotencyKey !== "string" || !/^[ -~]{1,256}$/.test(idempotencyKey)) {
        throw new LiveError("E-bad-request", "an idempotency key must have 1 to 256 printable ASCII characters");
      }
      signal?.throwIfAborted();
      const abort = () => this.#abandon(call, signal?.reason);
      const call: Call = {
        frame: { type: "call", id: this.#connection.nextId(), ...request, idempotency_key: idempotencyKey },
        identity: this.#connection.identity,
        resolve,
        reject,
        release: () => signal?.removeEventListener("abort", abort),
        wasSentEarlier: false,
      };
      signal?.addEventListener("abort", abort);
      // Some browsers keep a page with this listener out of their history cache, so it exists only while calls do.
      if (this.#pending.size === 0) page.addEventListener?.("beforeunload", this.#askBeforeLeaving);
      this.#pending.add(call);
      this.#queue.add(call);
      this.#changed();
    });
  }

  flush(): void {
    for (const call of this.#queue) {
      if (!this.#connection.isReady || this.#unanswered.size >= MOST_UNANSWERED) return;
      // It waits for `failOthers`.
      if (!call.identity.isSameUser(this.#connection.identity)) continue;
      const isTooOld = call.ageMs !== undefined && call.ageMs() >= RESEND_MS;
      const error = isTooOld ? new Error("it is too old to be repeated safely") : this.#connection.send(call.frame);
      if (error) {
        this.#abandon(call, error);
        continue;
      }
      call.ageMs ??= stopwatch();
      this.#queue.delete(call);
      this.#unanswered.set(call.frame.id, call);
    }
  }

  receive(frame: AnswerFrame): void {
    const call = this.#unanswered.get(frame.id);
    if (!call || (frame.type !== "result" && frame.type !== "error")) return;
    this.#unanswered.delete(frame.id);
    if (frame.type === "error") {
      const isInDoubt = frame.code === "E-outcome-unknown" || (call.wasSentEarlier && !SETTLING.has(frame.code));
      call.reject(isInDoubt ? outcomeUnknown(call, errorOf(frame)) : errorOf(frame));
    } else {
      call.resolve(frame.value ?? null);
    }
    this.#remove(call);
    this.#changed();
  }

  disconnected(): void {
    for (const call of this.#unanswered.values()) call.wasSentEarlier = true;
    this.#unanswered.clear();
    this.#queue = new Set(this.#pending);
  }

  failAll(error: LiveError): void {
    for (const call of this.#pending) this.#reject(call, error);
    this.#changed();
  }

  /** Fails the calls whose user is not the current one, or never will be known. The others wait for the next token. */
  failOthers(): void {
    const current = this.#connection.identity;
    for (const call of this.#pending) {
      const isUndecided = call.identity.isKnown && !current.isKnown;
      if (isUndecided || call.identity.isSameUser(current)) continue;
      const reason = call.identity.isKnown ? "another user has signed in" : "`renew` was called before its user was known";
      this.#reject(call, new LiveError(SIGNED_OUT, `the call was withdrawn, because ${reason}`));
    }
    this.#changed();
  }

  #abandon(call: Call, reason: unknown): void {
    this.#reject(call, reason);
    this.#changed();
  }

  #reject(call: Call, reason: unknown): void {
    call.reject(call.ageMs ? outcomeUnknown(call, reason) : reason);
    this.#remove(call);
  }

  #remove(call: Call): void {
    call.release();
    this.#pending.delete(call);
    this.#queue.delete(call);
    if (this.#pending.size === 0) page.removeEventListener?.("beforeunload", this.#askBeforeLeaving);
  }

  /** Makes the browser ask its user before it discards a call that still has to be sent. */
  readonly #askBeforeLeaving = (event: { preventDefault(): void }): void => {
    if (this.#queue.size > 0) event.preventDefault();
  };
}

function outcomeUnknown({ frame }: Call, cause: unknown): LiveError {
  const message = `\`${frame.method}\` of ${frame.worker}/${frame.key} may have been applied: ${messageOf(cause)}`;
  return new LiveError("E-outcome-unknown", message, { idempotencyKey: frame.idempotency_key, cause });
}

/** `crypto.randomUUID` exists only in secure contexts. */
function randomKey(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, "0")).join("");
}
