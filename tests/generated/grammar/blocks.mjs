// Generates the declarations and statements of one scope.
//
// The declarations are planned before any code is generated, so that code can refer to those that follow it.

import { line, optional, text } from "../syntax.mjs";
import { namedClass } from "./classes.mjs";
import { distinctNames, divide, enter } from "./context.mjs";
import { isFunctionName, namedFunction } from "./functions.mjs";
import { bindingPattern, bindingShape, source } from "./patterns.mjs";
import { typeOf } from "./scope.mjs";
import { statement, use } from "./statements.mjs";

/**
 * @import { Context, Text } from "./context.mjs"
 * @typedef {{ keyword: string, names: string[] }} Declaration
 */

/** @type {(context: Context, declaration: Declaration) => boolean} Declares the names, unless that is a syntax error. */
export function declare({ scope }, { keyword, names }) {
  const isVar = keyword === "var" || (keyword === "function" && scope.kind === "body");
  const isTaken = name => scope.bindings.has(name) || (scope.kind === "body" && scope.parent?.bindings.has(name));
  if (names.some(name => (isVar ? !scope.allowsVar(name) : isTaken(name)))) return false;
  for (const name of names) {
    if (isVar) scope.declareVar(name);
    else scope.declare(name, { isConstant: keyword === "const" });
  }
  if (keyword === "function") scope.initialize(names);
  return true;
}

/** @type {(context: Context, reserved: string[]) => Declaration[]} */
function plan(context, reserved) {
  const { random, size } = context;
  const least = size > 12 || !context.scope.parent ? 2 : 0;
  const declarations = random.list(least, Math.min(5, Math.round(Math.sqrt(size) + 0.2)), () => {
    const names = distinctNames(context, 1, random.chance(0.25) ? 3 : 1);
    const special = isFunctionName(names[0]) ? "function" : typeOf(names[0]) === "class" && "class";
    if (special && random.chance(0.5)) return { keyword: special, names: [names[0]] };
    return { keyword: random.pick(["let", "let", "let", "const", "const", "var"]), names };
  });
  // A `var` must not pass a lexical declaration of this block that is planned after it.
  const lexical = declarations.filter(({ keyword }) => keyword !== "var");
  const ordered = [...lexical, ...declarations.filter(({ keyword }) => keyword === "var")];
  return ordered.filter(planned => !planned.names.some(name => reserved.includes(name)) && declare(context, planned));
}

/** @type {(context: Context, declaration: Declaration) => Text} Generates what follows `var`, `let` or `const`. */
export function declarators(context, { keyword, names }) {
  const { random } = context;
  const groups = random.chance(0.4) ? names.map(name => [name]) : [names];
  const each = divide(context, groups.length);
  return groups.map((group, index) => {
    const shape = bindingShape(context, group);
    const isBare = keyword !== "const" && typeof shape === "string" && random.chance(0.15);
    const initializer = isBare ? "" : optional(" = ", source(each, shape));
    const declarator = [bindingPattern(each, shape), initializer];
    return index === 0 ? declarator : optional(", ", declarator);
  });
}

/** @type {(context: Context, declaration: Declaration) => Text} */
function declaration(context, planned) {
  const { keyword, names } = planned;
  const isExported = context.scope.kind === "module" && keyword !== "var" && context.random.chance(0.3);
  const prefix = isExported ? optional("export ") : "";
  if (keyword === "function") return line([prefix, namedFunction(context, typeOf(names[0]), names[0])]);
  const generated = keyword === "class" ? namedClass(context, names[0]) : text`${keyword} ${declarators(context, planned)};`;
  context.scope.initialize(names);
  return line([prefix, generated]);
}

/**
 * Generates statements in the context's scope.
 * @param {Context} context
 * @param {string[]} reserved Names that this scope must not declare.
 * @returns {Text[]}
 */
export function body(context, reserved = []) {
  const { random, size } = context;
  if (size < 0.4) return [];
  const declarations = random.shuffle(plan(context, reserved));
  const items = [...declarations];
  for (let count = random.integer(1, Math.min(4, Math.ceil(Math.sqrt(size)))); count > 0; count--) {
    items.splice(Math.max(random.integer(0, items.length), random.integer(0, items.length)), 0, undefined);
  }
  const statements = items.map(item => {
    const part = divide(context, (items.length + 0.3) / (0.4 + 1.2 * random.fraction()));
    return item ? declaration(part, item) : statement(part);
  });
  // A declaration that nothing uses would test little.
  const used = declarations.flatMap(({ names }) => names).filter(() => random.chance(0.7));
  return [...statements, ...used.map(name => use({ ...context, size: Math.min(size, 1) }, name))];
}

/** @type {(context: Context, reserved?: string[]) => Text} */
export const block = (context, reserved) => text`{\n${body(enter(context), reserved)}}`;
