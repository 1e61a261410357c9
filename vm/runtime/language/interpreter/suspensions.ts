// Splits an expression that contains `await` or `yield` into steps, which keep their results in the frame.

import { callee, isLink } from "./calls.ts";
import { PAUSE, RECEIVED, UNSET, type Evaluate, type Label, type Pause } from "./code.ts";
import { taggedCall } from "./expressions.ts";
import { BINARY } from "./operators.ts";
import { each, type Node } from "./syntax.ts";
import { assign, target } from "./targets.ts";
import { END, type Unit } from "./unit.ts";

export const label = (): Label => ({ at: 0 });
export const received: Evaluate = frame => frame[RECEIVED];

export function throwing(error: Evaluate): Evaluate {
  return frame => {
    throw error(frame);
  };
}

/** Emits a suspension, and returns the code that reads its result. */
export function suspend(unit: Unit, kind: Pause["kind"], operand: Evaluate): Evaluate {
  const pause = { kind, resume: label(), fail: label(), leave: label() };
  const step: Evaluate = frame => {
    const value = operand(frame);
    frame[PAUSE] = pause;
    return value;
  };
  unit.emit(step, END, END);
  unit.place(pause.fail);
  unit.emit(throwing(received));
  if (kind !== "await") {
    unit.place(pause.leave);
    unit.unwind(0);
    unit.emit(() => UNSET, END, END);
  }
  unit.place(pause.resume);
  return unit.keep(received);
}

/** Emits the steps of an expression up to its last suspension, and returns the code for the next step to finish it. */
export function valueOf(unit: Unit, node: Node, name?: string): Evaluate {
  return unit.expression(node.suspends ? split(unit, node) : node, name);
}

const compiled = (evaluate: Evaluate, receiver?: number): Node => ({ type: "Compiled", evaluate, receiver }) as Node;
const isAbsent = (value: Evaluate): Evaluate => frame => (value(frame) ?? null) === null;

/** Emits all steps of an operand, and returns a node for its value. */
function evaluated(unit: Unit, node: Node | null): Node {
  if (!node || node.type === "Literal" || node.type === "Super") return node!;
  if (node.type !== "SpreadElement") return compiled(unit.keep(valueOf(unit, node)));
  const items = valueOf(unit, node.argument);
  return { ...node, argument: compiled(unit.keep(frame => [...items(frame)])) };
}

const allEvaluated = (unit: Unit, nodes: Node[]): Node[] => each(nodes, node => evaluated(unit, node));

/** Emits code whose branches each pass their value to `finish`. */
function branches(unit: Unit, emit: (finish: (value: Evaluate) => void) => void): Node {
  const slot = unit.temporary(), end = label();
  emit(value => unit.emit(frame => (frame[slot] = value(frame)), end, end));
  unit.place(end);
  return compiled(frame => frame[slot]);
}

function shortCircuit(unit: Unit, operator: string, left: Evaluate, right: () => Evaluate): Node {
  return branches(unit, finish => {
    const value = unit.keep(left), second = label();
    if (operator === "||") unit.emit(value, undefined, second);
    else unit.emit(operator === "&&" ? value : isAbsent(value), second);
    finish(value);
    unit.place(second);
    finish(right());
  });
}

/** Splits a property read or a call. In an optional chain, `skip` is the end of the chain. */
function splitLink(unit: Unit, node: Node, skip?: Label): Node {
  const inner = node.object ?? node.callee;
  const rest = isLink(inner) && (skip || inner.suspends) ? splitLink(unit, inner, skip) : inner;
  if (node.type === "MemberExpression") {
    const object = evaluated(unit, rest);
    if (node.optional) unit.emit(isAbsent(unit.expression(object)), skip);
    const property = node.computed ? evaluated(unit, node.property) : node.property;
    return { ...node, object, property, optional: false, suspends: undefined };
  }
  let head = rest;
  if (rest.type !== "Super") {
    const [read, receiver] = callee(unit, rest.suspends ? split(unit, rest) : rest, false);
    head = { ...compiled(unit.keep(read), receiver), start: inner.start, end: inner.end };
  }
  if (node.optional) unit.emit(isAbsent(head.evaluate), skip);
  return { ...node, callee: head, arguments: allEvaluated(unit, node.arguments), optional: false, suspends: undefined };
}

function splitAssignment(unit: Unit, { operator, left, right }: Node): Node {
  const { prepare, read, write } = target(unit, left.suspends && isLink(left) ? splitLink(unit, left) : left);
  const combining = operator.slice(0, -1);
  if (prepare) unit.emit(prepare);
  const store = (): Evaluate => assign({ write }, valueOf(unit, right));
  if (operator === "=") return compiled(store());
  if (["&&", "||", "??"].includes(combining)) return shortCircuit(unit, combining, read!, store);
  return compiled(assign({ write }, BINARY[combining](unit.keep(read!), valueOf(unit, right))));
}

function splitProperty(unit: Unit, node: Node): Node {
  if (node.type === "SpreadElement") {
    const source = valueOf(unit, node.argument);
    return { ...node, argument: compiled(unit.keep(frame => ({ ...source(frame) }))) };
  }
  const key = node.computed ? evaluated(unit, node.key) : node.key;
  const value = node.value.type.includes("Function") ? node.value : evaluated(unit, node.value);
  return { ...node, key, value } as Node;
}

/** Returns an equivalent of the rest of the expression, which does not suspend. */
function split(unit: Unit, node: Node): Node {
  switch (node.type) {
    case "AwaitExpression":
      return compiled(suspend(unit, "await", valueOf(unit, node.argument)));
    case "YieldExpression": {
      const operand = node.argument ? valueOf(unit, node.argument) : () => undefined;
      return compiled(suspend(unit, node.delegate ? "delegate" : "yield", operand));
    }
    case "LogicalExpression":
      return shortCircuit(unit, node.operator, valueOf(unit, node.left), () => valueOf(unit, node.right));
    case "ConditionalExpression":
      return branches(unit, finish => {
        const otherwise = label();
        unit.emit(valueOf(unit, node.test), undefined, otherwise);
        finish(valueOf(unit, node.consequent));
        unit.place(otherwise);
        finish(valueOf(unit, node.alternate));
      });
    case "ChainExpression":
      return branches(unit, finish => {
        const skip = label();
        finish(unit.expression(splitLink(unit, node.expression, skip)));
        unit.place(skip);
        finish(() => undefined);
      });
    case "MemberExpression":
    case "CallExpression":
      return splitLink(unit, node);
    case "TaggedTemplateExpression":
      return splitLink(unit, taggedCall(node));
    case "AssignmentExpression":
      return splitAssignment(unit, node);
    case "UnaryExpression":
    case "UpdateExpression":
      return { ...node, argument: split(unit, node.argument) };
    case "BinaryExpression":
      return { ...node, left: evaluated(unit, node.left), right: evaluated(unit, node.right) };
    case "NewExpression":
      return { ...node, callee: evaluated(unit, node.callee), arguments: allEvaluated(unit, node.arguments) };
    case "ArrayExpression":
      return { ...node, elements: allEvaluated(unit, node.elements) };
    case "ObjectExpression":
      return { ...node, properties: each(node.properties, property => splitProperty(unit, property)) };
    case "SequenceExpression":
    case "TemplateLiteral":
      return { ...node, expressions: allEvaluated(unit, node.expressions) };
    default:
      return node;
  }
}
