// Defines services: handlers by name, and the validation of their input.

import { FinalError, TroupeError } from "../errors.js";
import type { Deferred, Sent } from "../types.js";
import { argumentsOf, POSITION, binder, takesContext, type ContextPosition } from "./arguments.js";
import { running, type Context } from "./context.js";

export interface ServiceOptions<Name extends PropertyKey = string> {
  /**
   * For handlers that are bound, wrapped or minified: the index of the parameter that receives the context, or `false`
   * if there is none. `false` instead of an object applies to all handlers. By default, the source of each one decides.
   */
  context?: false | { [Handler in Name]?: ContextPosition };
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
type CallerArguments<Parameters extends unknown[]> = Required<Parameters> extends [unknown, ...unknown[], infer Last]
  ? [0 extends 1 & Last ? unknown : Last] extends [Context]
    ? Parameters extends [...infer Before, unknown]
      ? Omittable<Before>
      : Parameters extends [...infer Before, unknown?] ? Before : never
    : Parameters
  : Parameters;

/** Makes the last arguments optional if they can be `undefined`. */
type Omittable<Args extends unknown[]> = Args extends [...infer Before, infer Last]
  ? undefined extends Last ? [...Omittable<Before>, Last?] : Args
  : Args;

type Methods<Handlers> = {
  [Name in keyof Handlers]: Handlers[Name] extends (...args: infer Parameters) => infer Value
    ? (...args: CallerArguments<Parameters>) => Reply<Value>
    : never;
};

/** Names that the service, `await` or `JSON.stringify` already use. */
type Reserved = keyof Service | keyof typeof Object.prototype | "then" | "toJSON";

/** The methods that a worker calls on a service that it imports. Outside a worker, they throw. */
export type ServiceStub<Calls> = {
  readonly [Name in keyof Calls as Exclude<Name, Reserved>]: Calls[Name] extends (...args: infer Args) => infer Value
    ? (...args: Args) => Promise<Value>
    : never;
};

/** Defines a service whose only handler receives every message. */
export function service<Message, Value>(
  name: string,
  handler: (message: Message, ctx: Context) => Value,
): Service<{ message: Message; reply: Reply<Value> }>;
/** Defines a service whose handlers have no parameter for the context. */
export function service<Handlers extends Record<string, Function>>(
  name: string,
  handlers: Handlers,
  options: { context: false },
): Service<{ handlers: Methods<Handlers> }> & ServiceStub<Methods<Handlers>>;
/**
 * Defines a service with handlers. A message's `type` selects the handler, which receives the items of `args`, or the
 * message itself if it has no `args`. It gets the context from `context()`, or from a last parameter named `ctx`.
 */
export function service<Handlers extends Record<string, Handler>>(
  name: string,
  handlers: Handlers,
  options?: ServiceOptions<keyof NoInfer<Handlers>>,
): Service<{ handlers: Methods<Handlers> }> & ServiceStub<Methods<Handlers>>;
export function service(
  name: string,
  handlers: Service["handle"] | Record<string, Handler>,
  { context = {} }: ServiceOptions = {},
): Service {
  if (typeof name !== "string" || !/^[^/]+$/.test(name)) {
    throw new TroupeError("E-bad-address", `invalid service name ${JSON.stringify(name)}; expected one like "Payment"`);
  }
  if (typeof handlers === "function") {
    const handler = withInput(handlers);
    return { name, handle: (message, ctx) => running.run(ctx, handler, message, ctx) };
  }
  const positions = new Map(Object.entries(context));
  const byType = new Map(Object.entries(handlers ?? {}).flatMap(([type, run]) => {
    if (typeof run !== "function") return [];
    return [[type, { run, bind: binder(name, type, run, context === false ? false : positions.get(type)) }] as const];
  }));
  const stray = [...positions.keys()].find(type => !byType.has(type));
  if (stray) throw new TroupeError("E-setting", `\`context\` lists \`${stray}\`, which is no handler of \`${name}\``);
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
    const args = handler.bind(argumentsOf(message), ctx);
    return running.run(ctx, Reflect.apply, handler.run, handlers, args);
  };
  return withStubs({ name, handle }, byType.keys());
}

/** Adds the methods of `ServiceStub`. The compiler replaces them in a worker, so any call of these is a mistake. */
function withStubs(defined: Service, types: Iterable<string>): Service {
  for (const type of types) {
    if (type in defined || type === "then" || type === "toJSON") continue;
    const value = (): never => {
      const fix = "to run its code in this process, move that into a function and call the function";
      throw new TroupeError("E-setting", `only a worker can call \`${defined.name}.${type}\`; ${fix}`);
    };
    Object.defineProperty(defined, type, { value, writable: true, configurable: true });
  }
  return defined;
}

/** Returns a function that passes the context to the handler only if that takes it. */
function withInput<Input, Value>(handler: (input: Input, ctx: Context) => Value): typeof handler {
  return takesContext(handler) ? handler : input => (handler as (input: Input) => Value)(input);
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
  const run = withInput(handler);
  const validated = async (input: Input, ctx: Context, ...surplus: unknown[]): Promise<Awaited<Value>> => {
    if (surplus.length > 0) throw new FinalError(`invalid input: expected 1 argument, got ${surplus.length + 1}`);
    const result = await schema["~standard"].validate(input);
    // A wrapper around this function gets no context to pass on.
    if (!result.issues) return await run(result.value, ctx ?? running.getStore());
    const issues = result.issues.map(({ message, path = [] }) => ({
      path: path.map(part => String(typeof part === "object" ? part.key : part)).join("."),
      message,
    }));
    const summary = issues.map(({ path, message }) => (path ? `${path}: ${message}` : message)).join("; ");
    throw new FinalError(`invalid input: ${summary}`, { body: { issues } });
  };
  return Object.assign(validated, { [POSITION]: 1 });
}
