// The user on whose behalf the page acts. Calls and data belong to one identity, and never pass to another user.

import type { ReadyFrame } from "./frames.js";

/** One sign-in. It begins before its token arrives, so its user is unknown until then. */
export class Identity {
  #user: string | undefined;

  get isKnown(): boolean {
    return this.#user !== undefined;
  }

  /** Takes the user from the first token, which may expire before a node sees it. The next one could be somebody else's. */
  presume(token: string): void {
    this.#user ??= userOf(token);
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

/** Reads the user of a token without verifying it. A text that is no token has none. */
function userOf(token: string): string | undefined {
  try {
    const bytes = atob((token.split(".")[1] as string).replaceAll("-", "+").replaceAll("_", "/"));
    const { namespace, sub } = JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes, byte => byte.charCodeAt(0))));
    return JSON.stringify([namespace, sub]);
  } catch {
    return undefined;
  }
}
