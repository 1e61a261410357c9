// Compiles expressions to closures. Those that suspend have been split into steps before they get here.

import { call, chain, deleteMember, list, member } from "./calls.ts";
import type { Evaluate } from "./code.ts";
import { defineMethod, propertyValue } from "./members.ts";
import { BINARY, UNARY } from "./operators.ts";
import { each, unsupported, type Node } from "./syntax.ts";
import { assign, copyProperties, defineField, keyOf, target, toKey } from "./targets.ts";
import type { Unit } from "./unit.ts";
import { plainSlot, propertySetter, readHidden, readName, resolve } from "./variables.ts";

export function expression(unit: Unit, node: Node, name?: string): Evaluate {
  const compile = FORMS[node.type];
  if (compile) return compile(unit, node, name);
  if (node.suspends) throw unsupported("`await` or `yield` inside a pattern or the head of a class");
  throw unsupported(`\`${unit.source.slice(node.start, node.end)}\``);
}

const binary = (unit: Unit, node: Node): Evaluate =>
  BINARY[node.operator](expression(unit, node.left), expression(unit, node.right));
const closure = (unit: Unit, node: Node, name?: string): Evaluate => unit.compilers.functionValue(unit, node, name);

const FORMS: Record<string, ((unit: Unit, node: Node, name?: string) => Evaluate) | undefined> = {
  Compiled: (_, node) => node.evaluate,
  Identifier: (unit, node) => readName(unit, node.name),
  ThisExpression: unit => readHidden(unit, "this"),
  MetaProperty: unit => readHidden(unit, "new.target"),
  ArrayExpression: (unit, node) => list(unit, node.elements),
  ObjectExpression: objectLiteral,
  FunctionExpression: closure,
  ArrowFunctionExpression: closure,
  ClassExpression: (unit, node, name) => unit.compilers.classValue(unit, node, name),
  MemberExpression: (unit, node) => member(unit, node),
  CallExpression: (unit, node) => call(unit, node),
  ChainExpression: (unit, node) => chain(unit, node.expression),
  BinaryExpression: binary,
  LogicalExpression: binary,
  UnaryExpression: unary,
  UpdateExpression: update,
  AssignmentExpression: assignment,
  TaggedTemplateExpression: (unit, node) => call(unit, taggedCall(node)),

  Literal(_, { value, regex }) {
    if (!regex) return () => value;
    const pattern = new RegExp(regex.pattern, regex.flags);
    return () => new RegExp(pattern);
  },
  TemplateLiteral(unit, node) {
    const texts = node.quasis.map(quasi => quasi.value.cooked);
    const parts = each(node.expressions, part => expression(unit, part));
    return frame => {
      let text = texts[0];
      for (let at = 0; at < parts.length; at++) text += `${parts[at](frame)}${texts[at + 1]}`;
      return text;
    };
  },
  ConditionalExpression(unit, node) {
    const [test, ifTrue, ifFalse] = each([node.test, node.consequent, node.alternate], part => expression(unit, part));
    return frame => (test(frame) ? ifTrue(frame) : ifFalse(frame));
  },
  SequenceExpression: (unit, node) =>
    each(node.expressions, part => expression(unit, part))
      .reduceRight((rest, first) => frame => (first(frame), rest(frame))),
  NewExpression(unit, node) {
    const type = expression(unit, node.callee), values = list(unit, node.arguments);
    return frame => new (type(frame))(...values(frame));
  },
};

/** Rewrites a tagged template as a call. */
export function taggedCall({ tag, quasi }: Node): Node {
  const raw = Object.freeze(quasi.quasis.map(part => part.value.raw));
  const cooked = quasi.quasis.map(part => part.value.cooked ?? undefined);
  const value = Object.freeze(Object.defineProperty(cooked, "raw", { value: raw }));
  const strings = { type: "Literal", value } as unknown as Node;
  return { type: "CallExpression", callee: tag, arguments: [strings, ...quasi.expressions] } as Node;
}

function unary(unit: Unit, { operator, argument }: Node): Evaluate {
  const { type, name } = argument;
  if (operator === "typeof" && type === "Identifier") return UNARY.typeof(readName(unit, name, true));
  if (operator !== "delete") return UNARY[operator](expression(unit, argument));
  if ((type === "ChainExpression" ? argument.expression.type : type) === "MemberExpression") {
    return deleteMember(unit, argument);
  }
  if (type !== "Identifier") return BINARY["||"](UNARY.void(expression(unit, argument)), () => true);
  const { variable, owner } = resolve(unit, name), isGlobal = !variable;
  return frame => {
    const object = owner?.(frame) ?? (isGlobal && globalThis);
    return object && Reflect.deleteProperty(object, name);
  };
}

/** Returns the slot of a target that is a variable of this call and can be written without checks. */
export function writableSlot(unit: Unit, node: Node): number | undefined {
  if (node.type !== "Identifier") return undefined;
  const found = resolve(unit, node.name), kind = found.variable?.kind;
  return kind === "const" || kind === "self" ? undefined : plainSlot(unit, found);
}

function update(unit: Unit, { operator, argument, prefix }: Node): Evaluate {
  const isIncrement = operator === "++", slot = writableSlot(unit, argument);
  if (slot && isIncrement) return prefix ? frame => ++frame[slot] : frame => frame[slot]++;
  const { prepare, read, write } = target(unit, argument);
  return frame => {
    prepare?.(frame);
    let value = read!(frame);
    const old = isIncrement ? value++ : value--;
    write(frame, value);
    return prefix ? value : old;
  };
}

function assignment(unit: Unit, { operator, left, right }: Node): Evaluate {
  const combine = BINARY[operator.slice(0, -1)];
  const isLogical = operator === "&&=" || operator === "||=" || operator === "??=";
  const value = expression(unit, right, operator === "=" || isLogical ? left.name : undefined);
  const slot = writableSlot(unit, left);
  if (slot && operator === "=") return frame => (frame[slot] = value(frame));
  if (slot && operator === "+=") return frame => (frame[slot] += value(frame));
  if (operator === "=" && left.type === "MemberExpression" && left.object.type !== "Super") {
    const object = expression(unit, left.object), key = keyOf(unit, left.property, left.computed);
    if (unit.isStrict) return frame => (object(frame)[key(frame)] = value(frame));
    const set = propertySetter(unit);
    return frame => {
      const self = object(frame), name = key(frame), result = value(frame);
      set(self, name, result);
      return result;
    };
  }
  const place = target(unit, left), { prepare, read, write } = place;
  if (operator === "=") return assign(place, value);
  if (!isLogical) return assign(place, combine(read!, value));
  const rest = combine(read!, assign({ write }, value));
  return frame => (prepare?.(frame), rest(frame));
}

function objectLiteral(unit: Unit, { properties }: Node): Evaluate {
  const isPlain = ({ kind, method, computed, key }: Node): boolean =>
    kind === "init" && !method && !computed && !((key.name ?? key.value) in Object.prototype);
  if (properties.every(isPlain)) {
    const keys = properties.map(({ key }) => key.name ?? `${key.value}`);
    const values = each(properties, ({ key, value }) => expression(unit, value, key.name ?? `${key.value}`));
    return frame => {
      const object: Record<string, unknown> = {};
      for (let at = 0; at < keys.length; at++) object[keys[at]] = values[at](frame);
      return object;
    };
  }
  const parts = each(properties, node => objectPart(unit, node));
  return frame => {
    const object = {};
    for (const part of parts) part(frame, object);
    return object;
  };
}

function objectPart(unit: Unit, node: Node): (frame: unknown[], object: object) => void {
  if (node.type === "SpreadElement") {
    const source = expression(unit, node.argument);
    return (frame, object) => copyProperties(object, source(frame), []);
  }
  if (node.method || node.kind !== "init") return defineMethod(unit, node, true);
  if (!node.computed && node.key.start !== node.value.start && (node.key.name ?? node.key.value) === "__proto__") {
    const parent = expression(unit, node.value);
    return (frame, object) => {
      const value = parent(frame);
      if (value === null || Object(value) === value) Object.setPrototypeOf(object, value);
    };
  }
  const key = keyOf(unit, node.key, node.computed), value = expression(unit, node.value);
  const named = propertyValue(node.value);
  return (frame, object) => {
    const name = toKey(key(frame));
    defineField(object, name, named(value(frame), name));
  };
}
