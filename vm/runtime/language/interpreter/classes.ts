// Compiles classes, and wraps them in real ones.

import { UNSET, type Evaluate, type Frame, type Value } from "./code.ts";
import { compileFunction, describe, type Invoke } from "./functions.ts";
import { defineMethod, propertyValue } from "./members.ts";
import { each, type Node } from "./syntax.ts";
import { defineField, keyOf, toKey } from "./targets.ts";
import type { Unit } from "./unit.ts";
import { initialise } from "./variables.ts";

type Initialiser = (self: object) => void;

/** Compiles a member. Its code defines a method, or returns the initialiser of a field or a static block. */
function classMember(unit: Unit, node: Node): (frame: Frame, home: object) => Initialiser | void {
  if (node.type === "MethodDefinition") return defineMethod(unit, node, false);
  const isBlock = node.type === "StaticBlock";
  const body = isBlock ? { ...node, type: "BlockStatement" } : (node.value ?? { type: "Literal" });
  const create = unit.compilers.functionValue(unit, { ...node, params: [], body, method: true } as unknown as Node);
  const key = isBlock ? undefined : keyOf(unit, node.key, node.computed), named = propertyValue(node.value);
  return (frame, home) => {
    const method = create(frame, home);
    if (!key) return self => method.call(self);
    const name = toKey(key(frame));
    return self => defineField(self, name, named(method.call(self), name));
  };
}

function baseClass(invoke: Invoke | undefined, captured: Frame[], fields: Initialiser[]): Value {
  return class Base {
    constructor(...args: unknown[]) {
      for (const field of fields) field(this);
      return invoke?.(captured, this, args, new.target, Base.prototype, undefined);
    }
  };
}

function derivedClass(invoke: Invoke | undefined, captured: Frame[], fields: Initialiser[], parent: Value): Value {
  return class Derived extends parent {
    // @ts-expect-error: JavaScript allows the call of `super` in an arrow function.
    constructor(...args: unknown[]) { // oxlint-disable-line constructor-super
      const construct = (values: unknown[], bind?: Initialiser): Value => {
        // @ts-expect-error: as above.
        const self: Value = super(...values);
        bind?.(self);
        for (const field of fields) field(self);
        return self;
      };
      return invoke ? invoke(captured, UNSET, args, new.target, Derived.prototype, construct) : construct(args);
    }
  };
}

export function classValue(unit: Unit, node: Node, name = ""): Evaluate {
  const { isStrict } = unit, nodes: Node[] = node.body.body;
  unit.isStrict = true;
  unit.enter(Boolean(node.id) && unit.isInLoop);
  if (node.id) unit.declare(node.id.name, "const");
  const parent = node.superClass && unit.expression(node.superClass), captures = unit.captures();
  const own = nodes.find(member => member.kind === "constructor")?.value;
  const invoke = own && compileFunction(unit, own, node.superClass ? "derived" : undefined);
  const members = each(
    nodes.filter(member => member.kind !== "constructor"),
    member => ({ isStatic: member.static || member.type === "StaticBlock", define: classMember(unit, member) }),
  );
  const bind = node.id && initialise(unit, node.id.name);
  const properties = describe(unit, node, own?.params ?? [], node.id?.name ?? name);
  unit.leave();
  unit.isStrict = isStrict;
  return frame => {
    const fields: Initialiser[] = [], statics: Initialiser[] = [], captured = captures(frame);
    const value = parent ? derivedClass(invoke, captured, fields, parent(frame)) : baseClass(invoke, captured, fields);
    Object.defineProperties(value, properties);
    for (const { isStatic, define } of members) {
      const initialiser = define(frame, isStatic ? value : value.prototype);
      if (initialiser) (isStatic ? statics : fields).push(initialiser);
    }
    bind?.(frame, value);
    for (const initialiser of statics) initialiser(value);
    return value;
  };
}
