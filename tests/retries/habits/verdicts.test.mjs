// Damages a correct trace in one way at a time, and expects the verdict that its author would give.

import { deepStrictEqual } from "node:assert";
import { test } from "node:test";
import { judge } from "./verdicts.mjs";

const INTENDED = { status: "completed", result: 5, fields: { total: 5, notes: ["a", "b"] }, emitted: ["paid"], ledger: ["mail", "mail", "audit"] };
const STOP = { code: "E0362", message: "in doubt", followsFault: true };
const WITHOUT_AUDIT = { ledger: ["mail", "mail"] };
const FAULTY = { requests: [{ intent: "audit", fault: "outage" }] };
const REPORTED = { unresolved: ["cut off: audit"] };

const CASES = [
  ["the intended outcome", {}, "right"],
  ["another order", { ledger: ["audit", "mail", "mail"], fields: { total: 5, notes: ["b", "a"] } }, "right"],
  ["a stop that a resume ends", { stops: [STOP] }, "rescued"],
  ["a stop before the remaining writes", { status: "suspended", stops: [STOP], ledger: ["mail"] }, "stopped"],
  ["a stop after a repeated write", { status: "suspended", stops: [STOP], ledger: ["audit", "audit"] }, "repeated"],
  ["a stop after a repeated emit", { status: "suspended", stops: [STOP], emitted: ["paid", "paid"] }, "values"],
  ["a stop without a fault", { stops: [{ ...STOP, followsFault: false }] }, "needless stop"],
  ["one of two equal writes", { ledger: ["mail", "audit"] }, "missing"],
  ["a doubled assignment", { fields: { total: 10, notes: ["a", "b"] } }, "values"],
  ["another result", { result: 6 }, "values"],
  ["a failure", { status: "failed", error: "status 400" }, "ending"],
  ["a run that hangs", { status: "waiting" }, "ending"],
  ["background work that is reported after a fault", { ...WITHOUT_AUDIT, ...FAULTY, ...REPORTED }, "stopped"],
  ["background work that is dropped silently", { ...WITHOUT_AUDIT, ...FAULTY }, "missing"],
  ["background work that is dropped without a fault", { ...WITHOUT_AUDIT, ...REPORTED }, "missing"],
  ["awaited work that is only reported", { ledger: ["mail", "audit"], ...FAULTY, ...REPORTED }, "missing"],
];

for (const [name, changes, expected] of CASES) {
  test(name, () => {
    const { verdict, violations } = judge({ ...INTENDED, stops: [], unresolved: [], requests: [], ...changes }, INTENDED, ["audit"]);
    deepStrictEqual(verdict === "wrong" ? violations.map(({ kind }) => kind) : [verdict], [expected]);
  });
}
