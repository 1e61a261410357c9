// Shares one subscription among equal stores, and opens it again on each new socket.
//
// A subscription exists only while it has listeners, so a store that is created and never used holds nothing.

import type { Connection } from "./connection.js";
import { NOT_ALLOWED, type LiveError } from "./errors.js";
import { errorOf, type AnswerFrame, type EventsFrame, type ValueFrame } from "./frames.js";
import { Publisher, type Store } from "./store.js";

/** What a kind of subscription sends, and what it makes of the answers. */
export abstract class Subscription<Snapshot = any> extends Publisher<Snapshot> {
  /** Set while the subscription is open on the current socket. */
  id: number | undefined;
  /** The error with which it has ended. It is opened again after the next token. */
  endedBy: LiveError | undefined;

  /** Returns the frame that opens the subscription, without an id. */
  abstract request(): object;
  abstract receive(frame: ValueFrame | EventsFrame): void;
  /** Shows an error beside the last data. */
  abstract report(error: LiveError): void;
  /** Drops the data, which the user may no longer see. */
  abstract clear(error?: LiveError): void;

  /** Stops showing the data, because the user may have changed. */
  conceal(): void {
    this.clear();
  }
}

export class Subscriptions {
  readonly connection: Connection;
  readonly #prefix: string;
  readonly #changed: () => void;
  readonly #byStore = new Map<string, Subscription>();
  readonly #byId = new Map<number, Subscription>();
  /** The ids of the stores that may have lost their last listener. */
  readonly #released = new Set<string>();
  readonly #unopened = new Set<Subscription>();
  #stoppedBy: LiveError | undefined;

  /** `prefix` distinguishes the stores of this client. `changed` is called if `flush` has something to do. */
  constructor(connection: Connection, prefix: string, changed: () => void) {
    this.connection = connection;
    this.#prefix = prefix;
    this.#changed = changed;
  }

  /** Returns a store for the subscription that `identity` describes. `initial` is its snapshot without listeners. */
  store<Snapshot>(identity: object, initial: Snapshot, create: () => Subscription<Snapshot>): Store<Snapshot> {
    const id = this.#prefix + JSON.stringify(identity);
    return {
      id,
      get: () => this.find(id)?.snapshot ?? initial,
      subscribe: listener => {
        const unsubscribe = (this.find(id) ?? this.#add(id, create())).subscribe(listener);
        return () => {
          unsubscribe();
          this.#released.add(id);
          this.#changed();
        };
      },
    };
  }

  find(storeId: string): Subscription | undefined {
    return this.#byStore.get(storeId);
  }

  flush(): void {
    // Stopping comes first, so that a page that replaces its subscriptions stays within the token's limit.
    for (const storeId of this.#released) {
      const subscription = this.find(storeId);
      if (!subscription || subscription.hasListeners) continue;
      this.#byStore.delete(storeId);
      this.#unopened.delete(subscription);
      this.#stop(subscription);
    }
    this.#released.clear();
    for (const subscription of this.#unopened) {
      if (!this.connection.isReady) return;
      this.#unopened.delete(subscription);
      subscription.endedBy = undefined;
      subscription.id = this.connection.nextId();
      this.#byId.set(subscription.id, subscription);
      const error = this.connection.send({ ...subscription.request(), id: subscription.id });
      if (error) this.#end(subscription, error);
    }
  }

  /** Sends the request of an open subscription again, with the same id. */
  resend(subscription: Subscription): void {
    const error = this.connection.send({ ...subscription.request(), id: subscription.id });
    if (error) subscription.report(error);
  }

  reopen(subscription: Subscription): void {
    this.#unopened.add(subscription);
    this.#changed();
  }

  receive(frame: AnswerFrame): void {
    const subscription = this.#byId.get(frame.id);
    if (frame.type !== "error") return subscription?.receive(frame);
    if (frame.ended === false) subscription?.report(errorOf(frame));
    else if (subscription) this.#end(subscription, errorOf(frame));
  }

  /** Opens all subscriptions that are not open. The new token may allow those that have ended. */
  ready(): void {
    for (const subscription of this.#byStore.values()) if (subscription.id === undefined) this.reopen(subscription);
  }

  disconnected(): void {
    for (const subscription of this.#byId.values()) subscription.id = undefined;
    this.#byId.clear();
  }

  clearAll(error?: LiveError): void {
    for (const subscription of this.#byStore.values()) subscription.clear(error);
  }

  concealAll(): void {
    for (const subscription of this.#byStore.values()) subscription.conceal();
  }

  reportAll(error: LiveError): void {
    for (const subscription of this.#byStore.values()) subscription.report(error);
  }

  /** Sets the error that new subscriptions show, because the client has stopped. */
  refuseNew(error: LiveError | undefined): void {
    this.#stoppedBy = error;
  }

  #add(storeId: string, subscription: Subscription): Subscription {
    if (this.#stoppedBy) subscription.report(this.#stoppedBy);
    this.#byStore.set(storeId, subscription);
    this.reopen(subscription);
    return subscription;
  }

  #stop(subscription: Subscription): void {
    if (subscription.id !== undefined) this.connection.send({ type: "stop", id: subscription.id });
    this.#forgetId(subscription);
  }

  #end(subscription: Subscription, error: LiveError): void {
    this.#forgetId(subscription);
    subscription.endedBy = error;
    if (error.code === NOT_ALLOWED) subscription.clear(error);
    else subscription.report(error);
  }

  #forgetId(subscription: Subscription): void {
    if (subscription.id !== undefined) this.#byId.delete(subscription.id);
    subscription.id = undefined;
  }
}
