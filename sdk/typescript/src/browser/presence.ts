// The subscription to the presence of an instance. A connection is one member, so its stores share one state.

import type { JsonInput } from "../types.js";
import { NOT_ALLOWED, type LiveError } from "./errors.js";
import { checkedJson, type Address, type ValueFrame } from "./frames.js";
import type { Identity } from "./identity.js";
import type { Store } from "./store.js";
import { Subscription, type Subscriptions } from "./subscriptions.js";
import { Timer } from "./time.js";

const UPDATE_MS = 100;

export interface Member<State = any> {
  /** Distinguishes the pages of one user. */
  readonly connection: string;
  readonly user: string;
  /** Comes from another browser, so nothing has checked its type. It is `null` if the member has set none. */
  readonly state: State;
  /** Whether this member is this client. */
  readonly isSelf: boolean;
}

export interface PresenceSnapshot<State = any> {
  /** The first 256 members. */
  readonly members: readonly Member<State>[];
  /** The number of all members. */
  readonly count: number;
  readonly error: LiveError | undefined;
}

/** The client is a member while the store has a listener. */
export interface LivePresence<State = any> extends Store<PresenceSnapshot<State>> {
  /**
   * Replaces the state of this client. At most ten states a second are sent, always including the newest. A state
   * belongs to the current user, so the next one joins without it.
   */
  update(state: JsonInput<State>): void;
}

export const NO_MEMBERS: PresenceSnapshot<never> = { members: [], count: 0, error: undefined };

interface OwnState {
  readonly json: string;
  readonly author: Identity;
}

export function livePresence(subscriptions: Subscriptions, address: Address, initial: unknown): LivePresence {
  const encode = (state: unknown): OwnState | undefined => {
    if (state === undefined) return undefined;
    return { json: checkedJson(state, "state", "a presence"), author: subscriptions.connection.identity };
  };
  const create = () => new PresenceSubscription(subscriptions, address);
  const store = subscriptions.store<PresenceSnapshot>({ type: "presence", ...address }, NO_MEMBERS, create);
  let own = encode(initial);
  const apply = () => {
    if (own) (subscriptions.find(store.id) as PresenceSubscription | undefined)?.update(own);
  };
  return {
    ...store,
    subscribe(listener) {
      const unsubscribe = store.subscribe(listener);
      apply();
      return unsubscribe;
    },
    update(state) {
      own = encode(state);
      apply();
    },
  };
}

class PresenceSubscription extends Subscription<PresenceSnapshot> {
  readonly #subscriptions: Subscriptions;
  readonly #address: Address;
  /** Set while the last frame is too recent for another. */
  readonly #pause = new Timer();
  #own: OwnState | undefined;
  #sentJson = "null";

  constructor(subscriptions: Subscriptions, address: Address) {
    super(NO_MEMBERS);
    this.#subscriptions = subscriptions;
    this.#address = address;
  }

  get #json(): string {
    return this.#own && this.#isCurrent(this.#own) ? this.#own.json : "null";
  }

  update(own: OwnState): void {
    // A store of the previous user must not replace the state of this one.
    if (this.#own && this.#isCurrent(this.#own) && !this.#isCurrent(own)) return;
    this.#own = own;
    if (!this.#pause.isSet) this.#sendChange();
  }

  request(): object {
    this.#sentJson = this.#json;
    this.#pause.set(UPDATE_MS, () => this.#sendChange());
    return { type: "presence", ...this.#address, state: JSON.parse(this.#json) };
  }

  receive({ value }: ValueFrame): void {
    const { name } = this.#subscriptions.connection;
    const members = (value.members as Member[]).map(member => ({ ...member, isSelf: member.connection === name }));
    this.publish({ members, count: value.count, error: undefined });
  }

  report(error: LiveError): void {
    this.publish({ ...this.snapshot, error });
  }

  clear(error?: LiveError): void {
    this.publish({ ...NO_MEMBERS, error });
  }

  #isCurrent({ author }: OwnState): boolean {
    return author.isSameUser(this.#subscriptions.connection.identity);
  }

  #sendChange(): void {
    if (this.#json === this.#sentJson || !this.hasListeners) return;
    if (this.id !== undefined) this.#subscriptions.resend(this);
    // The node may have refused only the previous state.
    else if (this.endedBy && this.endedBy.code !== NOT_ALLOWED) this.#subscriptions.reopen(this);
  }
}
