// Generates functions with their parameters.

import { binding, line, optional, text } from "../syntax.mjs";
import { body } from "./blocks.mjs";
import { distinctNames, divide, enter, permit } from "./context.mjs";
import { expression } from "./expressions.mjs";
import { bindingPattern, patternShape, source } from "./patterns.mjs";
import { NAMES, typeOf } from "./scope.mjs";

/** @import { Context, Permissions, Text, Type } from "./context.mjs" */

/** @type {Record<string, { prefix: string, star: string, canAwait?: boolean, canYield?: boolean }>} */
const KINDS = {
  function: { prefix: "", star: "" },
  async: { prefix: "async ", star: "", canAwait: true },
  generator: { prefix: "", star: "*", canYield: true },
  asyncGenerator: { prefix: "async ", star: "*", canAwait: true, canYield: true },
};

/** @type {(name: string) => boolean} */
export const isFunctionName = name => typeOf(name) in KINDS;

/** @type {(context: Context, permissions: Partial<Permissions>) => Context} Enters code that runs as a call. */
export const enterFunction = (context, permissions) => ({
  ...enter(context, "parameters"),
  permissions: { jumps: [], ...permissions },
});

/** @param {Context} context Declares parameters in the scope, and generates their list. */
export function parameters(context) {
  const { random, scope } = context;
  const names = random.chance(0.35) ? [] : distinctNames(context, 1, 3);
  for (const name of names) scope.declare(name);
  const smaller = divide(context, names.length + 1);
  const list = [];
  while (names.length > 0) {
    // The arrays of a restricted program have no named properties.
    if (names.length === 1 && names[0] === "o" && context.settings.isStandard && random.chance(0.5)) {
      list.push(optional("...", bindingPattern(smaller, names.pop())));
      break;
    }
    const shape = random.chance(0.15) ? patternShape(context, names.splice(0, 2)) : names.shift();
    // Callers pass only values, so other parameters are useful only with a default.
    const hasDefault = typeof shape !== "string" || typeOf(shape) !== "value" || random.chance(0.5);
    const fallback = hasDefault ? optional(" = ", source(smaller, shape)) : "";
    list.push(optional(bindingPattern(smaller, shape), fallback, ", "));
  }
  return text`(${list})`;
}

/** @type {(context: Context, type: Type) => Context} */
const permitBody = (context, type) =>
  permit(context, { canReturn: true, canAwait: KINDS[type].canAwait, canYield: KINDS[type].canYield });

/** @type {(context: Context, type: Type, prologue?: string) => Text} The function's parameters are in scope. */
export function functionBody(context, type, prologue = "") {
  const inner = enter(permitBody(context, type), "body");
  const statements = body(inner);
  const result = () => expression(divide(inner, 4), "value");
  const yielded = KINDS[type].canYield ? line(text`yield ${result()};`) : "";
  return text`{\n${prologue}${statements}${yielded}${context.random.chance(0.85) ? line(text`return ${result()};`) : ""}}`;
}

/** @type {(context: Context, type: Type, name: string) => Text} The caller declares the name. */
export function namedFunction(context, type, name) {
  const { isStandard } = context.settings;
  // A plain call has no `this`, so reading its properties would mostly throw.
  const inner = enterFunction(context, { hasThis: isStandard && context.random.chance(0.1), hasArguments: isStandard });
  return text`${KINDS[type].prefix}function${KINDS[type].star} ${binding(name)}${parameters(inner)} ${functionBody(inner, type)}`;
}

/** @type {(context: Context, type: Type, key: Text) => Text} */
export function method(context, type, key) {
  const { isStandard } = context.settings;
  const inner = enterFunction(context, { hasThis: isStandard, hasSuper: isStandard, hasArguments: isStandard });
  return text`${KINDS[type].prefix}${KINDS[type].star}${key}${parameters(inner)} ${functionBody(inner, type)}`;
}

/** @type {(context: Context, type: Type) => Text} */
function arrow(context, type) {
  const { hasThis, hasSuper, hasArguments } = context.permissions;
  const inner = enterFunction(context, { hasThis, hasSuper, hasArguments });
  const head = text`${KINDS[type].prefix}${context.random.chance(0.4) ? "()" : parameters(inner)} => `;
  const isConcise = context.random.chance(context.size < 2 ? 0.8 : 0.3);
  return [head, isConcise ? expression(permitBody(inner, type), "value") : functionBody(inner, type)];
}

/** @type {(context: Context, type: Type) => Text} */
export function functionExpression(context, type) {
  const { random } = context;
  if (!KINDS[type].canYield && random.chance(0.55)) return arrow(context, type);
  if (random.chance(0.5)) return namedFunction(context, type, "");
  const name = random.pick(NAMES[type]);
  const inner = enter(context);
  inner.scope.declare(name, { isConstant: true, isReady: true });
  return namedFunction(inner, type, name);
}
