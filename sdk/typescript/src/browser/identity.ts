// The user on whose behalf the page acts. Calls and data belong to one identity, and never pass to another user.

import type { ReadyFrame } from "./frames.js";

/** One sign-in. It begins before its token arrives, so its user is unknown until a node has accepted that. */
export class Identity {
  #user: string | undefined;

  get isKnown(): boolean {
    return this.#user !== undefined;
  }

  /** Returns this identity with the user that a node has reported, or a new one if it belongs to another user. */
  confirmedBy({ namespace, user }: ReadyFrame): Identity {
    const reported = JSON.stringify([namespace, user]);
    const identity = this.isKnown && this.#user !== reported ? new Identity() : this;
    identity.#user = reported;
    return identity;
  }

  /** An unknown user could be anyone, and so equals no other. */
  isSameUser(other: Identity): boolean {
    return this === other || (this.isKnown && this.#user === other.#user);
  }
}
