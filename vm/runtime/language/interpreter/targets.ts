// Compiles the targets of assignments and declarations.

import type { Assign, Evaluate, Frame, Value } from "./code.ts";
import { each, unsupported, type Node } from "./syntax.ts";
import type { Unit } from "./unit.ts";
import { initialise, propertySetter, readHidden, readVariable, resolve, writeVariable } from "./variables.ts";

/** `prepare` evaluates the parts of the target once, before `read` and `write` use them. */
export interface Target {
  prepare?: Evaluate;
  read?: Evaluate;
  write: Assign;
}

export function keyOf(unit: Unit, key: Node, isComputed: boolean): Evaluate {
  if (key.type === "PrivateIdentifier") throw unsupported("private class members");
  if (isComputed) return unit.expression(key);
  const name = key.name ?? `${key.value}`;
  return () => name;
}

export function toKey(value: Value): string | symbol {
  return typeof value === "string" ? value : Reflect.ownKeys({ [value]: 0 })[0];
}

export function target(unit: Unit, node: Node, isDeclaration = false): Target {
  switch (node.type) {
    case "Identifier":
      return isDeclaration ? { write: initialise(unit, node.name) } : nameTarget(unit, node.name);
    case "MemberExpression":
      return memberTarget(unit, node);
    case "AssignmentPattern": {
      const fallback = unit.expression(node.right, node.left.name);
      const { prepare, write } = target(unit, node.left, isDeclaration);
      return { prepare, write: (frame, value) => write(frame, value === undefined ? fallback(frame) : value) };
    }
    case "RestElement":
      return target(unit, node.argument, isDeclaration);
    case "ArrayPattern":
      return { write: arrayPattern(unit, node.elements, isDeclaration) };
    default:
      return { write: objectPattern(unit, node, isDeclaration) };
  }
}

/** Returns the code that evaluates a target, then a value, and assigns it. */
export function assign({ prepare, write }: Target, value: Evaluate): Evaluate {
  return frame => {
    prepare?.(frame);
    const result = value(frame);
    write(frame, result);
    return result;
  };
}

function nameTarget(unit: Unit, name: string): Target {
  const { variable, owner } = resolve(unit, name);
  const read = readVariable(unit, name, variable), write = writeVariable(unit, name, variable);
  if (!owner) return { read, write };
  const slot = unit.temporary(), set = propertySetter(unit);
  return {
    prepare: frame => (frame[slot] = owner(frame)),
    read: frame => (frame[slot] ? frame[slot][name] : read(frame)),
    write: (frame, value) => (frame[slot] ? set(frame[slot], name, value) : write(frame, value)),
  };
}

function memberTarget(unit: Unit, node: Node): Target {
  const key = keyOf(unit, node.property, node.computed);
  const objectSlot = unit.temporary(), keySlot = unit.temporary();
  const isSuper = node.object.type === "Super";
  const object = isSuper ? readHidden(unit, "this") : unit.expression(node.object);
  const prepare: Evaluate = frame => {
    frame[objectSlot] = object(frame);
    frame[keySlot] = key(frame);
  };
  if (isSuper) {
    const home = readHidden(unit, "super"), { isStrict } = unit;
    return {
      prepare,
      read: frame => Reflect.get(Object.getPrototypeOf(home(frame)), frame[keySlot], frame[objectSlot]),
      write(frame, value) {
        const isSet = Reflect.set(Object.getPrototypeOf(home(frame)), frame[keySlot], value, frame[objectSlot]);
        if (!isSet && isStrict) throw new TypeError(`Cannot assign to property '${String(frame[keySlot])}'`);
      },
    };
  }
  const set = propertySetter(unit);
  return {
    prepare,
    read: frame => frame[objectSlot][frame[keySlot]],
    write: (frame, value) => set(frame[objectSlot], frame[keySlot], value),
  };
}

export function checked(result: Value): Value {
  if (Object(result) !== result) throw new TypeError(`Iterator result ${String(result)} is not an object`);
  return result;
}

export function iteratorOf(value: Value): Value {
  const method = value?.[Symbol.iterator];
  if (typeof method !== "function") throw new TypeError(`${typeof value} is not iterable`);
  return checked(method.call(value));
}

export function arrayPattern(unit: Unit, elements: Node[], isDeclaration: boolean): Assign {
  const targets = each(elements, element => element && target(unit, element, isDeclaration));
  const restAt = elements.findIndex(element => element?.type === "RestElement");
  const fill = (frame: Frame, take: () => Value, isDone: () => boolean): void => {
    for (let at = 0; at < targets.length; at++) {
      targets[at]?.prepare?.(frame);
      let value = take();
      if (at === restAt) {
        const rest = [];
        for (; !isDone(); value = take()) rest.push(value);
        value = rest;
      }
      targets[at]?.write(frame, value);
    }
  };
  return (frame, source) => {
    const iterator = iteratorOf(source), { next } = iterator;
    let isDone = false;
    const take = (): Value => {
      if (isDone) return undefined;
      // An iterator that throws is not closed.
      isDone = true;
      const result = checked(next.call(iterator));
      if (result.done) return undefined;
      const { value } = result;
      isDone = false;
      return value;
    };
    // Leaving this loop closes the iterator with the language's own rules for errors.
    const close = (): Value => (isDone || !iterator.return ? {} : iterator.return());
    for (const _ of { [Symbol.iterator]: () => ({ next: () => ({ value: 0 }), return: close }) }) {
      return fill(frame, take, () => isDone);
    }
  };
}

function objectPattern(unit: Unit, node: Node, isDeclaration: boolean): Assign {
  const parts = each(node.properties, part => ({
    key: part.key && keyOf(unit, part.key, part.computed),
    ...target(unit, part.value ?? part, isDeclaration),
  }));
  return (frame, source) => {
    if (source === undefined || source === null) throw new TypeError(`Cannot destructure ${source}`);
    const taken: PropertyKey[] = [];
    for (const { key, prepare, write } of parts) {
      if (key !== undefined) taken.push(toKey(key(frame)));
      prepare?.(frame);
      write(frame, key !== undefined ? source[taken[taken.length - 1]] : copyProperties({}, source, taken));
    }
  };
}

export function defineField(object: object, key: PropertyKey, value: unknown): void {
  Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
}

export function copyProperties(object: object, value: Value, excluded: PropertyKey[]): object {
  const source = Object(value);
  for (const key of Reflect.ownKeys(source)) {
    if (excluded.includes(key) || !Object.prototype.propertyIsEnumerable.call(source, key)) continue;
    defineField(object, key, source[key]);
  }
  return object;
}
