// The table of `match`, which decides whether a request continues, repeats or may duplicate an earlier one.

import { match } from "../../../vm/runtime/api/retries/matching.ts";

const earlier = (request, wait, effect, others) => ({ request, wait, effect, isEqual: false, isOfSameStep: true, ...others });
const EQUAL = { isEqual: true };

const CASES = [
  ["a first request", {}, "send"],
  ["an equal one that has failed", { predecessors: [earlier("a", "missed", "none", EQUAL)] }, "continue a"],
  ["an equal one that was cancelled", { predecessors: [earlier("a", "cancelled", "possible", EQUAL)] }, "continue a"],
  ["two equal ones", { predecessors: [earlier("a", "missed", "none", EQUAL), earlier("b", "missed", "possible", EQUAL)] }, "continue b"],
  ["an equal one in this try and in an earlier one", { predecessors: [earlier("a", "missed", "none", EQUAL)], recorded: "b" }, "continue a"],
  ["an equal one in an earlier try", { predecessors: [earlier("a", "missed", "possible")], recorded: "b" }, "repeat b"],
  ["another one without an effect", { predecessors: [earlier("a", "missed", "none")] }, "send"],
  ["another one in doubt", { predecessors: [earlier("a", "missed", "possible")] }, "settle a"],
  ["another one whose credentials have expired", { predecessors: [earlier("a", "missed", "rejected")] }, "settle a"],
  ["another one in doubt, before a read", { predecessors: [earlier("a", "missed", "possible")], isHarmless: true }, "send"],
  ["another one in doubt, outside steps", { predecessors: [earlier("a", "missed", "possible")], isInStep: false }, "ask a"],
  ["another step's one in doubt", { predecessors: [earlier("a", "missed", "possible", { isOfSameStep: false })] }, "ask a"],
  ["another one that was aborted", { predecessors: [earlier("a", "aborted", "possible")] }, "ask a"],
  ["another one that was cancelled", { predecessors: [earlier("a", "missed", "possible"), earlier("b", "cancelled", "possible")] }, "ask b"],
  ["another one that was withdrawn", { predecessors: [earlier("a", "withdrawn", "possible")] }, "send"],
  ["an equal one that has succeeded before a failure", { completed: "a" }, "ask a"],
];

for (const [name, facts, expected] of CASES) {
  test(`${name}: ${expected}`, () => {
    const { action, earlier: request } = match({ isInStep: true, isHarmless: false, predecessors: [], ...facts });
    expect([action, request].join(" ").trim()).toBe(expected);
  });
}
