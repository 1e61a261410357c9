// The handle of a worker or of one of its instances.

import { segment } from "../cluster.js";
import { NotDelivered, OutcomeUnknown, TroupeError, outcomeError } from "../errors.js";
import { encode } from "../json.js";
import type { Arguments, ConfigOf, HandlerCalls, MessageOf, ReplyOf, Returned, Sent, WorkerTypes } from "../types.js";
import type { Wire } from "../wire.js";
import { Run, instanceRoute } from "./run.js";
import { keyed, type ReadOptions, type Request, type Transport, type WriteOptions } from "./transport.js";

/** The longest time for which a node holds a request with `wait`. */
const WAIT_MS = 60_000;

export interface StartOptions<Message = any> extends WriteOptions {
  /** Starts a new run even if the key has one that has ended. Fails with `E-running` if it has not ended. */
  again?: boolean | undefined;
  /** The run's first message. */
  message?: Message;
}

export interface CallOptions extends WriteOptions {
  /** Throws `NotDelivered` with the code `E-ended` instead of starting a run. */
  existing?: boolean | undefined;
}

export interface SendOptions extends CallOptions {
  /** `commit`, the default, waits until the message is durable, and `turn` until the worker has processed it. */
  wait?: "commit" | "turn" | undefined;
}

export type Receipt = Wire["Accepted"];
export type InstanceDetails = Wire["InstanceView"];
export type RunOf<Types extends WorkerTypes> = Run<Sent<Types["result"]>, Sent<Types["output"]>>;

type StartArguments<Config, Options> = undefined extends Config
  ? [config?: Config, options?: Options]
  : [config: Config, options?: Options];

export class WorkerHandle<Types extends WorkerTypes = WorkerTypes> {
  readonly name: string;
  /** Without a key, the worker's `key` option selects the instance, or the node generates a key. */
  readonly key: string | undefined;
  readonly #transport: Transport;
  readonly #defaults: CallOptions;
  readonly #route: string;

  /** @internal */
  constructor(transport: Transport, name: string, key: string | number | undefined, defaults: CallOptions = {}) {
    this.name = name;
    this.key = key === undefined ? undefined : String(key);
    this.#transport = transport;
    this.#defaults = defaults;
    this.#route = key === undefined ? `/workers/${segment(name, "the worker's name")}` : instanceRoute(name, key);
  }

  /** Returns a handle whose requests have these options. This is how `handlers` and `query` get options. */
  with(options: CallOptions): WorkerHandle<Types> {
    return new WorkerHandle(this.#transport, this.name, this.key, { ...this.#defaults, ...options });
  }

  /** Calls handlers by name: `handlers.add(3)` sends `{ type: "add", args: [3] }` and returns the reply. */
  get handlers(): HandlerCalls<Types["handlers"]> {
    const get = (_: object, type: string | symbol) => {
      // `await` and `JSON.stringify` look for these methods, and must not send a message.
      if (typeof type === "symbol" || type === "then" || type === "toJSON") return undefined;
      return (...args: unknown[]) => this.call({ type, args: withoutOmitted(args) });
    };
    return new Proxy({}, { get }) as HandlerCalls<Types["handlers"]>;
  }

  /** Starts a run. If the key already has a run, running or ended, returns that one with `created: false`. */
  start(...args: StartArguments<ConfigOf<Types>, StartOptions<MessageOf<Types>>>): Promise<RunOf<Types>>;
  async start(config?: unknown, options: StartOptions = {}): Promise<RunOf<Types>> {
    const { body } = await this.#transport.json<Receipt>({
      method: "POST",
      route: `/workers/${segment(this.name, "the worker's name")}/instances`,
      query: { if_exists: options.again ? undefined : "attach" },
      body: encode({ key: this.key, config, message: options.message }, `the start of ${this.#address}`),
      ...keyed({ ...this.#defaults, ...options }),
    });
    return new Run(this.#transport, body.instance ?? this.#address, body.run ?? undefined, body.created ?? true);
  }

  /** Returns the current or last run, or the one with the id `run`. Starts nothing. */
  async attach(options: ReadOptions & { run?: string | undefined } = {}): Promise<RunOf<Types>> {
    const route = `${this.#instanceRoute("attach")}/result`;
    const { run } = await this.#read<Wire["RunResult"]>(route, { run: options.run }, options);
    return new Run(this.#transport, this.#address, run, false);
  }

  /** Sends a message without waiting for a reply. */
  async send(message: MessageOf<Types>, options: SendOptions = {}): Promise<Receipt> {
    const request = this.#message(message, options.wait ?? "commit", options);
    const { body } = await this.#transport.json<Receipt>(request).catch(rethrowRejected);
    const { outcome } = options.wait === "turn" && !body.outcome ? await this.#follow(body, request) : body;
    if (outcome && ["dropped", "dead-letter", "failed", "undone"].includes(outcome.status)) {
      throw outcomeError(body.instance ?? this.#address, outcome);
    }
    return outcome ? { ...body, outcome } : body;
  }

  /** Sends a message and waits for the reply, or for the result if the run completes without replying. */
  async call<const Message extends MessageOf<Types>>(
    message: Message,
    options: CallOptions = {},
  ): Promise<ReplyOf<Types, Message>> {
    const request = this.#message(message, "reply", options);
    const { status, body } = await this.#transport.json<unknown>(request).catch(rethrowRejected);
    if (status !== 202) return body as ReplyOf<Types, Message>;
    const view = await this.#follow(body as Receipt, request);
    if (view.reply === undefined && view.outcome) throw outcomeError(this.#address, view.outcome);
    return view.reply as ReplyOf<Types, Message>;
  }

  /** Runs a query: a getter of a class, or a function of the `query` option. */
  async query<Name extends keyof Types["queries"] & string>(
    name: Name,
    ...args: Arguments<Types["queries"][Name]>
  ): Promise<Returned<Types["queries"][Name]>> {
    const instance = this.#instanceRoute("query").replace(/^(\/workers\/[^/]+)\/instances/, "$1");
    const query = { args: encode(withoutOmitted(args), `an argument of the query \`${name}\``) };
    const route = `${instance}/query/${segment(name, "the query")}`;
    const view = await this.#read<Wire["QueryResultView"]>(route, query, {});
    return (view.value ?? null) as Returned<Types["queries"][Name]>;
  }

  /** Returns the status, state and open calls of the instance. */
  async describe(options: ReadOptions = {}): Promise<InstanceDetails> {
    return this.#read(this.#instanceRoute("describe"), {}, options);
  }

  /** Cancels the run, which then undoes its sagas. Resolves when the request is durable. */
  async cancel(options: WriteOptions = {}): Promise<void> {
    await this.#stop(this.#instanceRoute("cancel"), true, options);
  }

  /** Ends the run without any cleanup. */
  async kill(options: WriteOptions = {}): Promise<void> {
    await this.#stop(this.#instanceRoute("kill"), undefined, options);
  }

  get #address(): string {
    return this.key === undefined ? this.name : `${this.name}/${this.key}`;
  }

  #instanceRoute(method: string): string {
    if (this.key !== undefined) return this.#route;
    throw new TroupeError("E-bad-address", `\`${method}\` needs an instance; use worker("${this.name}", key)`);
  }

  async #read<Body>(route: string, query: Request["query"], options: ReadOptions): Promise<Body> {
    const signal = options.signal ?? this.#defaults.signal;
    return (await this.#transport.json<Body>({ method: "GET", route, query, signal })).body;
  }

  #stop(route: string, undo: true | undefined, options: WriteOptions): Promise<unknown> {
    const write = keyed({ ...this.#defaults, ...options });
    return this.#transport.json({ method: "DELETE", route, query: { undo }, ...write });
  }

  #message(message: unknown, wait: "commit" | "turn" | "reply", given: CallOptions): Request {
    const options = { ...this.#defaults, ...given };
    return {
      method: "POST",
      route: `${this.#route}/messages`,
      query: { wait, start: options.existing ? "never" : undefined },
      body: encode(message, `the message to ${this.#address}`),
      waitMs: wait === "commit" ? 0 : WAIT_MS,
      ...keyed(options),
    };
  }

  /** Continues to wait for a message that the node accepted, after the wait of its request has expired. */
  async #follow(receipt: Receipt, request: Request): Promise<Wire["MessageView"]> {
    const route = `/messages/${receipt.message}`;
    const wait = request.query?.wait;
    const poll: Request = { method: "GET", route, query: { wait }, waitMs: WAIT_MS, signal: request.signal };
    try {
      for (;;) {
        const { body } = await this.#transport.json<Wire["MessageView"]>(poll);
        if (body.status === "unknown") throw new Error(`the message ${receipt.message} is no longer retained`);
        if (body.reply !== undefined || isSettled(body.outcome, wait)) return body;
      }
    } catch (error) {
      throw new OutcomeUnknown(`the message to ${this.#address}`, request.idempotencyKey, error);
    }
  }
}

function rethrowRejected(error: unknown): never {
  if (!(error instanceof TroupeError) || error.code !== "E-ended" || error.status !== 409) throw error;
  throw new NotDelivered(error.code, error.message, { outcome: "rejected", hint: error.hint, status: error.status });
}

/** A reply can still come after the message has been kept or processed. */
function isSettled(outcome: Wire["Outcome"] | null | undefined, wait: unknown): boolean {
  return outcome ? wait === "turn" || !["waiting", "kept", "suspended"].includes(outcome.status) : false;
}

/** Removes trailing `undefined` arguments, which would arrive as `null` and so defeat default values. */
function withoutOmitted(args: readonly unknown[]): unknown[] {
  return args.slice(0, args.findLastIndex(value => value !== undefined) + 1);
}
