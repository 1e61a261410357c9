// The entry point of the browser client.

import type { Definition, Json, JsonArguments, NameOf, NameOfKind, ReactiveTypesOf, TypesOf } from "../types.js";
import { LiveError } from "./errors.js";
import { checkedArguments, checkedName } from "./frames.js";
import { LiveHandle } from "./handle.js";
import { Session, type Status } from "./session.js";
import type { SocketConstructor } from "./socket.js";
import type { Store } from "./store.js";
import type { TokenSource } from "./token.js";
import { liveValue, type LiveValue } from "./value.js";

export interface ConnectOptions {
  /** The HTTP or WebSocket URL of a node. It can be relative, or have a path. Default: the page's origin. */
  url?: string | undefined;
  /** The URLs of several nodes. If one fails, the next is used. */
  urls?: readonly string[] | undefined;
  /**
   * Returns a token from the backend's `issueUserToken`, or a `Response` whose text is the token. `null` and the
   * statuses 401 and 403 mean that the user is signed out. Other failures are retried.
   */
  token: TokenSource;
  /** Default: the global `WebSocket`. */
  WebSocket?: SocketConstructor | undefined;
}

/** The connection of a page to a cluster. `Module` is the type of the scripts, from `import type * as workers`. */
export class LiveClient<Module = any> {
  /** The state of the connection. */
  readonly status: Store<Status>;
  readonly #session: Session;

  constructor({ url, urls = [url || "/"], token, WebSocket }: ConnectOptions) {
    if (urls.length === 0) throw new LiveError("E-setting", "`urls` is empty; list at least one node");
    if (typeof token !== "function") throw new LiveError("E-setting", "`token` must be a function, to allow renewals");
    this.#session = new Session({ urls: [...urls], token, WebSocket });
    this.status = this.#session.status;
  }

  /** Returns a handle for the actor with this key. */
  actor<Name extends NameOfKind<Module, "actor">>(name: Name, key: string | number): LiveHandle<TypesOf<Module, Name>>;
  /** The same, with the types of one actor: `actor<typeof Board>("Board", key)`. */
  actor<Target extends Definition<"actor"> = never>(
    name: NameOf<Target>,
    key: string | number,
  ): LiveHandle<Target["~worker"]>;
  actor(name: string, key: string | number): LiveHandle {
    return new LiveHandle(this.#session, name, key);
  }

  /** Returns a handle for the workflow with this key. Its values are `undefined` until a backend starts it. */
  workflow<Name extends NameOfKind<Module, "workflow">>(
    name: Name,
    key: string | number,
  ): LiveHandle<TypesOf<Module, Name>, undefined>;
  /** The same, with the types of one workflow: `workflow<typeof Ticket>("Ticket", key)`. */
  workflow<Target extends Definition<"workflow"> = never>(
    name: NameOf<Target>,
    key: string | number,
  ): LiveHandle<Target["~worker"], undefined>;
  workflow(name: string, key: string | number): LiveHandle<any, undefined> {
    return new LiveHandle(this.#session, name, key);
  }

  /** Returns a store for the result of a reactive function. Equal stores share one subscription. */
  reactive<Name extends NameOfKind<Module, "reactive">>(
    name: Name,
    ...args: JsonArguments<ReactiveTypesOf<Module, Name>["args"]>
  ): LiveValue<Json<ReactiveTypesOf<Module, Name>["value"]>> {
    const request = { name: checkedName(name, "the function's name"), args: checkedArguments(args, name) };
    return liveValue(this.#session.subscriptions, { type: "reactive", ...request });
  }

  /**
   * Gets a new token, and resolves when a node has accepted it. Call it after a sign-in, a sign-out or a change of
   * permissions. Rejects if the client stops instead.
   *
   * The previous identity ends at once, also offline: the stores drop their data, and later calls wait for the new
   * token. Earlier calls continue only if it is for the same user. Subscriptions that had ended are tried again.
   */
  renew(): Promise<void> {
    return this.#session.renew();
  }

  /** Closes the connection for good, and fails the pending calls. */
  close(): void {
    this.#session.close();
  }
}

/** Returns a client. It connects for its first call or listener, so rendering on a server opens no connection. */
export function connect<Module = any>(options: ConnectOptions): LiveClient<Module> {
  return new LiveClient(options);
}
