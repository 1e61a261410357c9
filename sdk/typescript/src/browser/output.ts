// The subscription to the output of an instance, which resumes from its cursor.

import type { Connection } from "./connection.js";
import { LiveError } from "./errors.js";
import { checkedCount, checkedName, type Address, type EventsFrame } from "./frames.js";
import type { Identity } from "./identity.js";
import type { Store } from "./store.js";
import { Subscription, type Subscriptions } from "./subscriptions.js";

const DEFAULT_KEEP = 1000;

/** Without `last` and `after`, the output starts with the next event. */
export interface OutputOptions {
  /** Starts with this many earlier events. */
  last?: number | undefined;
  /** Starts after the event with this `id`. */
  after?: string | null | undefined;
  /** The length of the list `events`, beyond which the oldest are dropped. Default: 1,000, or `last` if larger. */
  keep?: number | undefined;
}

export interface OutputEvent<Value = any> {
  /** The position in the output. Pass it as `after` to resume. */
  readonly id: string;
  /** The value that the worker passed to `emit`. */
  readonly value: Value;
  /** When the worker emitted it, in Unix milliseconds. */
  readonly atMs: number;
}

export interface OutputSnapshot<Value = any> {
  /** The newest events, oldest first. */
  readonly events: readonly OutputEvent<Value>[];
  /** Whether events have been missed, because the node no longer retained them. */
  readonly hasGap: boolean;
  readonly error: LiveError | undefined;
}

export interface LiveOutput<Value = any> extends Store<OutputSnapshot<Value>> {
  /** `added` has the events that are new to this listener, including any that `keep` leaves out of the snapshot. */
  subscribe(listener: (snapshot: OutputSnapshot<Value>, added: readonly OutputEvent<Value>[]) => void): () => void;
}

export const NO_EVENTS: OutputSnapshot<never> = { events: [], hasGap: false, error: undefined };

/** The events that each snapshot has added to the one before it. */
const additions = new WeakMap<OutputSnapshot, readonly OutputEvent[]>();

interface Start {
  last?: number;
  after?: string;
}

export function liveOutput(subscriptions: Subscriptions, address: Address, options: OutputOptions): LiveOutput {
  const start = checkedStart(options);
  const keep = checkedCount(options.keep ?? Math.max(DEFAULT_KEEP, start.last ?? 0), 1, "keep");
  const create = () => new OutputSubscription(subscriptions.connection, address, start, keep);
  const store = subscriptions.store<OutputSnapshot>({ type: "output", ...address, ...start, keep }, NO_EVENTS, create);
  return {
    ...store,
    subscribe(listener) {
      let isFirst = true;
      let hasSeenEvents = false;
      return store.subscribe(snapshot => {
        const latest = isFirst ? [] : (additions.get(snapshot) ?? []);
        const added = hasSeenEvents || latest.length >= snapshot.events.length ? latest : snapshot.events;
        isFirst = false;
        hasSeenEvents ||= added.length > 0;
        listener(snapshot, added);
      });
    },
  };
}

function checkedStart({ last, after }: OutputOptions): Start {
  if (last === undefined) return after ? { after: checkedName(after, "`after`") } : {};
  if (after) throw new LiveError("E-bad-request", "pass only one of `last` and `after`");
  return { last: checkedCount(last, 0, "last") };
}

class OutputSubscription extends Subscription<OutputSnapshot> {
  readonly #connection: Connection;
  readonly #address: Address;
  readonly #start: Start;
  readonly #keep: number;
  #cursor: string | undefined;
  /** Who has received the events up to the cursor. */
  #reader: Identity | undefined;
  /** Those events during a renewal. If the user stays, they return, and the output has no duplicate and no gap. */
  #concealed: OutputSnapshot | undefined;

  constructor(connection: Connection, address: Address, start: Start, keep: number) {
    super(NO_EVENTS);
    this.#connection = connection;
    this.#address = address;
    this.#start = start;
    this.#keep = keep;
  }

  request(): object {
    if (!this.#reader?.isSameUser(this.#connection.identity)) this.#forget();
    this.#reader = this.#connection.identity;
    const start = this.#cursor === undefined ? this.#start : { after: this.#cursor };
    return { type: "output", ...this.#address, ...start };
  }

  receive(frame: EventsFrame): void {
    this.#cursor = frame.cursor ?? this.#cursor;
    const shown = this.#concealed ?? this.snapshot;
    this.#concealed = undefined;
    const hasGap = shown.hasGap || frame.gap === true;
    if (frame.events.length === 0 && hasGap === shown.hasGap && !shown.error && shown === this.snapshot) return;
    const added = frame.events.map(event => ({ id: event.id, value: event.value, atMs: event.at_ms }));
    const snapshot = { events: shown.events.concat(added).slice(-this.#keep), hasGap, error: undefined };
    additions.set(snapshot, added);
    this.publish(snapshot);
  }

  report(error: LiveError): void {
    this.publish({ ...this.snapshot, error });
  }

  clear(error?: LiveError): void {
    this.#forget();
    this.publish({ ...NO_EVENTS, error });
  }

  override conceal(): void {
    this.#concealed ??= this.snapshot;
    this.publish(NO_EVENTS);
  }

  #forget(): void {
    this.#cursor = this.#concealed = undefined;
  }
}
