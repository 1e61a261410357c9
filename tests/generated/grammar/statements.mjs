// Generates statements other than declarations and loops.

import { binding, line, optional, text } from "../syntax.mjs";
import { block, body, declarators, declare } from "./blocks.mjs";
import { choose, distinctNames, divide, enter, permit } from "./context.mjs";
import { assignment, call, callArguments, expression, iterable, lateCall, observation, value } from "./expressions.mjs";
import { loop } from "./loops.mjs";
import { bindingPattern, destructuringAssignment } from "./patterns.mjs";
import { NAMES, typeOf } from "./scope.mjs";

/** @import { Context, Rule, Text } from "./context.mjs" */

/** @type {(context: Context, inner: Text) => Text} Often catches errors, so that the rest of the program still runs. */
function guarded(context, inner) {
  const isGuarded = context.random.chance(context.scope.parent ? 0.3 : 0.9);
  return isGuarded ? line(text`try {\n${line(inner)}} catch (e) { log(e); }`) : line(inner);
}

/** @type {(context: Context) => Text} */
export const statement = context => guarded(context, choose(context, context.size < 1.2 ? SIMPLE : STATEMENTS));

/** @type {(context: Context, name: string) => Text} Generates a statement that shows what a variable holds. */
export function use(context, name) {
  const { random, permissions } = context;
  const invocation = () => text`${name}${callArguments(context)}`;
  const method = () => `${random.pick(NAMES.function)}?.()`;
  const drain = () => text`for await (const item of ${invocation()}) log(item);`;
  const uses = {
    value: () => random.pick([`log(${name});`, `log(${name});`, `later(() => ${name});`, `log((() => ${name})());`]),
    object: () => `if (fuel()) log([${name}.${random.pick(NAMES.value)}, ${name}.${method()}]);`,
    function: () => (random.chance(0.3) ? `later(${name});` : text`if (fuel()) log(${invocation()});`),
    class: () => text`if (fuel()) log(log(new ${invocation()}).${method()});`,
    async: () => (permissions.canAwait ? text`if (fuel()) log(await ${invocation()});` : `later(${name});`),
    generator: () => text`if (fuel()) log([...${invocation()}]);`,
    asyncGenerator: () =>
      permissions.canAwait
        ? text`if (fuel()) ${drain()}`
        : `later(async () => { for await (const item of ${name}()) log(item); });`,
  };
  return guarded(context, uses[typeOf(name)]());
}

/** @param {Context} context */
export function switchStatement(context) {
  const { random, permissions } = context;
  // `turn()` differs in each iteration of an enclosing loop, so that later ones skip declarations that earlier ones ran.
  const discriminant = random.chance(0.7) ? "turn()" : value(divide(context, 3));
  const inner = enter(permit(context, { jumps: [...permissions.jumps, "break"] }));
  const statements = body({ ...inner, size: Math.max(inner.size, 2) });
  const tests = random.shuffle(["case 0", "case 1", random.chance(0.7) ? "default" : text`case ${value(divide(inner, 4))}`]);
  const clause = test => [random.chance(0.3) ? line("break;") : "", optional(test, ":\n")];
  statements.splice(random.integer(0, statements.length), 0, clause(tests[1]));
  // The last clause can be entered without running any declaration.
  const last = [clause(tests[2]), [...inner.scope.bindings.keys()].map(name => use({ ...inner, size: 1 }, name))];
  return text`switch (${discriminant}) {\n${tests[0]}:\n${statements}${last}}`;
}

/** @param {Context} context */
function catchClause(context) {
  const { random } = context;
  if (random.chance(0.15)) return text`catch ${block(context)}`;
  const inner = enter(context);
  if (random.chance(0.5)) {
    const name = random.pick([...NAMES.value, ...NAMES.object]);
    inner.scope.declare(name, { isReady: true });
    // The message of an error must not reach the log through an operator.
    const first = name === "o" ? "log(o)" : `${name} = note(${name})`;
    return text`catch (${binding(name)}) {\n${first};\n${body(enter(inner), [name])}}`;
  }
  const names = distinctNames(context, 1, 2);
  for (const name of names) inner.scope.declare(name);
  return text`catch (${bindingPattern(divide(inner, 2), { isArray: false, elements: names })}) ${block(inner, names)}`;
}

/** @param {Context} context */
function tryStatement(context) {
  const { random } = context;
  const part = divide(context, 2.5);
  const inner = enter(part);
  const hasCatch = random.chance(0.75);
  const attempt = [body(inner), hasCatch && random.chance(0.6) ? line(throwStatement(inner)) : ""];
  const handler = hasCatch ? optional(" ", catchClause(part)) : "";
  return text`try {\n${attempt}}${handler}${!hasCatch || random.chance(0.3) ? optional(" finally ", block(part)) : ""}`;
}

/** @type {(context: Context) => Text} */
const throwStatement = context => text`throw { ${context.random.pick(NAMES.value)}: ${value(context)} };`;

/** @param {Context} context */
function labelledBlock(context) {
  const { jumps } = context.permissions;
  const label = `label${jumps.length}`;
  return text`${label}: ${block(permit(context, { jumps: [...jumps, `break ${label}`] }))}`;
}

/** @param {Context} context */
function ifStatement(context) {
  const part = divide(context, 2);
  return text`if (${value(part)}) ${block(part)}${context.random.chance(0.5) ? optional(" else ", block(part)) : ""}`;
}

/** @type {(context: Context, exit: Text) => Text} */
const conditional = (context, exit) => text`if (${context.random.chance(0.4) ? "turn()" : value(context)}) ${exit}`;

/** @param {Context} context */
function jump(context) {
  const { jumps } = context.permissions;
  return jumps.length > 0 && conditional(context, `${context.random.pick(jumps)};`);
}

/** @type {(generated: Text | undefined) => Text | undefined} */
const terminated = generated => generated && [generated, ";"];

/** @param {Context} context Generates a `var` that earlier code did not know about. */
function hoistedVariable(context) {
  const declaration = { keyword: "var", names: distinctNames(context, 1, 1) };
  return declare(context, declaration) && text`var ${declarators(context, declaration)};`;
}

/** @type {Rule[]} */
const SIMPLE = [
  [10, context => text`log(${expression(context, "value")});`],
  [8, context => terminated(assignment(context, typeOf(context.random.pick(context.settings.names))))],
  [4, context => terminated(call(context))],
  [4, context => terminated(lateCall(context))],
  [3, context => terminated(observation(context))],
  [1, context => terminated(destructuringAssignment(context))],
  [1, hoistedVariable],
  [4, context => context.permissions.canAwait && "await pause();"],
  [6, context => context.permissions.canYield && text`yield ${value(context)};`],
  [2, context => context.permissions.canYield && text`yield* ${iterable(context)};`],
  [6, jump],
  [1, context => context.permissions.canReturn && conditional(context, text`return ${value(context)};`)],
  [0.3, context => conditional(context, throwStatement(context))],
];

/** @type {Rule[]} */
const STATEMENTS = [
  [8, context => choose(context, SIMPLE)],
  [8, loop],
  [2, switchStatement],
  [3, tryStatement],
  [2, ifStatement],
  [1, context => block(context)],
  [1, labelledBlock],
];
