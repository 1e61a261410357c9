// Generates destructuring patterns, and values that fit them.

import { binding, commaList, optional, render, text } from "../syntax.mjs";
import { distinctNames, divide, readable } from "./context.mjs";
import { computedKey, expression, iterable, target } from "./expressions.mjs";
import { typeOf } from "./scope.mjs";

/** @import { Context, Text } from "./context.mjs" */

/**
 * The structure that a pattern and its source share. A string is the name that receives a value.
 * @typedef {string | { isArray: boolean, elements: Shape[] }} Shape
 */

/** @type {(context: Context, names: string[]) => Shape} */
export function patternShape(context, names) {
  const { random } = context;
  const start = random.chance(0.2) ? random.integer(0, names.length - 1) : names.length;
  const nested = start < names.length ? [patternShape(context, names.slice(start))] : [];
  return { isArray: random.chance(0.5), elements: [...names.slice(0, start), ...nested] };
}

/** @type {(context: Context, names: string[]) => Shape} Prefers a plain name to a pattern. */
export const bindingShape = (context, names) =>
  names.length === 1 && context.random.chance(0.9) ? names[0] : patternShape(context, names);

/** @type {(shape: Shape) => string} */
const keyOf = shape => (typeof shape === "string" ? shape : "nested");

/** @type {(context: Context, shape: Shape) => Text} Generates a value to destructure, which may lack elements. */
export function source(context, shape) {
  if (typeof shape === "string") return expression(context, typeOf(shape));
  const { random } = context;
  const { isArray, elements } = shape;
  const smaller = divide(context, elements.length + 0.5);
  if (isArray && elements.every(element => typeOf(keyOf(element)) === "value") && random.chance(0.3)) return iterable(smaller);
  const isFlat = elements.every(element => typeof element === "string");
  const object = !isArray && isFlat && random.chance(0.3) && readable(context, "object");
  if (object) return object;
  const item = element => (typeof element === "string" && random.chance(0.35) ? "undefined" : source(smaller, element));
  if (isArray) return text`[${elements.map(element => [item(element), ", "])}]`;
  return text`{ ${commaList(elements.map(element => text`${keyOf(element)}: ${item(element)}`))}}`;
}

/** @type {(context: Context, shape: Shape, bind: (name: string) => Text) => Text} */
function pattern(context, shape, bind) {
  if (typeof shape === "string") return bind(shape);
  const { random } = context;
  const smaller = divide(context, shape.elements.length + 0.5);
  const elements = shape.elements.map((element, index) => {
    const isLast = index === shape.elements.length - 1;
    if (element === "o" && isLast && !shape.isArray && random.chance(0.5)) return text`...${bind(element)}`;
    const key = shape.isArray ? "" : random.chance(0.25) ? computedKey(smaller, keyOf(element)) : keyOf(element);
    const fallback = random.chance(0.6) ? optional(" = ", source(smaller, element)) : "";
    const left = pattern(smaller, element, bind);
    const item = [key === "" || key === render(left) ? "" : [key, ": "], left, fallback, ", "];
    // Removing an element of an array would give the later names values of other types.
    return shape.isArray && !isLast ? item : optional(item);
  });
  return shape.isArray ? text`[${elements}]` : text`{ ${elements}}`;
}

/** @type {(context: Context, shape: Shape) => Text} Generates a pattern for names that are declared in the scope. */
export const bindingPattern = (context, shape) =>
  pattern(context, shape, name => {
    context.scope.initialize([name]);
    return binding(name);
  });

/** @type {(context: Context, shape: Shape) => Text} A name without a writable variable goes to a temporary object. */
export const assignmentPattern = (context, shape) =>
  pattern(context, shape, name => target(divide(context, 3), typeOf(name)) ?? `({}).${name}`);

/** @param {Context} context */
export function destructuringAssignment(context) {
  const smaller = divide(context, 2);
  const shape = patternShape(context, distinctNames(context, 1, 3));
  return text`(${assignmentPattern(smaller, shape)} = ${source(smaller, shape)})`;
}
