// Compiles property reads and calls, including optional chains.

import type { Evaluate, Value } from "./code.ts";
import { each, type Node } from "./syntax.ts";
import { keyOf, target } from "./targets.ts";
import type { Unit } from "./unit.ts";
import { readHidden, readVariable, resolve, writeSlot } from "./variables.ts";

/** The value of the rest of an optional chain that has met `null` or `undefined`. */
const SKIPPED = Symbol("skipped");
// Unlike `Reflect.apply`, this does not count as a nested call through a built-in.
const { apply } = Function.prototype;

export const isLink = (node: Node): boolean => node.type === "MemberExpression" || node.type === "CallExpression";

/** Compiles arguments or the elements of an array. */
export function list(unit: Unit, nodes: Node[]): Evaluate {
  const items = each(nodes, node => node && unit.expression(node.type === "SpreadElement" ? node.argument : node));
  if (items.length <= 3 && nodes.every(node => node && node.type !== "SpreadElement")) {
    const [first, second, third] = items;
    if (third) return frame => [first(frame), second(frame), third(frame)];
    if (second) return frame => [first(frame), second(frame)];
    return first ? frame => [first(frame)] : emptyList;
  }
  const spreads = nodes.map(node => node?.type === "SpreadElement");
  return frame => {
    const values: unknown[] = [];
    for (let at = 0; at < items.length; at++) {
      if (!items[at]) values.length++;
      else if (spreads[at]) for (const value of items[at](frame)) values.push(value);
      else values.push(items[at](frame));
    }
    return values;
  };
}

const emptyList = (): unknown[] => [];

export function chain(unit: Unit, node: Node, receiver?: number): Evaluate {
  const links = node.type === "CallExpression" ? call(unit, node, true) : member(unit, node, true, receiver);
  return frame => {
    const value = links(frame);
    return value === SKIPPED ? undefined : value;
  };
}

/** Compiles the object of a property read. In a chain, its value can be `SKIPPED`. */
function base(unit: Unit, node: Node, isInChain: boolean): Evaluate {
  if (!isInChain || !isLink(node)) return unit.expression(node);
  return node.type === "CallExpression" ? call(unit, node, true) : member(unit, node, true);
}

/** Compiles a property read, which leaves its object in the slot `receiver`. */
export function member(unit: Unit, node: Node, isInChain = false, receiver?: number): Evaluate {
  if (node.object.type === "Super") {
    const { prepare, read } = target(unit, node), self = readHidden(unit, "this");
    return frame => {
      prepare!(frame);
      if (receiver) frame[receiver] = self(frame);
      return read!(frame);
    };
  }
  const object = base(unit, node.object, isInChain), key = keyOf(unit, node.property, node.computed);
  const { optional } = node, { name } = node.property;
  if (isInChain) {
    return frame => {
      const value = object(frame);
      if (value === SKIPPED || (optional && (value === undefined || value === null))) return SKIPPED;
      if (receiver) frame[receiver] = value;
      return value[key(frame)];
    };
  }
  if (receiver) return frame => (frame[receiver] = object(frame))[key(frame)];
  return node.computed ? frame => object(frame)[key(frame)] : frame => object(frame)[name];
}

export function deleteMember(unit: Unit, operand: Node): Evaluate {
  const isInChain = operand.type === "ChainExpression", node = isInChain ? operand.expression : operand;
  const object = base(unit, node.object, isInChain), key = keyOf(unit, node.property, node.computed);
  const { optional } = node, { isStrict } = unit;
  return frame => {
    const value = object(frame), isAbsent = value === undefined || value === null;
    if (value === SKIPPED || (optional && isAbsent)) return true;
    return isStrict || isAbsent ? delete value[key(frame)] : Reflect.deleteProperty(Object(value), key(frame));
  };
}

/** Compiles the function of a call. If the call has a `this`, the code leaves it in the returned slot. */
export function callee(unit: Unit, node: Node, isInChain: boolean): [Evaluate, receiver?: number] {
  if (node.type === "MemberExpression" || node.type === "ChainExpression") {
    const slot = unit.temporary();
    return [node.object ? member(unit, node, isInChain, slot) : chain(unit, node.expression, slot), slot];
  }
  if (node.type === "Compiled") return [node.evaluate, node.receiver];
  if (node.type !== "Identifier") return [base(unit, node, isInChain)];
  const { name } = node, { variable, owner } = resolve(unit, name), read = readVariable(unit, name, variable);
  if (!owner) return [read];
  const slot = unit.temporary();
  const lookUp: Evaluate = frame => {
    const object = (frame[slot] = owner(frame));
    return object ? object[name] : read(frame);
  };
  return [lookUp, slot];
}

function notCallable(text: string): never {
  throw new TypeError(`${text} is not a function`);
}

export function call(unit: Unit, node: Node, isInChain = false): Evaluate {
  const values = list(unit, node.arguments);
  if (node.callee.type === "Super") return superCall(unit, values);
  const { optional, callee: { type, start, end, object, computed, property } } = node;
  const text = end - start <= 60 ? unit.source.slice(start, end) : "the value";
  if (type === "MemberExpression" && !isInChain && !computed && object.type !== "Super" && !isPrivate(property)) {
    const self = unit.expression(object), { name } = property;
    return frame => {
      const value = self(frame), method = value[name], args = values(frame);
      return typeof method === "function" ? apply.call(method, value, args) : notCallable(text);
    };
  }
  const [read, receiver] = callee(unit, node.callee, isInChain);
  if (!isInChain && !receiver) {
    return frame => {
      const value = read(frame), args = values(frame);
      return typeof value === "function" ? value(...args) : notCallable(text);
    };
  }
  return frame => {
    const value: Value = read(frame);
    if (value === SKIPPED || (optional && (value === undefined || value === null))) return SKIPPED;
    const args = values(frame);
    return typeof value === "function" ? apply.call(value, receiver && frame[receiver], args) : notCallable(text);
  };
}

const isPrivate = (key: Node): boolean => key.type === "PrivateIdentifier";

function superCall(unit: Unit, values: Evaluate): Evaluate {
  const construct = readHidden(unit, "super()"), bind = writeSlot(unit, resolve(unit, "this").variable!);
  return frame => construct(frame)(values(frame), (self: object) => bind(frame, self));
}
