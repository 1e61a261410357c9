// Generates loops, with closures in every part of their heads.

import { binding, line, optional, text } from "../syntax.mjs";
import { block, declarators, declare } from "./blocks.mjs";
import { choose, distinctNames, divide, enter, permit, readable } from "./context.mjs";
import { iterable, lateCall, value } from "./expressions.mjs";
import { assignmentPattern, bindingPattern, bindingShape, source } from "./patterns.mjs";
import { NAMES, typeOf } from "./scope.mjs";
import { switchStatement } from "./statements.mjs";

/** @import { Context, Rule, Text } from "./context.mjs" */

/** @param {Context} context Generates nothing, or an expression and a comma. */
function sideEffect(context) {
  const part = divide(context, 5);
  if (context.random.chance(0.55)) return "";
  return optional(context.random.chance(0.6) ? lateCall(part) : value(part), ", ");
}

/** @type {(context: Context, jumps: string[]) => Text} */
function loopBody(context, jumps) {
  const inner = permit(divide(context, 1.4), { jumps: [...context.permissions.jumps, ...jumps] });
  return context.random.chance(0.3) ? text`{\n${line(switchStatement(inner))}}` : block(inner);
}

/** @type {(context: Context, jumps: string[]) => Text | false} */
function forLoop(context, jumps) {
  const { random } = context;
  const inner = enter(context);
  const counter = random.pick(NAMES.value);
  const others = random.chance(0.5) ? distinctNames(context, 1, 2).filter(name => name !== counter) : [];
  const keyword = random.pick(["let", "let", "let", "let", "var", "const"]);
  if (!declare(inner, { keyword, names: [counter, ...others] })) return false;
  const start = text`(${sideEffect(inner)}0)`;
  inner.scope.initialize([counter]);
  const rest = others.length > 0 ? optional(", ", declarators(divide(inner, 4), { keyword, names: others })) : "";
  const head = text`${keyword} ${binding(counter)} = ${start}${rest}`;
  const isCounted = keyword !== "const";
  const test = text`${sideEffect(inner)}fuel() && ${isCounted ? `${counter} < ${random.integer(2, 3)}` : "turn()"}`;
  return text`for (${head}; ${test}; ${sideEffect(inner)}${isCounted ? `${counter}++` : "0"}) ${loopBody(inner, jumps)}`;
}

/** @type {(context: Context, jumps: string[]) => Text | false} */
function iterationLoop(context, jumps) {
  const { random, permissions } = context;
  const inner = enter(context);
  const isForIn = random.chance(0.2);
  const isAsync = !isForIn && permissions.canAwait && random.chance(0.3);
  const names = isForIn || random.chance(0.4) ? [random.pick(NAMES.value)] : distinctNames(context, 1, 2);
  const keyword = random.pick(["let", "let", "const", "const", "var", ""]);
  if (keyword && !declare(inner, { keyword, names })) return false;
  const shape = isForIn ? names[0] : bindingShape(context, names);
  const part = divide(inner, 5);
  const generatorType = isAsync ? "asyncGenerator" : "generator";
  let items;
  // Properties that are added during a `for…in` may or may not be visited, so it enumerates a copy.
  if (isForIn) items = text`{ a: ${value(part)}, b: 0, ...${readable(part, "object") ?? "null"} }`;
  else if (typeof shape === "string" && typeOf(shape) === "value") items = iterable(part, generatorType);
  else items = text`[${random.list(1, 2, () => optional(source(part, shape), ", "))}]`;
  const right = text`(${sideEffect(inner)}${items})`;
  const left = keyword ? text`${keyword} ${bindingPattern(part, shape)}` : assignmentPattern(part, shape);
  return text`for ${isAsync ? "await " : ""}(${left} ${isForIn ? "in" : "of"} ${right}) ${loopBody(inner, jumps)}`;
}

/** @type {Rule[]} */
const LOOPS = [
  [5, forLoop],
  [5, iterationLoop],
  [1, (context, jumps) => text`while (${sideEffect(context)}fuel() && turn()) ${loopBody(context, jumps)}`],
  [1, (context, jumps) => text`do ${loopBody(context, jumps)} while (${sideEffect(context)}fuel() && turn());`],
];

/** @param {Context} context */
export function loop(context) {
  if (context.random.chance(0.7)) return choose(context, LOOPS, ["break", "continue"]);
  const label = `label${context.permissions.jumps.length}`;
  return [optional(`${label}: `), choose(context, LOOPS, ["continue", `break ${label}`, `continue ${label}`])];
}
