// The handles of workflows and actors. They offer the operations of a worker that apply to each kind.

import { segment } from "../cluster.js";
import type { Arguments, ConfigOf, JsonArguments, QueryName, Returned, Sent, Watched, WorkerTypes } from "../types.js";
import { Run } from "./run.js";
import type { ReadOptions, Transport, WriteOptions } from "./transport.js";
import type { Watch } from "./watch.js";
import {
  WorkerHandle, type CallOptions, type Decision, type EraseOptions, type Erasure, type HandlerCalls,
  type InstanceDetails, type RunOf, type StartArguments,
} from "./worker.js";

/** What the handles of workflows and actors have in common. `Unstarted` is the type of values before the start. */
export class InstanceHandle<Types extends WorkerTypes = WorkerTypes, Unstarted = undefined> {
  readonly name: string;
  readonly key: string;
  readonly #worker: WorkerHandle<Types>;

  /** @internal */
  constructor(transport: Transport, name: string, key: string | number) {
    // A missing key would address the worker as a whole, and create an instance with a generated key.
    segment(key ?? "", "the instance's key");
    this.name = name;
    this.key = String(key);
    this.#worker = new WorkerHandle(transport, name, key);
  }

  /** Calls methods: `remote.ship("DHL-1")` returns the result, and `remote.ship.submit("DHL-1")` a handle for it. */
  get remote(): HandlerCalls<Types["handlers"]> {
    return this.#worker.handlers;
  }

  /** Like `remote`, with options such as an idempotency key, a delay or a signal. */
  remoteWith(options: CallOptions): HandlerCalls<Types["handlers"]> {
    return this.#worker.with(options).handlers;
  }

  /** Runs a query: a getter of the class, or a function of the `query` option. */
  query<Name extends keyof Types["queries"] & string>(
    name: Name,
    ...args: Arguments<Types["queries"][Name]>
  ): Promise<Returned<Types["queries"][Name]>> {
    return this.#worker.query(name, ...args);
  }

  /** Iterates over the value of a getter or query and its changes. A slow reader skips to the newest value. */
  watch<Name extends QueryName<Types>>(
    name: Name,
    ...args: JsonArguments<Arguments<Types["queries"][Name]>>
  ): Watch<Watched<Types["queries"][Name]> | Unstarted> {
    return this.watchWith({}, name, ...args);
  }

  /** Like `watch`, with a signal. */
  watchWith<Name extends QueryName<Types>>(
    { signal }: ReadOptions,
    name: Name,
    ...args: JsonArguments<Arguments<Types["queries"][Name]>>
  ): Watch<Watched<Types["queries"][Name]> | Unstarted> {
    return this.#worker.with({ signal }).watch(name, ...args) as Watch<any>;
  }

  /** Returns the current or last run, for its status and output. Starts nothing. */
  attach(options: ReadOptions = {}): Promise<RunOf<Types>> {
    return this.#worker.attach(options);
  }

  /** Returns the status, state and open calls. */
  describe(options: ReadOptions = {}): Promise<InstanceDetails> {
    return this.#worker.describe(options);
  }

  /** Resumes a paused or suspended run. A request that is in doubt needs a decision. */
  resume(decision?: Decision, options: ReadOptions = {}): Promise<InstanceDetails> {
    return this.#worker.resume(decision, options);
  }

  /** Cancels the run of a workflow, or the running methods of an actor. Their sagas are undone. */
  cancel(options: WriteOptions = {}): Promise<void> {
    return this.#worker.cancel(options);
  }

  /** Ends the run without any cleanup. */
  kill(options: WriteOptions = {}): Promise<void> {
    return this.#worker.kill(options);
  }

  /** Permanently removes the instance and its data. */
  erase(options: EraseOptions = {}): Promise<Erasure> {
    return this.#worker.erase(options);
  }
}

export class ActorHandle<Types extends WorkerTypes = WorkerTypes> extends InstanceHandle<Types, never> {}

export class WorkflowHandle<Types extends WorkerTypes = WorkerTypes> extends InstanceHandle<Types> {
  readonly #transport: Transport;

  /** @internal */
  constructor(transport: Transport, name: string, key: string | number) {
    super(transport, name, key);
    this.#transport = transport;
  }

  /**
   * Starts the workflow, or returns its run with `created: false` if it has been started with an equal input. Throws
   * `E-start-conflict` for another input, and `E-invalid-input` if the workflow's schema refuses it.
   */
  start(...args: StartArguments<ConfigOf<Types>, WriteOptions>): Promise<RunOf<Types>>;
  start(input?: unknown, options: WriteOptions = {}): Promise<RunOf<Types>> {
    return new WorkerHandle(this.#transport, this.name, this.key).start(input, options);
  }

  /** Waits for the workflow to end, and returns its result. Throws `E-unknown-instance` before its start. */
  result(options: ReadOptions = {}): Promise<Sent<Types["result"]>> {
    return new Run(this.#transport, `${this.name}/${this.key}`, undefined, false).result(options);
  }
}
