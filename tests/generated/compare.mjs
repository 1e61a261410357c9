// Compares the outcome of a program in Troupe with its log in Node.js.

/**
 * @typedef {object} Difference
 * @property {string} kind Shrinking preserves it, so that it does not drift to an unrelated compile error.
 * @property {string} detail
 */

/** @type {(expected: string[], outcome: import("./troupe.mjs").Outcome) => Difference | undefined} */
export function compare(expected, outcome) {
  if (outcome.failure) return { kind: outcome.failure, detail: outcome.detail };
  const { log } = outcome;
  if (log.length === expected.length && log.every((line, index) => line === expected[index])) return undefined;
  return { kind: "different log", detail: `expected: ${expected.join(" ")}\nactual:   ${log.join(" ")}` };
}
