// Generates classes and object literals.

import { binding, commaList, line, optional, text } from "../syntax.mjs";
import { body } from "./blocks.mjs";
import { choose, distinctNames, divide, enter, permit, readable } from "./context.mjs";
import { callArguments, computedKey, expression, literal, value } from "./expressions.mjs";
import { enterFunction, functionBody, isFunctionName, method, parameters } from "./functions.mjs";
import { NAMES, typeOf } from "./scope.mjs";

/** @import { Context, Rule, Text } from "./context.mjs" */

const IS_CLASS = "it => it?.prototype?.constructor === it";
const INITIALIZER = { hasThis: true, hasSuper: true };
const METHOD = { ...INITIALIZER, hasArguments: true };

/** @type {(context: Context, name: string) => Text} */
const key = (context, name) => (!name.startsWith("#") && context.random.chance(0.25) ? computedKey(context, name) : name);

/** @type {(context: Context, name: string) => Text} Any property access can call it, so it checks the fuel itself. */
function accessor(context, name) {
  const inner = enterFunction(context, METHOD);
  const parameter = context.random.chance(0.35) ? context.random.pick(NAMES.value) : "";
  if (parameter) inner.scope.declare(parameter, { isReady: true });
  const braces = functionBody(inner, "function", "if (!fuel()) return 0;\n");
  return text`${parameter ? "set" : "get"} ${key(context, name)}(${binding(parameter)}) ${braces}`;
}

/** @type {(context: Context, name: string) => Text} */
function field(context, name) {
  const head = key(context, name);
  if (context.random.chance(0.1)) return text`${head};`;
  return text`${head} = ${expression(enterFunction(context, INITIALIZER), typeOf(name))};`;
}

/** @type {Rule[]} */
const MEMBERS = [
  [3, field],
  [6, (context, name) => isFunctionName(name) && method(context, typeOf(name), key(context, name))],
  // V8 rejects `this.#a++` without a setter before it has called the getter; the standard does so afterwards.
  [1, (context, name) => typeOf(name) === "value" && !name.startsWith("#") && accessor(context, name)],
];

/** @type {(context: Context, isDerived: boolean) => Text} */
function constructor(context, isDerived) {
  const { random } = context;
  const outer = enterFunction(context, METHOD);
  const list = parameters(isDerived && random.chance(0.8) ? permit(outer, { hasThis: false, hasSuper: false }) : outer);
  const inner = enter(permit(outer, { canReturn: !isDerived }), "body");
  const statements = body(inner);
  if (isDerived) {
    const call = text`super${callArguments(permit(divide(inner, 3), { hasThis: false, hasSuper: false }))}`;
    const index = random.chance(0.8) ? 0 : random.integer(0, statements.length);
    statements.splice(index, 0, line(random.chance(0.8) ? text`${call};` : text`(() => ${call})();`));
  }
  return text`constructor${list} {\n${statements}}`;
}

/** @type {(context: Context, name: string) => Text} Inside the class, its name is a constant of its own. */
export function namedClass(context, name) {
  const { random } = context;
  const inner = enter(context);
  if (name) inner.scope.declare(name, { isConstant: true });
  const parent = random.chance(0.5) && (readable(inner, "class") ?? (context.size > 2 && literal(divide(inner, 3), "class")));
  const sideEffect = parent && random.chance(0.3) ? [value(divide(inner, 2)), ", "] : "";
  // V8 rejects an invalid parent only after it has evaluated the computed keys; the standard does so before.
  const heritage = parent ? optional(text`extends (${sideEffect}[${parent}].find(${IS_CLASS}) ?? Object) `) : "";
  const privateNames = random.chance(0.4) ? distinctNames(context, 1, 2).map(name => `#${name}`) : [];
  const names = [...privateNames, ...(context.size < 0.5 ? [] : distinctNames(context, 1, 3))];
  const each = { ...divide(inner, names.length + 1), privateNames: [...context.privateNames, ...privateNames] };
  const members = names.map(name => [random.chance(0.3) ? "static " : "", choose(each, MEMBERS, name)]);
  if (random.chance(0.4)) members.push(constructor(each, Boolean(parent)));
  if (random.chance(0.25)) members.push(text`static {\n${body(enter(enterFunction(each, INITIALIZER), "body"))}}`);
  return text`class ${name && [binding(name), " "]}${heritage}{\n${random.shuffle(members).map(member => optional(member, "\n"))}}`;
}

/** @param {Context} context */
export function classExpression(context) {
  if (context.size < 0.2) return "class {}";
  return namedClass(context, context.random.chance(0.5) ? context.random.pick(NAMES.class) : "");
}

/** @type {Rule[]} */
const PROPERTIES = [
  [5, (context, name) => text`${key(context, name)}: ${expression(context, typeOf(name))}`],
  [2, context => readable(context, context.random.pick(["value", "function"]))],
  [5, (context, name) => isFunctionName(name) && method(context, typeOf(name), key(context, name))],
  [2, (context, name) => context.settings.isStandard && typeOf(name) === "value" && accessor(context, name)],
  [1, context => text`...${readable(context, "object") ?? "null"}`],
];

/** @param {Context} context */
export function objectLiteral(context) {
  const names = context.size < 0.2 ? [] : distinctNames(context, 1, 4);
  const each = divide(context, names.length + 0.5);
  return text`{ ${commaList(names.map(name => choose(each, PROPERTIES, name)))}}`;
}
