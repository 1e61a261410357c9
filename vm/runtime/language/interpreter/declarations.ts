// Declares the variables of functions and blocks, and compiles the statements that initialise them.

import { UNSET, type Evaluate } from "./code.ts";
import { writableSlot } from "./expressions.ts";
import { valueOf } from "./suspensions.ts";
import { boundNames, type Node } from "./syntax.ts";
import { assign, target } from "./targets.ts";
import type { Scope, Unit } from "./unit.ts";
import { readName, writeSlot } from "./variables.ts";

function unlabelled(node: Node): Node {
  return node.type === "LabeledStatement" ? unlabelled(node.body) : node;
}

/** Appends the names that a statement declares with `var`. In sloppy code, those include functions in blocks. */
export function hoistedNames(node: Node | null | undefined, isStrict: boolean, names: string[]): void {
  if (!node || node.expression) return;
  if (node.type === "VariableDeclaration") {
    if (node.kind === "var") boundNames(node, names);
  } else if (node.type === "FunctionDeclaration") {
    if (!isStrict && !node.async && !node.generator) names.push(node.id.name);
  } else if (node.type === "BlockStatement" || node.cases || node.type === "SwitchCase") {
    for (const child of node.cases ?? node.body ?? node.consequent) hoistedNames(child, isStrict, names);
  } else if (node.type.endsWith("Statement") || node.type === "CatchClause") {
    hoistedNames(node.init ?? node.left ?? node.consequent ?? node.block, isStrict, names);
    hoistedNames(node.body ?? node.alternate ?? node.handler, isStrict, names);
    hoistedNames(node.finalizer, isStrict, names);
  }
}

function isLexical(node: Node): boolean {
  return node.type === "ClassDeclaration" || (node.type === "VariableDeclaration" && node.kind !== "var");
}

export function declareLexical(unit: Unit, statements: Node[]): void {
  for (const node of statements) {
    if (!isLexical(node)) continue;
    for (const name of boundNames(node)) unit.declare(name, node.kind === "const" ? "const" : "let");
  }
}

export function declareFunctions(unit: Unit, statements: Node[], kind: "var" | "function"): void {
  const functions = statements.map(unlabelled).filter(node => node.type === "FunctionDeclaration");
  const variables = functions.map(node => unit.declare(node.id.name, kind));
  for (const [at, node] of functions.entries()) {
    unit.emit(assign({ write: writeSlot(unit, variables[at]) }, unit.compilers.functionValue(unit, node)));
  }
}

/** Starts the scope of a block. The caller leaves it. */
export function enterBlock(unit: Unit, statements: Node[], hasClosure: boolean, isInLoop = unit.isInLoop): Scope {
  if (!statements.some(node => isLexical(node) || unlabelled(node).type === "FunctionDeclaration")) return unit.enter();
  const scope = unit.enter(isInLoop && hasClosure);
  declareLexical(unit, statements);
  if (isInLoop && !hasClosure) {
    const slots = Array.from(scope.variables.values(), variable => variable.slot);
    const record = scope.holder.slot, from = slots[0], to = from + slots.length;
    unit.emit(frame => (record ? frame[record] : frame).fill(UNSET, from, to));
  }
  declareFunctions(unit, statements, "function");
  return scope;
}

/** In sloppy code, a function in a block also becomes the value of the enclosing function's variable. */
export function exportFunction(unit: Unit, { id: { name }, async, generator }: Node): void {
  if (unit.isStrict || async || generator || unit.scope.variables.get(name)?.kind !== "function") return;
  let scope = unit.scope.parent;
  while (scope && !scope.variables.has(name)) scope = scope.parent;
  const variable = scope?.variables.get(name);
  if (variable?.kind !== "var" || variable.holder.unit !== unit) return;
  unit.emit(assign({ write: writeSlot(unit, variable) }, readName(unit, name)));
}

export function bind(unit: Unit, pattern: Node, value: Evaluate, isDeclaration: boolean): void {
  const place = target(unit, pattern, isDeclaration), slot = writableSlot(unit, pattern);
  unit.emit(slot ? frame => (frame[slot] = value(frame)) : assign(place, value));
}

export function variableDeclaration(unit: Unit, { declarations, kind }: Node): void {
  for (const { id, init } of declarations) {
    if (init || kind !== "var") bind(unit, id, init ? valueOf(unit, init, id.name) : () => undefined, kind !== "var");
  }
}
