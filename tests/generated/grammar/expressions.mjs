// Generates expressions of a given type.
//
// Every call that could recurse is guarded by `fuel()` in the same node, so that shrinking cannot remove the guard.
// Every promise is awaited at once, so a program has one thread of control and its log cannot depend on timers.

import { commaList, node, text } from "../syntax.mjs";
import { classExpression, objectLiteral } from "./classes.mjs";
import { choose, divide, readable, writable } from "./context.mjs";
import { functionExpression } from "./functions.mjs";
import { destructuringAssignment } from "./patterns.mjs";
import { NAMES, typeOf } from "./scope.mjs";

/** @import { Context, Rule, Text, Type } from "./context.mjs" */

const BINARY = ["+", "+", "+", "-", "*", "%", "|", "<", "===", "&&", "||", "??"];
const LOGICAL_ASSIGNMENT = ["||=", "&&=", "??="];
const ASSIGNMENT = ["=", "=", "=", "+=", "+=", "-=", "*=", "^=", ...LOGICAL_ASSIGNMENT];

/** @type {(context: Context, type: Type) => Text} */
export function expression(context, type) {
  const rules = type !== "value" ? REFERENCES : context.size < 1 ? LEAVES : VALUES;
  return node(type, choose(context, rules, type));
}

/** @type {(context: Context) => Text} Generates an operand, which is smaller than its parent. */
export const value = context => expression(divide(context, 2.5), "value");

/** @type {(context: Context, type: Type) => Text} Generates a function, class or object without naming a variable. */
export function literal(context, type) {
  if (type === "value") return value(context);
  const smaller = divide(context, 1.3);
  if (type === "object") return objectLiteral(smaller);
  return type === "class" ? classExpression(smaller) : functionExpression(smaller, type);
}

/** @type {(context: Context, name: string) => Text} Generates a key that has a side effect. */
export const computedKey = (context, name) => text`[(${value(context)}, "${name}")]`;

/** @type {(context: Context) => Text} */
export function callArguments(context) {
  const { random } = context;
  const argument = () => (random.chance(0.1) ? text`...${iterable(divide(context, 2))}` : value(divide(context, 1.5)));
  return random.chance(0.4) ? "()" : text`(${commaList(random.list(1, 2, argument))})`;
}

/** @type {(context: Context, type?: Type) => Text} Generates an iterable of values. */
export function iterable(context, type = "generator") {
  const generator = context.random.chance(0.7) && readable(context, type);
  if (generator) return text`(fuel() ? ${generator}${callArguments(context)} : [])`;
  if (context.permissions.hasArguments && context.random.chance(0.1)) return "arguments";
  return text`[${commaList(context.random.list(1, 3, () => value(divide(context, 1.5))))}]`;
}

/** @type {(context: Context, type: Type) => Text | undefined} Generates a property of the given type. */
function member(context, type) {
  const { random, permissions, privateNames } = context;
  const name = random.pick(NAMES[type]);
  if (permissions.hasSuper && random.chance(0.2)) return `super.${name}`;
  const isOwn = permissions.hasThis && random.chance(0.6);
  const object = isOwn ? "this" : readable(context, random.pick(["object", "object", "class"]));
  if (!object) return undefined;
  if (privateNames.includes(`#${name}`) && random.chance(0.7)) return `${object}.#${name}`;
  return random.chance(0.25) ? [object, computedKey(context, name)] : `${object}.${name}`;
}

/** @type {(context: Context, type: Type) => Text | undefined} Generates the left side of an assignment. */
export const target = (context, type) => (context.random.chance(0.2) && member(context, type)) || writable(context, type);

/** @type {(context: Context, type: Type) => Text | undefined} */
export function assignment(context, type) {
  const left = target(context, type);
  const operator = context.random.pick(type === "value" ? ASSIGNMENT : ["=", "=", "=", "=", ...LOGICAL_ASSIGNMENT]);
  return left && text`(${left} ${operator} ${expression(divide(context, 1.5), type)})`;
}

/** @param {Context} context */
function update(context) {
  const operand = target(context, "value");
  const operator = context.random.pick(["++", "++", "--"]);
  return operand && (context.random.chance(0.5) ? text`(${operator}${operand})` : text`${operand}${operator}`);
}

/** @type {(context: Context, type?: Type) => Text | undefined} */
export function call(context, type = "function") {
  const { random, permissions } = context;
  if (type !== "function" && !permissions.canAwait) return undefined;
  const method = random.chance(0.25) && member(context, type);
  const callee = method || readable(context, type);
  // If all arguments are variables or literals, Troupe reads the method after them, which shows only if both throw.
  const list = method ? text`((0, ${value(divide(context, 1.5))}))` : callArguments(context);
  const prefix = type === "function" ? "" : "await ";
  return callee && text`(fuel() && ${prefix}${callee}${random.chance(0.15) ? "?." : ""}${list})`;
}

/** @param {Context} context */
function immediateCall(context) {
  const isAsync = context.permissions.canAwait && context.random.chance(0.3);
  const callee = node(isAsync ? "async" : "function", literal(context, isAsync ? "async" : "function"));
  return text`(fuel() && ${isAsync ? "await " : ""}(${callee})${callArguments(divide(context, 2))})`;
}

/** @param {Context} context */
function construction(context) {
  const name = readable(context, "class");
  return name && text`(fuel() ? new ${name}${callArguments(context)} : {})`;
}

/** @param {Context} context */
function chain(context) {
  const { random } = context;
  const object = construction(context) ?? readable(context, "object");
  if (!object) return undefined;
  const name = random.pick(NAMES.value);
  if (random.chance(0.5)) return text`${object}?.${random.chance(0.5) ? name : computedKey(context, name)}`;
  return text`(fuel() && ${object}?.${random.pick(NAMES.function)}?.${callArguments(context)})`;
}

/** @param {Context} context Generates one step of a generator, which then stays suspended. */
function firstStep(context) {
  const isAsync = context.permissions.canAwait && context.random.chance(0.5);
  const name = readable(context, isAsync ? "asyncGenerator" : "generator");
  return name && text`(fuel() && (${isAsync ? "await " : ""}${name}${callArguments(context)}.next()).value)`;
}

/** @param {Context} context Generates a read of a variable of any type. */
export function observation(context) {
  const { random, settings } = context;
  const type = typeOf(random.pick(settings.names));
  const name = readable(context, type);
  if (!name) return undefined;
  const hasName = settings.isStandard && type !== "value" && type !== "object";
  return random.pick([`note(${name})`, `note(${name})`, `note(typeof ${name})`, `note(${name}${hasName ? "?.name" : ""})`]);
}

/** @param {Context} context Generates a closure that the harness calls after the program's body. */
export function lateCall(context) {
  const type = context.settings.names.includes("h") && context.random.chance(0.3) ? "async" : "function";
  return text`later(${expression(divide(context, 1.2), type)})`;
}

/** @param {Context} context */
const brandCheck = ({ privateNames, permissions, random }) =>
  permissions.hasThis && privateNames.length > 0 && `(${random.pick(privateNames)} in this)`;

/** @type {Rule[]} */
const LEAVES = [
  [30, context => readable(context, "value")],
  [12, ({ random }) => String(random.integer(0, random.chance(0.5) ? 2 : 99))],
  [1, () => "undefined"],
  [4, update],
  [4, context => context.size > 0.2 && call(context)],
  [4, context => member(context, "value")],
  [2, observation],
  [2, ({ permissions, random }) => permissions.hasArguments && random.pick(["arguments[0]", "arguments.length"])],
  [1, ({ permissions, random }) => permissions.hasThis && random.pick(["note(new.target?.name)", "note(this)"])],
];

/** @type {Rule[]} */
const VALUES = [
  [12, context => choose(context, LEAVES)],
  [10, context => text`(${value(context)} ${context.random.pick(BINARY)} ${value(context)})`],
  [3, context => text`(${value(context)} ? ${value(context)} : ${value(context)})`],
  [2, context => text`(${value(context)}, ${value(context)})`],
  [5, context => text`log(${value(context)})`],
  [1, context => text`note(\`\${${value(context)}}:\${${value(context)}}\`)`],
  [1, context => text`note([...${iterable(context)}, ${value(context)}])`],
  [8, context => assignment(context, "value")],
  [2, context => text`note(${destructuringAssignment(context)})`],
  [12, context => call(context)],
  [6, context => call(context, "async")],
  [3, immediateCall],
  [5, lateCall],
  [5, chain],
  [3, firstStep],
  [5, context => context.permissions.canAwait && text`(await pause(), ${value(context)})`],
  [10, context => context.permissions.canYield && text`(yield ${value(context)})`],
  [1, brandCheck],
];

/** @type {Rule[]} The rules for all types except values. */
const REFERENCES = [
  [12, literal],
  [4, readable],
  [1, (context, type) => context.size >= 1 && assignment(context, type)],
  [1, (context, type) => context.size >= 1 && text`(${value(context)}, ${expression(divide(context, 1.5), type)})`],
  [20, (context, type) => type === "object" && construction(context)],
];
