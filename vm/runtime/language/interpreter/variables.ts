// Compiles reads and writes of variables. Names are resolved at compile time, except inside `with`.

import { OUTER, UNSET, type Assign, type Evaluate, type Value } from "./code.ts";
import type { Scope, Unit, Variable } from "./unit.ts";

const globals: Record<string, unknown> = globalThis;

export interface Resolution {
  /** Is `undefined` for a global. */
  variable: Variable | undefined;
  /** Returns the object of an enclosing `with` statement that has the name, if any. */
  owner: Evaluate | undefined;
}

export function resolve(unit: Unit, name: string): Resolution {
  let objects: Evaluate[] | undefined, variable: Variable | undefined;
  for (let scope: Scope | undefined = unit.scope; scope && !variable; scope = scope.parent) {
    variable = scope.variables.get(name);
    if (scope.object) (objects ??= []).push(readSlot(unit, scope.object));
  }
  if (variable) variable.isUsed = true;
  return { variable, owner: objects && ownerAmong(objects, name) };
}

function ownerAmong(objects: Evaluate[], name: string): Evaluate {
  return frame => {
    for (let at = 0; at < objects.length; at++) {
      const object = objects[at](frame);
      if (name in object && !object[Symbol.unscopables]?.[name]) return object;
    }
  };
}

/** Returns the slot of a variable in the current frame that needs no checks. */
export function plainSlot(unit: Unit, { variable, owner }: Resolution): number | undefined {
  if (owner || !variable?.isReady) return undefined;
  return variable.holder.unit === unit && variable.holder.slot === undefined ? variable.slot : undefined;
}

function readSlot(unit: Unit, { holder, slot }: Variable): Evaluate {
  const { depth, slot: record } = holder;
  if (holder.unit !== unit) return frame => frame[OUTER][depth][slot];
  return record === undefined ? frame => frame[slot] : frame => frame[record][slot];
}

export function writeSlot(unit: Unit, { holder, slot }: Variable): Assign {
  const { depth, slot: record } = holder;
  if (holder.unit !== unit) return (frame, value) => (frame[OUTER][depth][slot] = value);
  if (record === undefined) return (frame, value) => (frame[slot] = value);
  return (frame, value) => (frame[record][slot] = value);
}

export function readVariable(unit: Unit, name: string, variable: Variable | undefined): Evaluate {
  if (!variable) return name === "undefined" ? () => undefined : () => globals[name] ?? emptyGlobal(name);
  // Equal reads share a closure, which saves much of the stored size.
  let read = unit.reads.get(variable);
  if (!read) unit.reads.set(variable, (read = readSlot(unit, variable)));
  if (variable.isReady) return read;
  return frame => {
    const value = read(frame);
    if (value === UNSET) throw new ReferenceError(`Cannot access '${name}' before initialization`);
    return value;
  };
}

function emptyGlobal(name: string): unknown {
  if (!(name in globals)) throw new ReferenceError(`${name} is not defined`);
  return globals[name];
}

/** Reads `this` or another binding that `with` cannot hide. */
export function readHidden(unit: Unit, name: string): Evaluate {
  return readVariable(unit, name, resolve(unit, name).variable);
}

export function readName(unit: Unit, name: string, mayBeMissing = false): Evaluate {
  const { variable, owner } = resolve(unit, name);
  const read = mayBeMissing && !variable ? () => globals[name] : readVariable(unit, name, variable);
  if (!owner) return read;
  return frame => {
    const object = owner(frame);
    return object ? object[name] : read(frame);
  };
}

export type SetProperty = (object: Value, key: Value, value: Value) => void;

const setStrictly: SetProperty = (object, key, value) => (object[key] = value);
const setSloppily: SetProperty = (object, key, value) =>
  object === undefined || object === null ? (object[key] = value) : Reflect.set(Object(object), key, value, object);

export function propertySetter(unit: Unit): SetProperty {
  return unit.isStrict ? setStrictly : setSloppily;
}

export function writeVariable(unit: Unit, name: string, variable: Variable | undefined): Assign {
  const { isStrict } = unit;
  if (!variable) {
    const set = propertySetter(unit);
    return (_, value) => {
      if (isStrict) emptyGlobal(name);
      set(globals, name, value);
    };
  }
  const { kind } = variable;
  const isConstant = kind === "const" || kind === "self";
  const write = writeSlot(unit, variable);
  if (variable.isReady && !isConstant) return write;
  const read = readVariable(unit, name, variable);
  return (frame, value) => {
    read(frame);
    if (!isConstant) write(frame, value);
    else if (isStrict || kind === "const") throw new TypeError("Assignment to constant variable.");
  };
}

/** Compiles the first write of a variable. Call it after compiling the value. */
export function initialise(unit: Unit, name: string): Assign {
  const variable = resolve(unit, name).variable!;
  // A case of a `switch` can skip a declaration.
  if (!unit.scope.isSwitch) variable.isReady = true;
  return writeSlot(unit, variable);
}
