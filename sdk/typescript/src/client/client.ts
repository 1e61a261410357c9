// The entry point of the client.

import { Cluster, segment, type ConnectOptions } from "../cluster.js";
import { TroupeError } from "../errors.js";
import { encode } from "../json.js";
import type { Deferred, Definition, NameOfKind, TypesOf, WorkerName } from "../types.js";
import type { Wire } from "../wire.js";
import { ActorHandle, WorkflowHandle } from "./instances.js";
import { MessageHandle } from "./message.js";
import { Transport, type ReadOptions } from "./transport.js";
import { WorkerHandle } from "./worker.js";

export type InstanceSummary = Wire["InstanceSummary"];

export interface ListOptions<Name extends string = string> extends ReadOptions {
  /** Default: all workers. */
  worker?: Name;
  status?: "waiting" | "paused" | "suspended" | "backing-off" | "completed" | "failed" | "killed" | "cancelled"
    | "idle" | "sleeping" | "calling" | "queued" | "retrying" | "deadlocked";
  /** The required values of labels. */
  labels?: Record<string, string | number | boolean>;
  keyPrefix?: string;
  /** The required code of the instance's last error. */
  code?: string;
  /** The earliest start time. */
  since?: Date;
  /** A time before which the run started. */
  before?: Date;
  order?: "address" | "newest" | "oldest";
  /** The number of instances to fetch per request: 100 by default, at most 1,000. */
  pageSize?: number;
}

export interface FailOptions extends ReadOptions {
  /** An HTTP-style status. Default: 400. */
  status?: number;
  body?: unknown;
}

/** Any name if there is a type argument. Without one, a misspelled name must not match this overload. */
type NameOf<Target> = [Target] extends [never] ? never : string;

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

  /** Returns a handle for the message with this id, which any process may have sent. Sends no request. */
  message<Reply = any>(id: string): MessageHandle<Reply> {
    return new MessageHandle(this.#transport, id);
  }

  /** Iterates over the matching instances, and fetches pages as needed. */
  async *list(options: ListOptions<WorkerName<Module>> = {}): AsyncGenerator<InstanceSummary, void> {
    const { worker, labels, signal } = options;
    const route = worker === undefined ? "/instances" : `/workers/${segment(worker, "the worker's name")}/instances`;
    const pairs = Object.entries(labels ?? {}).map(([name, value]): [string, string] => [name, String(value)]);
    const filter = {
      status: options.status,
      where: String(new URLSearchParams(pairs)) || undefined,
      key_prefix: options.keyPrefix,
      code: options.code,
      since_ms: options.since?.getTime(),
      before_ms: options.before?.getTime(),
      order: options.order,
      limit: options.pageSize,
    };
    let cursor: string | null | undefined;
    do {
      const query = { ...filter, cursor };
      const { body } = await this.#transport.json<Wire["InstancePage"]>({ method: "GET", route, query, signal });
      yield* body.instances;
      cursor = body.next;
    } while (cursor);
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
