// Defines services: handlers by name, their context, and the validation of their input.

import { FinalError, TroupeError } from "../errors.js";
import type { Deferred, Sent } from "../types.js";

/** The last argument of a handler. */
export interface Context {
  /** The idempotency key of the step. A retry has the same key; store it together with the handler's effect. */
  readonly key: string;
  /** The attempt, from 1. */
  readonly attempt: number;
  /** When the caller stops waiting. */
  readonly deadline: Date;
  /** Aborts when the caller no longer waits, or when the grace period of a shutdown has passed. */
  readonly signal: AbortSignal;
  /** Reports the latest state to the call's `progress` callback. A report can replace one that is not yet delivered. */
  progress(value: unknown): void;
  /** Streams a chunk to the call's `progress` callback, in order and without loss. Waits while the buffer is full. */
  emit(chunk: unknown): Promise<void>;
  /**
   * Leaves the call open when the handler returns, and returns the address for `client.answer`. The request is retried
   * if no answer has come after `forMs`, which defaults to the time until the deadline.
   */
  defer<Reply = any>(options?: { forMs?: number }): Deferred<Reply>;
}

/** A service. `Types` describes it to `Troupe.AddressOf`. */
export interface Service<Types = unknown> {
  readonly name: string;
  /** Runs the handler for a message. */
  readonly handle: (message: any, ctx: Context) => unknown;
  /** Exists only at compile time. */
  readonly "~service"?: Types;
}

// The first member gives `ctx` its type. The second admits handlers with several arguments.
type Handler = ((input: any, ctx: Context) => unknown) | Function;

type Reply<Value> = Sent<Undeferred<Awaited<Value>>>;
type Undeferred<Value> = 0 extends 1 & Value ? any : Value extends Deferred<infer Later> ? Later : Value;

/** The arguments that a caller passes: the parameters of the handler without `ctx`. */
type CallerArguments<Parameters extends unknown[]> = Parameters extends [infer First, ...infer Rest, infer Last]
  ? [0 extends 1 & Last ? unknown : Last] extends [Context]
    ? [Rest, undefined] extends [[], First] ? [input?: First] : [input: First, ...rest: Rest]
    : Parameters
  : Parameters;

type Methods<Handlers> = {
  [Name in keyof Handlers]: Handlers[Name] extends (...args: infer Parameters) => infer Value
    ? (...args: CallerArguments<Parameters>) => Reply<Value>
    : never;
};

/** Defines a service whose only handler receives every message. */
export function service<Message, Value>(
  name: string,
  handler: (message: Message, ctx: Context) => Value,
): Service<{ message: Message; reply: Reply<Value> }>;
/**
 * Defines a service with handlers. A message's `type` selects the handler, which receives the items of `args`, or the
 * message itself if it has no `args`, and then the context.
 */
export function service<Handlers extends Record<string, Handler>>(
  name: string,
  handlers: Handlers,
): Service<{ handlers: Methods<Handlers> }>;
export function service(name: string, handlers: Service["handle"] | Record<string, Handler>): Service {
  if (typeof name !== "string" || !/^[^/]+$/.test(name)) {
    throw new TroupeError("E-bad-address", `invalid service name ${JSON.stringify(name)}; expected one like "Payment"`);
  }
  if (typeof handlers === "function") return { name, handle: handlers };
  const byType = new Map(Object.entries(handlers ?? {}).filter(([, handler]) => typeof handler === "function"));
  if (byType.size === 0) {
    throw new TroupeError("E-setting", `\`${name}\` has no handlers; pass a function, or a plain object of functions`);
  }
  const handle: Service["handle"] = (message, ctx) => {
    const type = message?.type;
    const handler = byType.get(type);
    if (!handler) {
      const problem = typeof type === "string" ? `has no handler \`${type}\`` : "got a message without `type`";
      const known = [...byType.keys()].map(key => `\`${key}\``).join(", ");
      throw new FinalError(`\`${name}\` ${problem}; its handlers are ${known}`, { status: 404 });
    }
    const args: unknown[] = Array.isArray(message.args) ? [...message.args] : [message];
    // The context keeps its position if the caller omits optional arguments.
    args[Math.max(args.length, handler.length - 1, 1)] = ctx;
    return Reflect.apply(handler, handlers, args);
  };
  return { name, handle };
}

/** The part of the Standard Schema interface that `validate` uses. Zod, Valibot and ArkType implement it. */
export interface Schema<Input, Output> {
  readonly "~standard": {
    readonly validate: (value: unknown) => Validated<Output> | Promise<Validated<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Validated<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly Issue[] };

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** Returns a handler that parses its input with a schema. Invalid input is a final error with the status 400. */
export function validate<Input, Output, Value>(
  schema: Schema<Input, Output>,
  handler: (input: Output, ctx: Context) => Value,
): (input: Input, ctx: Context) => Promise<Awaited<Value>> {
  return async (input, ctx, ...surplus: unknown[]): Promise<Awaited<Value>> => {
    if (surplus.length > 0) throw new FinalError(`invalid input: expected 1 argument, got ${surplus.length + 1}`);
    const result = await schema["~standard"].validate(input);
    if (!result.issues) return await handler(result.value, ctx);
    const issues = result.issues.map(({ message, path = [] }) => ({
      path: path.map(part => String(typeof part === "object" ? part.key : part)).join("."),
      message,
    }));
    const summary = issues.map(({ path, message }) => (path ? `${path}: ${message}` : message)).join("; ");
    throw new FinalError(`invalid input: ${summary}`, { body: { issues } });
  };
}
