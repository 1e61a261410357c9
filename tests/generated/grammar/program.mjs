// Generates a whole program for a position.

import { line, text } from "../syntax.mjs";
import { body } from "./blocks.mjs";
import { divide } from "./context.mjs";
import { literal } from "./expressions.mjs";
import { Scope } from "./scope.mjs";

/** @import { Context, Text } from "./context.mjs" */

/** @type {(random: import("../random.mjs").Random, isStandard: boolean) => string[]} */
function namePool(random, isStandard) {
  // Each program leaves out some types, so that the others meet more often.
  const extras = isStandard ? [["c"], ["g"], ["o"], ["k", "k", "m"], ["h"], ["s"], ["t"]] : [["c"], ["g"], ["o"]];
  return ["a", "a", "b", "f", "f", ...extras.filter(() => random.chance(0.4)).flat()];
}

/** @type {(random: import("../random.mjs").Random, position: import("../positions.mjs").Position) => Text} */
export function generate(random, position) {
  const { isStandard, isTopLevel, assignsConstants } = position;
  /** @type {Context} */
  const context = {
    settings: { random, names: namePool(random, isStandard), isStandard, assignsConstants },
    random,
    scope: new Scope(undefined, position.name === "module" ? "module" : "body"),
    permissions: { jumps: [], canAwait: position.canAwait && random.chance(isTopLevel ? 0.2 : 1) },
    privateNames: [],
    // The cost is proportional to the length of the source, so most programs are small.
    size: random.chance(0.05) ? random.integer(15, 45) : random.integer(4, 10),
  };
  if (!isTopLevel) return body(context);
  // The top level runs at deploy time, so only a closure can use its variables across waits.
  const part = divide(context, 1.5);
  const statements = body(part);
  return random.chance(0.5) ? statements : [statements, line(text`later(${literal(divide(part, 2), "async")});`)];
}
