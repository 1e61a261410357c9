// Calls a handler with the arguments of a message, and with the context only if it has a parameter for that.

import { FinalError, TroupeError } from "../errors.js";
import type { Context } from "./context.js";
import { signatureOf, type Signature } from "./signature.js";

/** The index of the parameter that receives the context, or `false` for none. */
export type ContextPosition = number | false;

/** The property in which a handler from `validate` declares its `ContextPosition`. */
export const POSITION: unique symbol = Symbol.for("@troupe/sdk/position");

type Handler = Function & { [POSITION]?: ContextPosition; getMockImplementation?(): Function | undefined };

/** Returns the arguments of a handler for those of a message. */
export type Binder = (args: readonly unknown[], ctx: Context) => unknown[];

/** Returns the arguments of a message. JSON has `null` at the positions where the worker has passed `undefined`. */
export function argumentsOf(message: { args?: unknown; omitted?: unknown }): unknown[] {
  const { args, omitted } = message;
  if (!Array.isArray(args)) return [message];
  return Array.isArray(omitted) ? args.map((value, index) => (omitted.includes(index) ? undefined : value)) : args;
}

/** Prepares the calls of the handler `name` of a service. */
export function binder(service: string, name: string, handler: Handler, position = handler[POSITION]): Binder {
  if (typeof handler.getMockImplementation === "function") {
    // A test can replace the implementation of a mock at any time.
    return (args, ctx) => binder(service, name, handler.getMockImplementation?.() ?? (() => {}), position)(args, ctx);
  }
  const subject = `\`${service}.${name}\``;
  const signature = signatureOf(handler);
  const advice = `define the service with { context: { ${name}: INDEX } } if the parameter at that index is the context, `
    + `and otherwise with { context: { ${name}: false } }; \`context()\` works in both cases`;
  if (position === false) {
    signature.role = "data";
  } else if (position !== undefined) {
    if (!Number.isInteger(position) || position < 0 || position > 255) {
      throw new TroupeError("E-setting", `the \`context\` of ${subject} must be the index of a parameter, or false`);
    }
    Object.assign(signature, { role: "context", index: position });
  } else if (signature.isOpaque) {
    const warning = `${subject} is bound or wrapped, so it does not get the context as an argument; ${advice}`;
    process.emitWarning(warning, "TroupeWarning");
  }
  return (given, ctx) => {
    const args = [...given];
    if (signature.role === "unknown" && args.length <= signature.index) {
      // Not a final error: the request is retried, and succeeds once the service has been corrected.
      throw new TroupeError("E-setting", `cannot tell whether ${subject} expects the context or an argument; ${advice}`);
    }
    if (signature.role === "unlikely" && args.length <= signature.index) {
      signature.role = "data";
      process.emitWarning(`${subject} gets no context for the argument that its caller omits; ${advice}`, "TroupeWarning");
    }
    if (!wantsContext(signature, args)) return args;
    const { index } = signature;
    if (args.length > index && args.slice(index).some(value => value !== null && value !== undefined)) {
      throw new FinalError(`invalid input: expected ${index} argument${index === 1 ? "" : "s"}, got ${args.length}`);
    }
    args.length = index;
    args.push(ctx);
    return args;
  };
}

/** A parameter that is only likely the context is data if the caller passes something that fits it. */
function wantsContext({ role, index, readsMembers }: Signature, args: readonly unknown[]): boolean {
  if (role !== "likely") return role === "context";
  return args.length <= index || (readsMembers === true && (typeof args[index] !== "object" || args[index] === null));
}

/** Tests whether a handler of a single input takes the context. No caller can fill its second parameter. */
export function takesContext(handler: Handler): boolean {
  const { role, index, defaults, isOpaque } = signatureOf(handler);
  if (handler[POSITION] === 1 || (index === 1 && role !== "data")) return true;
  return isOpaque && !defaults.includes(1);
}
