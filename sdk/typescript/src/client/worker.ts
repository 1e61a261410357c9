// The handle of a worker or of one of its instances.

import { types } from "node:util";
import { withoutOmitted } from "../browser/json.js";
import { segment } from "../cluster.js";
import { NotDelivered, OutcomeUnknown, TroupeError, outcomeError } from "../errors.js";
import { encode } from "../json.js";
import type {
  Arguments, ConfigOf, JsonArguments, MessageOf, QueryName, ReplyOf, Returned, Sent, Watched, WorkerTypes,
} from "../types.js";
import type { Wire } from "../wire.js";
import { MessageHandle, WAIT_MS, replyOf, settled } from "./message.js";
import { Run, instanceRoute } from "./run.js";
import { keyed, type ReadOptions, type Request, type Transport, type WriteOptions } from "./transport.js";
import { LiveValue, type Watch } from "./watch.js";

const EXPECT_REPLY = { "troupe-expect-reply": "true" };

export interface StartOptions<Message = any> extends WriteOptions {
  /** Starts a new run even if the key has one that has ended. Without `deliver`, fails with `E-running` before that. */
  again?: boolean | undefined;
  /** The run's first message. */
  message?: Message;
  /** Also delivers `message` if the instance is already running. Throws `NotDelivered` if its run has ended. */
  deliver?: boolean | undefined;
}

export interface CallOptions extends WriteOptions {
  /** Throws `NotDelivered` with the code `E-ended` instead of starting a run. */
  existing?: boolean | undefined;
  /** Delivers the message after this delay. Until then, it can be cancelled. */
  delayMs?: number | undefined;
  /** Delivers the message at this time. Until then, it can be cancelled. */
  at?: Date | undefined;
}

export interface SendOptions extends CallOptions {
  /** `commit`, the default, waits until the message is durable, and `turn` until the worker has processed it. */
  wait?: "commit" | "turn" | undefined;
}

export interface EraseOptions extends ReadOptions {
  /** Kills the instance if it is running, instead of failing with `E-running`. */
  force?: boolean | undefined;
  /** Also erases its descendants, and the history of the instances that they have called, sent to or answered. */
  copies?: boolean | undefined;
  /** Erases only the history, and keeps the instance with its state. */
  historyOnly?: boolean | undefined;
  /** Only lists the children and recipients. */
  dryRun?: boolean | undefined;
}

/** What became of the request that has suspended a run. */
export type Decision =
  /** It was not performed, so send it again. */
  | { resend: true; answer?: never; fail?: never }
  /** It was performed, and this is the reply of the service or the JSON body of the response. */
  | { answer: unknown; resend?: never; fail?: never }
  /** It was not performed, and counts as refused for this reason. */
  | { fail: string; resend?: never; answer?: never };

export type Receipt = Wire["Accepted"];
export type Erasure = Wire["Erasure"];
export type InstanceDetails = Wire["InstanceView"];
export type RunOf<Types extends WorkerTypes> = Run<Sent<Types["result"]>, Sent<Types["output"]>>;

/** Functions that call the handlers of a worker. */
export type HandlerCalls<Handlers> = unknown extends Handlers
  ? any
  : { readonly [Name in keyof Handlers]: HandlerCall<Arguments<Handlers[Name]>, Returned<Handlers[Name]>> };

export interface HandlerCall<Args extends unknown[], Reply> {
  (...args: Args): Promise<Reply>;
  /** Resolves when the message is durable. The handle can wait for the reply later. */
  submit(...args: Args): Promise<MessageHandle<Reply>>;
}

export type StartArguments<Config, Options> = undefined extends Config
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

  /** Returns a handle whose requests have these options. This is how `handlers`, `query` and `watch` get options. */
  with(options: CallOptions): WorkerHandle<Types> {
    return new WorkerHandle(this.#transport, this.name, this.key, { ...this.#defaults, ...options });
  }

  /** Calls handlers by name: `handlers.add(3)` sends `{ type: "add", args: [3] }` and returns the reply. */
  get handlers(): HandlerCalls<Types["handlers"]> {
    const get = (_: object, type: string | symbol) => {
      // `await` and `JSON.stringify` look for these methods, and must not send a message.
      if (typeof type === "symbol" || type === "then" || type === "toJSON") return undefined;
      const submit = (...args: unknown[]) => this.submit({ type, args: withoutOmitted(args) });
      return Object.assign((...args: unknown[]) => this.call({ type, args: withoutOmitted(args) }), { submit });
    };
    return new Proxy({}, { get }) as HandlerCalls<Types["handlers"]>;
  }

  /** Delivers a message to the instance's run, and first starts one if there is none. */
  start<const Message extends MessageOf<Types>>(
    config: ConfigOf<Types>,
    options: StartOptions<Message> & { message: Message; deliver: true },
  ): Promise<{ readonly message: MessageHandle<ReplyOf<Types, Message>> } & RunOf<Types>>;
  /** Starts a run. If the key already has a run, running or ended, returns that one with `created: false`. */
  start(...args: StartArguments<ConfigOf<Types>, StartOptions<MessageOf<Types>>>): Promise<RunOf<Types>>;
  async start(config?: unknown, options: StartOptions = {}): Promise<RunOf<Types>> {
    const { message, deliver, again } = options;
    if (deliver && message === undefined) throw new TroupeError("E-bad-request", "`deliver` needs a `message`");
    const fields = Object.entries({ key: this.key, config, message }).filter(([, value]) => value !== undefined);
    const json = fields.map(([name, value]) => `"${name}":${encode(value, `the ${name} of ${this.#address}`)}`);
    const { body } = await this.#transport.json<Receipt>({
      method: "POST",
      route: `/workers/${segment(this.name, "the worker's name")}/instances`,
      instanceKey: this.key,
      query: { if_exists: again ? undefined : "attach", deliver: deliver || undefined },
      headers: deliver ? EXPECT_REPLY : {},
      body: `{${json.join()}}`,
      ...this.#undelayed("start", options),
    }).catch(rethrowRejected);
    const handle = deliver && body.first ? new MessageHandle(this.#transport, body.first) : undefined;
    return new Run(this.#transport, body.instance ?? this.#address, body.run ?? undefined, body.created ?? true, handle);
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
    const { outcome } = options.wait === "turn" && !body.outcome ? await this.#follow(body, "turn", request) : body;
    if (outcome && ["dropped", "dead-letter", "withdrawn", "failed", "undone"].includes(outcome.status)) {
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
    return replyOf(await this.#follow(body as Receipt, "reply", request), this.#address) as ReplyOf<Types, Message>;
  }

  /** Sends a message, and resolves when it is durable. The handle can wait for the reply later. */
  async submit<const Message extends MessageOf<Types>>(
    message: Message,
    options: CallOptions = {},
  ): Promise<MessageHandle<ReplyOf<Types, Message>>> {
    const request = { ...this.#message(message, "commit", options), headers: EXPECT_REPLY };
    const { body } = await this.#transport.json<Receipt>(request).catch(rethrowRejected);
    return new MessageHandle(this.#transport, body.message);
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

  /** Iterates over the value of a query and its changes. It is `undefined` while there is no run. */
  watch<Name extends QueryName<Types>>(
    name: Name,
    ...args: JsonArguments<Arguments<Types["queries"][Name]>>
  ): Watch<Watched<Types["queries"][Name]> | undefined> {
    const route = `${this.#instanceRoute("watch")}/watch/${segment(name, "the query")}`;
    return new LiveValue(this.#transport, route, name, args).watch({ signal: this.#defaults.signal });
  }

  /** Returns the status, state and open calls of the instance. */
  async describe(options: ReadOptions = {}): Promise<InstanceDetails> {
    return this.#read(this.#instanceRoute("describe"), {}, options);
  }

  /**
   * Resumes a paused or suspended run, and returns its details, whose status can be `suspended` again. A request with
   * a decision is never repeated, because it could then apply to a later suspension.
   */
  async resume(decision?: Decision, options: ReadOptions = {}): Promise<InstanceDetails> {
    const route = `${this.#instanceRoute("resume")}/resume`;
    const body = decision === undefined ? {} : { body: encodeDecision(decision), once: true };
    const { signal } = this.#undelayed("resume", options);
    return (await this.#transport.json<InstanceDetails>({ method: "POST", route, signal, ...body })).body;
  }

  /** Cancels the run, which then undoes its sagas. Resolves when the request is durable. */
  async cancel(options: WriteOptions = {}): Promise<void> {
    await this.#stop(this.#instanceRoute("cancel"), true, options);
  }

  /** Ends the run without any cleanup. */
  async kill(options: WriteOptions = {}): Promise<void> {
    await this.#stop(this.#instanceRoute("kill"), undefined, options);
  }

  /** Permanently removes the instance and its data. It is never repeated, because that could erase a later one. */
  async erase(options: EraseOptions = {}): Promise<Erasure> {
    const route = `${this.#instanceRoute("erase")}/erase`;
    const { force, copies, historyOnly, dryRun } = options;
    const query = { force, copies, history_only: historyOnly, dry_run: dryRun };
    const { signal } = this.#undelayed("erase", options);
    return (await this.#transport.json<Erasure>({ method: "POST", route, query, signal, once: true })).body;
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
    const write = this.#undelayed(undo ? "cancel" : "kill", options);
    return this.#transport.json({ method: "DELETE", route, query: { undo }, ...write });
  }

  /** Returns the options of a write that cannot be delayed, and must not happen at once instead. */
  #undelayed(method: string, given: WriteOptions): WriteOptions {
    const options = { ...this.#defaults, ...given };
    if (!delayQuery(options)) return keyed(options);
    throw new TroupeError("E-bad-request", `\`${method}\` cannot be delayed; \`delayMs\` and \`at\` apply to messages`);
  }

  #message(message: unknown, wait: "commit" | "turn" | "reply", given: CallOptions): Request {
    const options = { ...this.#defaults, ...given };
    const delay = delayQuery(options);
    const query = { wait: "commit", start: options.existing ? "never" : undefined, ...delay };
    const commit = { query, headers: wait === "reply" ? EXPECT_REPLY : {} };
    const body = encode(message, `the message to ${this.#address}`);
    const route = `${this.#route}/messages`;
    const request = { method: "POST", route, instanceKey: this.key, body, ...keyed(options) } as const;
    if (wait === "commit" || delay) return { ...request, ...commit };
    return { ...request, query: { ...query, wait }, waitMs: WAIT_MS, shorten: "header", probe: commit };
  }

  /** Continues to wait for a message that the node accepted, after the wait of its request has ended. */
  async #follow(receipt: Receipt, wait: "turn" | "reply", request: Request): Promise<Wire["MessageView"]> {
    try {
      return await settled(this.#transport, receipt.message, wait, request.signal);
    } catch (error) {
      throw new OutcomeUnknown(`the message to ${this.#address}`, request.idempotencyKey, error);
    }
  }
}

function delayQuery({ delayMs, at }: CallOptions): Request["query"] {
  if (delayMs === undefined && at === undefined) return undefined;
  if (at === undefined && typeof delayMs === "number" && delayMs >= 0 && Number.isSafeInteger(Math.ceil(delayMs))) {
    return { delay_ms: Math.ceil(delayMs) };
  }
  if (delayMs === undefined && types.isDate(at) && at.getTime() >= 0) return { at_ms: at.getTime() };
  throw new TroupeError("E-bad-request", "pass either `delayMs`, a finite number of at least 0, or `at`, a valid Date");
}

function encodeDecision(decision: Decision): string {
  const [name, ...others] = Object.keys(decision ?? {});
  if (others.length === 0) {
    if (name === "resend" && decision.resend === true) return '{"action":"resend"}';
    if (name === "answer") return `{"action":"answer","value":${encode(decision.answer, "the answer")}}`;
    if (name === "fail" && typeof decision.fail === "string") return encode({ action: "fail", message: decision.fail }, "the reason");
  }
  throw new TroupeError("E-bad-request", "a decision is one of { resend: true }, { answer: value } and { fail: reason }");
}

function rethrowRejected(error: unknown): never {
  if (!(error instanceof TroupeError) || error.code !== "E-ended" || error.status !== 409) throw error;
  throw new NotDelivered(error.code, error.message, { outcome: "rejected", hint: error.hint, status: error.status });
}
