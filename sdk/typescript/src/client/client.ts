// The entry point of the client.

import { Cluster, segment, type ConnectOptions } from "../cluster.js";
import { TroupeError } from "../errors.js";
import { encode } from "../json.js";
import type {
  Deferred, Definition, Json, JsonArguments, NameOf, NameOfKind, ReactiveTypesOf, TypesOf, WorkerName,
} from "../types.js";
import { ActorHandle, WorkflowHandle } from "./instances.js";
import {
  fullPage, listInstances, type InstanceSummary, type ListOptions, type Page, type PageOptions,
} from "./list.js";
import { MessageHandle } from "./message.js";
import {
  aggregate, search, type AggregateOptions, type Group, type Match, type SearchOptions,
} from "./search.js";
import { Transport, type ReadOptions } from "./transport.js";
import { issueUserToken, type UserToken, type UserTokenOptions } from "./user-token.js";
import { reactiveValue, type LiveValue } from "./watch.js";
import { WorkerHandle } from "./worker.js";

export interface FailOptions extends ReadOptions {
  /** An HTTP-style status. Default: 400. */
  status?: number;
  body?: unknown;
}

/** A client of a cluster. `Module` is the type of the scripts, from `import type * as workers`. */
export class Client<Module = any> {
  readonly #transport: Transport;

  constructor(options: ConnectOptions = {}) {
    this.#transport = new Transport(new Cluster(options));
  }

  /** Returns a handle for the workflow with this key. Sends no request. */
  workflow<Name extends NameOfKind<Module, "workflow">>(name: Name, key: string | number): WorkflowHandle<TypesOf<Module, Name>>;
  /** The same, with the types of one workflow: `workflow<typeof Order>("Order", key)`. */
  workflow<Target extends Definition<"workflow"> = never>(name: NameOf<Target>, key: string | number): WorkflowHandle<Target["~worker"]>;
  workflow(name: string, key: string | number): WorkflowHandle {
    return new WorkflowHandle(this.#transport, name, key);
  }

  /** Returns a handle for the actor with this key. Sends no request. */
  actor<Name extends NameOfKind<Module, "actor">>(name: Name, key: string | number): ActorHandle<TypesOf<Module, Name>>;
  /** The same, with the types of one actor: `actor<typeof Account>("Account", key)`. */
  actor<Target extends Definition<"actor"> = never>(name: NameOf<Target>, key: string | number): ActorHandle<Target["~worker"]>;
  actor(name: string, key: string | number): ActorHandle {
    return new ActorHandle(this.#transport, name, key);
  }

  /** Returns a handle for a worker, or for its instance with this key. Sends no request. */
  worker<Name extends WorkerName<Module>>(name: Name, key?: string | number): WorkerHandle<TypesOf<Module, Name>> {
    return new WorkerHandle(this.#transport, name, key);
  }

  /** Returns a handle for the result of a reactive function with these arguments. Sends no request. */
  reactive<Name extends NameOfKind<Module, "reactive">>(
    name: Name,
    ...args: JsonArguments<ReactiveTypesOf<Module, Name>["args"]>
  ): LiveValue<Json<ReactiveTypesOf<Module, Name>["value"]>> {
    return reactiveValue(this.#transport, name, args);
  }

  /** Returns a handle for the message with this id, which any process may have sent. Sends no request. */
  message<Reply = any>(id: string): MessageHandle<Reply> {
    return new MessageHandle(this.#transport, id);
  }

  /** Iterates over the matching instances, and fetches pages as needed. */
  list(options: ListOptions<WorkerName<Module>> = {}): AsyncGenerator<InstanceSummary, void> {
    return listInstances(this.#transport, options);
  }

  /** Returns one page of the matching instances. Only the last page has fewer than `pageSize`, and it can be empty. */
  page(options: PageOptions<WorkerName<Module>> = {}): Promise<Page> {
    return fullPage(this.#transport, options);
  }

  /** Scans all instances of a worker, or the rows of their tables, and iterates over the matches. */
  search<Value = any>(options: SearchOptions<WorkerName<Module>>): AsyncGenerator<Match<Value>, void> {
    return search(this.#transport, options);
  }

  /** Scans like `search`, and returns the number of matches and their sum in each group. */
  aggregate<Value = any>(options: AggregateOptions<WorkerName<Module>>): Promise<Group<Value>[]> {
    return aggregate(this.#transport, options);
  }

  /** Returns a token with which a page can connect as this user, and do what `allow` lists. */
  issueUserToken(options: UserTokenOptions<Module>): Promise<UserToken> {
    return issueUserToken(this.#transport, options as UserTokenOptions);
  }

  /** Answers a request that a service deferred. Throws `E-late-answer` if the caller no longer waits. */
  async answer<Reply = unknown>(
    address: Deferred<Reply> | string,
    value: NoInfer<Reply>,
    { signal }: ReadOptions = {},
  ): Promise<void> {
    const body = encode(value, "the answer");
    await this.#transport.json({ method: "POST", route: `${deferredRoute(address)}/answer`, body, signal });
  }

  /** Fails a request that a service deferred. The error is final. */
  async fail(address: string, message: string, { signal, ...error }: FailOptions = {}): Promise<void> {
    const body = encode({ message, status: error.status, body: error.body }, "the error");
    await this.#transport.json({ method: "POST", route: `${deferredRoute(address)}/fail`, body, signal });
  }

  /** Closes the connections, and fails the requests in progress. Idle connections do not keep the process alive. */
  close(): void {
    this.#transport.close();
  }
}

/** Returns a client. It connects on its first request. */
export function connect<Module = any>(options: ConnectOptions = {}): Client<Module> {
  return new Client(options);
}

function deferredRoute(address: string): string {
  const [, service, id] = /^([^/]+)\/(.+)$/.exec(address) ?? [];
  if (service && id) return `/services/${segment(service, "the service")}/requests/${segment(id, "the request")}`;
  throw new TroupeError("E-bad-address", `invalid address ${JSON.stringify(address)}; pass the result of \`defer\``);
}
