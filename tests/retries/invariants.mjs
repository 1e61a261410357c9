// Judges a run by the payments that its author intended, and by the provider's ledger.

import { needsOnlyResends } from "./scenarios.mjs";

/**
 * @typedef {import("./scenarios.mjs").Scenario} Scenario
 * @typedef {{ at: number, key: string, intent: string, fault: string, stamp?: string, nonce?: string, status?: number, id?: string,
 *   isKeyExpired?: boolean }} Request `status` and `id` are the provider's own answer, which the fault may have replaced.
 * @typedef {{ id: string, intent: string, stamp?: string }} Effect
 * @typedef {{ index: number, id?: string, stamp?: string, isRefused?: boolean }} Receipt What the script believes about a payment.
 * @typedef {{ abandoned: number[], cause: string, at: number, requestCount: number }} Abandonment
 * @typedef {{ status: string, error?: { code: string, message: string }, intents: string[], requests: Request[],
 *   effects: Effect[], abandonments: Abandonment[], receipts: Receipt[], runs: Record<string, number>, hasUndos: boolean }} Trace
 * @typedef {(trace: Trace, scenario: Scenario) => Iterable<string>} Check Yields the violations.
 * @typedef {{ verdict: "right" | "stopped" | "wrong", violations: { invariant: string, text: string }[] }} Judgement
 */

/** @type {(trace: Trace, intent: string) => number} */
const effectCount = ({ effects }, intent) => effects.filter(effect => effect.intent === intent).length;
/** @type {(trace: Trace, intent: string) => number[]} Deliberately equal payments have the same intent. */
const indexesOf = ({ intents }, intent) => [...intents.keys()].filter(index => intents[index] === intent);
/** @type {(trace: Trace, intent: string) => boolean} */
const wasRefused = ({ requests }, intent) => requests.some(request => request.intent === intent && request.status === 402);
/** @type {(trace: Trace) => Request[]} */
const sentRequests = ({ requests }) => requests.filter(({ fault }) => fault !== "unreachable");

/** @type {Check} Different writes never share a key or an answer. */
function* separateWrites(trace) {
  const sent = sentRequests(trace);
  for (const { key, intent, status } of sent) {
    const first = sent.find(request => request.key === key);
    if (first.intent !== intent) yield `"${first.intent}" and "${intent}" share a key`;
    else if (status === 400) yield `the key of "${intent}" was reused with other contents`;
  }
  for (const { index, id } of trace.receipts) {
    const effect = trace.effects.find(it => it.id === id);
    if (!effect) continue;
    if (effect.intent !== trace.intents[index]) yield `payment ${index} got the answer to "${effect.intent}"`;
    else if (trace.receipts.some(other => other.id === id && other.index < index)) yield `two payments got the answer ${id}`;
  }
}

/** @type {Check} Each intended write takes effect at most once. */
function* noDuplicates(trace) {
  for (const { intent } of trace.effects) {
    const intended = trace.effects.some(({ id }) => intent === `refund ${id}`) ? 1 : indexesOf(trace, intent).length;
    const count = effectCount(trace, intent);
    if (count > intended) yield `"${intent}" took effect ${count} times instead of ${intended}`;
  }
}

/** @type {Check} A completed run has made every payment that was neither refused nor abandoned. */
function* noOmissions(trace) {
  if (trace.status !== "completed") return;
  const abandoned = trace.abandonments.flatMap(it => it.abandoned);
  for (const intent of trace.intents) {
    const required = wasRefused(trace, intent) ? 0 : indexesOf(trace, intent).filter(index => !abandoned.includes(index)).length;
    const count = effectCount(trace, intent);
    if (count < required) yield `the run completed, but "${intent}" took effect ${count} times instead of ${required}`;
  }
}

/** @type {Check} A saga that has ended has refunded all of its payments, or none if it completed. */
function* completeUndos(trace) {
  const isUndone = trace.hasUndos && ["cancelled", "failed"].includes(trace.status);
  for (const { id } of trace.effects.filter(({ intent }) => trace.intents.includes(intent))) {
    const isRefunded = effectCount(trace, `refund ${id}`) > 0;
    if (isUndone && !isRefunded) yield `the run is ${trace.status}, but ${id} was not refunded`;
    if (trace.status === "completed" && isRefunded) yield `the run completed, but ${id} was refunded`;
  }
}

/** @type {Check} The script holds the values that the receiver got. */
function* sameValues(trace) {
  for (const { index, id, stamp, isRefused } of trace.receipts) {
    const effect = trace.effects.find(it => it.id === id);
    if (isRefused) {
      if (!wasRefused(trace, trace.intents[index])) yield `payment ${index} counts as refused, but was not`;
    } else if (!effect) yield `payment ${index} holds ${id}, which is not in the ledger`;
    else if (effect.stamp !== stamp) yield `payment ${index} holds "${stamp}", but the provider got "${effect.stamp}"`;
  }
}

/** @type {Check} With only transient statuses and enough attempts, each function runs once and nothing is suspended. */
function* noReruns({ requests, runs, status, error }, scenario) {
  // The duplicate of a keyed step repeats what was refused.
  const isRefusalFinal = scenario.refusal === "caught" && scenario.layout !== "keyed";
  const hasOtherFailure = requests.some(it => it.status === 401 || (it.status === 402 && !isRefusalFinal));
  if (!needsOnlyResends(scenario) || hasOtherFailure) return;
  if (status === "suspended") yield `transient statuses suspended the run with ${error.code}`;
  for (const [name, count] of Object.entries(runs)) {
    if (count > 1) yield `the function of "${name}" ran ${count} times`;
  }
}

/** @type {Check} Nothing is sent after an abort, `otherwise` or the expiry of its key. */
function* noLateRequests(trace) {
  for (const [position, { intent, isKeyExpired }] of trace.requests.entries()) {
    if (isKeyExpired) yield `"${intent}" was sent after its key had expired`;
    const earlier = trace.abandonments.filter(({ requestCount }) => requestCount <= position);
    const causes = indexesOf(trace, intent).map(index => earlier.find(({ abandoned }) => abandoned.includes(index))?.cause);
    if (causes.length > 0 && causes.every(Boolean)) yield `"${intent}" was sent after ${causes[0]}`;
  }
}

/** @type {Check} A repeated nonce never accompanies other contents. A random id in the body is a nonce too. */
function* uniqueNonces(trace, scenario) {
  const hasRandomStamps = !["none", "time"].includes(scenario.stamp);
  const contentsByNonce = new Map();
  for (const { intent, stamp, nonce } of sentRequests(trace)) {
    const contents = `${intent} ${stamp}`.trim();
    for (const value of [nonce, hasRandomStamps && stamp].filter(Boolean)) {
      const earlier = contentsByNonce.get(value) ?? contents;
      if (earlier !== contents) yield `the nonce ${value} accompanied "${earlier}" and "${contents}"`;
      contentsByNonce.set(value, contents);
    }
  }
}

/** @type {(trace: Trace) => boolean} Whether a payment was performed, and all answers to it were lost. */
function hasUnknownEffect({ effects, requests }) {
  return effects.some(({ intent }) => requests.filter(it => it.intent === intent).every(({ fault }) => fault === "lost"));
}

/** @type {Check} A run that hangs or fails for no reason would satisfy all other checks. */
function* progress(trace, { ending, layout, order }) {
  if (trace.status === "waiting") yield "the run neither ends nor is suspended";
  if (trace.status === "cancelled" && ending !== "cancel") yield "the run has cancelled itself";
  // Outside steps, nothing retries after the client's own deadline. Like the timeout of a wait, it counts as a refusal.
  const isOwnDeadline = layout === "outside" && /^(Abort|Timeout)Error/.test(trace.error?.message);
  const hasRefusal = isOwnDeadline || trace.intents.some(intent => wasRefused(trace, intent));
  // A step throws once the attempts that its author has allowed were all turned away. A step beside it may still be in doubt.
  const isInDoubt = order === "sequential" && hasUnknownEffect(trace);
  const isUsedUp = ending.endsWith("resume") && trace.requests.some(({ fault }) => fault !== "ok") && !isInDoubt;
  if (trace.status === "failed" && !hasRefusal && !isUsedUp) yield "the run failed without a refusal";
}

const INVARIANTS = {
  1: [separateWrites],
  2: [noDuplicates, noOmissions, completeUndos],
  3: [sameValues],
  4: [noReruns],
  5: [noLateRequests],
  6: [uniqueNonces],
  progress: [progress],
};

/** @type {(trace: Trace, scenario: Scenario) => Judgement} */
export function judge(trace, scenario) {
  const violations = [];
  for (const [invariant, checks] of Object.entries(INVARIANTS)) {
    for (const check of checks) {
      for (const text of new Set(check(trace, scenario))) violations.push({ invariant, check, text });
    }
  }
  if (violations.length === 0) return { verdict: trace.status === "suspended" ? "stopped" : "right", violations };
  return { verdict: "wrong", violations };
}
