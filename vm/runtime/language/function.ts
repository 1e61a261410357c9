// The `Function` constructor, to which the compiler sends direct calls. It turns the text into closures, so a
// generated function is stored, replayed and migrated like any other value.
// @triggers Function()

import { classValue } from "./interpreter/classes.ts";
import { expression } from "./interpreter/expressions.ts";
import { functionValue } from "./interpreter/functions.ts";
import { parse } from "./interpreter/syntax.ts";
import { Unit, type Compilers } from "./interpreter/unit.ts";

/** Returns a replacement for the constructor of the kind of function that `keyword` declares. */
function constructorFor(keyword: string, sample: object): FunctionConstructor {
  const { name, prototype } = sample.constructor;
  function construct(...texts: unknown[]): unknown {
    const parts = texts.map(text => `${text}`), body = parts.pop() ?? "";
    const head = `${keyword} anonymous(${parts.join()}\n) `, source = `${head}{\n${body}\n}`;
    const [node, extra] = parse(source).body;
    if (extra || node.body.start !== head.length) {
      throw new SyntaxError("the parameters and the body of a function must each be complete");
    }
    const unit = new Unit(compilers, source);
    return functionValue(unit, node)(unit.finish().blank);
  }
  const properties = { name: { value: name }, prototype: { value: prototype } };
  return Object.defineProperties(construct, properties) as FunctionConstructor;
}

export const compile = constructorFor("function", () => {});

const constructors = [
  compile,
  constructorFor("async function", async () => {}),
  constructorFor("function*", function* () {}),
  constructorFor("async function*", async function* () {}),
];
const compilers: Compilers = { expression, functionValue, classValue, constructors };

// The other three have no global name, so a script finds them here. Libraries only test whether `Function` throws.
for (const value of constructors.slice(1)) Object.defineProperty(value.prototype, "constructor", { value });

/** Returns the callee for a variable that is named `Function`. */
export function select(value: unknown): unknown {
  return value === Function ? compile : value;
}
