// The `Function` constructor, to which the compiler sends direct calls. It turns the text into closures, so a
// generated function is stored, replayed and migrated like any other value.
// @triggers Function()

import { classValue } from "./interpreter/classes.ts";
import { expression } from "./interpreter/expressions.ts";
import { functionValue } from "./interpreter/functions.ts";
import { parse } from "./interpreter/syntax.ts";
import { Unit } from "./interpreter/unit.ts";

const compilers = { expression, functionValue, classValue };

export function compile(...texts: unknown[]): unknown {
  const parts = texts.map(text => `${text}`);
  const body = parts.pop() ?? "";
  const head = `function anonymous(${parts.join()}\n) `;
  const source = `${head}{\n${body}\n}`;
  const [node, extra] = parse(source).body;
  if (extra || node.body.start !== head.length) {
    throw new SyntaxError("the parameters and the body of a function must each be complete");
  }
  const unit = new Unit(compilers, source);
  return functionValue(unit, node)(unit.finish().blank);
}

/** Returns the callee for a variable that is named `Function`. */
export function select(value: unknown): unknown {
  return value === Function ? compile : value;
}
