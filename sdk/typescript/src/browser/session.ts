// Ties the connection to the calls, the subscriptions and the status. Nothing connects before the first use.

import { Calls, type CallOptions, type CallRequest } from "./calls.js";
import { Connection, type ConnectionSettings } from "./connection.js";
import { LiveError, SIGNED_OUT } from "./errors.js";
import { Publisher, type Store } from "./store.js";
import { Subscriptions } from "./subscriptions.js";

export interface Status {
  /**
   * `connecting` lasts from the start or from `renew` until a success or failure, and `offline` until the next success.
   * After `closed`, only `renew` connects again, unless the cause was `close`.
   */
  readonly state: "connecting" | "connected" | "offline" | "closed";
  /** The number of calls that have no result yet. */
  readonly pendingCalls: number;
  /** Why the client is offline or closed, or cannot renew its token. The code `E-signed-out` asks for a sign-in. */
  readonly error?: LiveError | undefined;
}

export const CONNECTING: Status = { state: "connecting", pendingCalls: 0, error: undefined };

let sessions = 0;

export class Session {
  readonly subscriptions: Subscriptions;
  readonly status: Store<Status>;
  readonly #connection: Connection;
  readonly #calls: Calls;
  readonly #status = new Publisher(CONNECTING);
  #renewals: { resolve(): void; reject(error: LiveError): void }[] = [];
  #hasStarted = false;
  #isFlushDue = false;
  #isClosed = false;
  #stoppedBy: LiveError | undefined;

  constructor(settings: ConnectionSettings) {
    const id = String(++sessions);
    this.#connection = new Connection(settings, {
      ready: () => this.#ready(),
      userChanged: () => this.subscriptions.clearAll(),
      received: frame => {
        this.#calls.receive(frame);
        this.subscriptions.receive(frame);
      },
      disconnected: () => {
        this.#calls.disconnected();
        this.subscriptions.disconnected();
      },
      failed: error => this.#setStatus({ state: this.#connection.isReady ? "connected" : "offline", error }),
      stopped: error => this.#stopped(error),
    });
    this.#calls = new Calls(this.#connection, () => {
      this.#scheduleFlush();
      this.#setStatus({});
    });
    this.subscriptions = new Subscriptions(this.#connection, id, () => this.#scheduleFlush());
    this.status = {
      id,
      get: () => this.#status.snapshot,
      subscribe: listener => {
        this.#scheduleFlush();
        return this.#status.subscribe(listener);
      },
    };
  }

  call(request: CallRequest, options: CallOptions): Promise<unknown> {
    return this.#stoppedBy ? Promise.reject(this.#stoppedBy) : this.#calls.add(request, options);
  }

  renew(): Promise<void> {
    const renewed = new Promise<void>((resolve, reject) => {
      if (this.#isClosed) throw this.#stoppedBy;
      this.#renewals.push({ resolve, reject });
      // What a page prepares before its first use, or while nobody is signed in, is meant for the next user.
      const isSignedOut = this.#stoppedBy?.code === SIGNED_OUT;
      if (!isSignedOut && (this.#hasStarted || this.#calls.count > 0)) this.#connection.endIdentity();
      this.#hasStarted = true;
      this.#setStoppedBy(undefined);
      this.#connection.renew();
      this.subscriptions.concealAll();
      // A listener may have called `close` by now.
      if (!this.#stoppedBy) this.#setStatus({ state: "connecting", error: undefined });
      this.#calls.failOthers();
    });
    // After a sign-out, the caller expects the failure and need not handle it.
    renewed.catch(() => {});
    return renewed;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = this.#hasStarted = true;
    this.#connection.stop(new LiveError("E-cancelled", "the client is closed"));
  }

  /**
   * Frames are sent in a microtask. A component that unsubscribes and subscribes again in one render thus keeps its
   * subscription, and a subscription precedes the calls whose changes it must show.
   */
  #scheduleFlush(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    queueMicrotask(() => {
      this.#isFlushDue = false;
      if (!this.#hasStarted) this.#connection.renew();
      this.#hasStarted = true;
      this.subscriptions.flush();
      this.#calls.flush();
    });
  }

  #ready(): void {
    for (const { resolve } of this.#renewals.splice(0)) resolve();
    this.subscriptions.ready();
    this.#scheduleFlush();
    this.#calls.failOthers();
    // A listener may have called `renew` or `close` by now.
    if (this.#connection.isReady) this.#setStatus({ state: "connected", error: undefined });
  }

  #stopped(error: LiveError): void {
    this.#setStoppedBy(error);
    for (const { reject } of this.#renewals.splice(0)) reject(error);
    this.#calls.failAll(error);
    if (error.code === SIGNED_OUT) this.subscriptions.clearAll(error);
    else this.subscriptions.reportAll(error);
    // A listener may have called `renew` or `close` by now.
    if (this.#stoppedBy === error) this.#setStatus({ state: "closed", error: this.#isClosed ? undefined : error });
  }

  #setStoppedBy(error: LiveError | undefined): void {
    this.#stoppedBy = error;
    this.subscriptions.refuseNew(error);
  }

  #setStatus(change: Partial<Status>): void {
    const old = this.#status.snapshot;
    const status = { ...old, ...change, pendingCalls: this.#calls.count };
    if (status.state === old.state && status.error === old.error && status.pendingCalls === old.pendingCalls) return;
    this.#status.publish(status);
  }
}
