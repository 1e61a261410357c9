// Compiles the parts that object literals and classes have in common.

import type { Frame, Value } from "./code.ts";
import type { Node } from "./syntax.ts";
import { keyOf, toKey } from "./targets.ts";
import type { Unit } from "./unit.ts";

function rename(value: Value, key: string | symbol, prefix = ""): Value {
  const name = typeof key === "string" ? key : key.description === undefined ? "" : `[${key.description}]`;
  return value.name === "" ? Object.defineProperty(value, "name", { value: prefix + name }) : value;
}

/** Returns the function that gives a value the name of its property, if it is an anonymous function or class. */
export function propertyValue(node: Node | null): (value: Value, key: string | symbol) => Value {
  return node && /Function|Class/.test(node.type) ? rename : value => value;
}

export function defineMethod(unit: Unit, node: Node, enumerable: boolean): (frame: Frame, home: object) => void {
  const key = keyOf(unit, node.key, node.computed);
  const start = node.start + (node.static ? /^static\s*/.exec(unit.source.slice(node.start, node.end))![0].length : 0);
  const create = unit.compilers.functionValue(unit, { ...node.value, start, method: true });
  const { kind } = node, isAccessor = kind === "get" || kind === "set";
  return (frame, home) => {
    const name = toKey(key(frame)), value = rename(create(frame, home), name, isAccessor ? `${kind} ` : "");
    const descriptor = isAccessor ? { [kind]: value } : { value, writable: true };
    Object.defineProperty(home, name, { ...descriptor, enumerable, configurable: true });
  };
}
