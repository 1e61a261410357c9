// Damages a correct trace in one way at a time, and expects exactly the invariant that forbids it.

import { deepStrictEqual, strictEqual } from "node:assert";
import { test } from "node:test";
import { judge } from "./invariants.mjs";

const SCENARIO = { profile: "statuses", ending: "none", timeout: "none", stamp: "none", client: "plain" };

/** @returns {import("./invariants.mjs").Trace} */
function correctTrace() {
  const intents = ["ann", "bob"];
  return {
    status: "completed",
    intents,
    requests: intents.map(intent => ({ at: 0, key: intent, nonce: intent, intent, fault: "ok", status: 200 })),
    effects: intents.map(intent => ({ id: intent, intent })),
    receipts: intents.map((id, index) => ({ id, index })),
    runs: { pay: 1 },
    abandonments: [],
    hasUndos: false,
  };
}

const DAMAGES = [
  ["1", "a shared key", trace => (trace.requests[1].key = "ann")],
  ["1", "a shared answer", trace => (trace.receipts[1].id = "ann")],
  ["2", "a duplicate", trace => trace.effects.push({ id: "again", intent: "ann" })],
  ["2", "an omission", trace => trace.intents.push("eve")],
  ["2", "a needless refund", trace => trace.effects.push({ id: "back", intent: "refund ann" })],
  ["3", "another value", trace => (trace.receipts[0].stamp = "later")],
  ["3", "an invented refusal", trace => (trace.receipts[0] = { index: 0, isRefused: true })],
  ["4", "a rerun", trace => trace.runs.pay++],
  ["4", "a suspension", trace => Object.assign(trace, { status: "suspended", error: { code: "E0364" } })],
  ["5", "an expired key", trace => (trace.requests[1].isKeyExpired = true)],
  ["5", "an abandoned request", trace => trace.abandonments.push({ abandoned: [1], cause: "`otherwise`", requestCount: 1 })],
  ["6", "a reused nonce", trace => (trace.requests[1].nonce = "ann")],
  ["progress", "a hang", trace => (trace.status = "waiting")],
];

test("a correct trace is right", () => strictEqual(judge(correctTrace(), SCENARIO).verdict, "right"));

for (const [invariant, name, damage] of DAMAGES) {
  test(`${name} violates invariant ${invariant}`, () => {
    const trace = correctTrace();
    damage(trace);
    const { verdict, violations } = judge(trace, SCENARIO);
    deepStrictEqual([verdict, ...violations.map(it => it.invariant)], ["wrong", invariant]);
  });
}

test("a cancelled saga without refunds is wrong", () => {
  const trace = { ...correctTrace(), status: "cancelled", hasUndos: true };
  strictEqual(judge(trace, { ...SCENARIO, ending: "cancel" }).verdict, "wrong");
});
