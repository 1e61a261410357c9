// Judges a run under faults by the outcome of the same program in Node.js without faults.

/**
 * @typedef {{ status: string, result?: unknown, error?: string, fields: { total: number, notes: string[] }, emitted: unknown[],
 *   ledger: string[] }} Outcome
 * @typedef {{ code: string, message: string, followsFault: boolean }} Stop
 * @typedef {Outcome & { stops: Stop[], unresolved: string[], requests: import("./project/receivers.js").Receivers["requests"] }} Trace
 * @typedef {{ kind: "repeated" | "missing" | "values" | "ending" | "needless stop", text: string }} Violation
 */

/** @type {<T>(items: T[], others: T[]) => T[]} Returns the items that remain if each of the others cancels one. */
function surplus(items, others) {
  const remaining = [...others];
  return items.filter(item => {
    const at = remaining.indexOf(item);
    if (at >= 0) remaining.splice(at, 1);
    return at < 0;
  });
}

/** @type {(trace: Trace, intended: Outcome) => Iterable<Violation>} What no later decision can repair. */
function* damage(trace, intended) {
  for (const intent of surplus(trace.ledger, intended.ledger)) yield { kind: "repeated", text: `"${intent}" took effect once too often` };
  for (const value of surplus(trace.emitted, intended.emitted)) yield { kind: "values", text: `"${value}" was emitted once too often` };
  const needless = trace.stops.find(({ followsFault }) => !followsFault);
  if (needless) yield { kind: "needless stop", text: `${needless.code} before any fault: ${needless.message}` };
}

/** @type {(trace: Trace, intended: Outcome, excused: string[]) => Iterable<Violation>} */
function* differences(trace, intended, excused) {
  const hasSameError = intended.error === undefined || trace.error?.includes(intended.error);
  if (trace.status !== intended.status || !hasSameError) {
    yield { kind: "ending", text: `the run is ${trace.status} instead of ${intended.status}: ${trace.error}` };
  }
  for (const intent of surplus(intended.ledger, [...trace.ledger, ...excused])) yield { kind: "missing", text: `"${intent}" was not performed` };
  // Faults may change the order of concurrent work.
  const [actual, expected] = [trace, intended].map(({ result, fields, emitted }) =>
    JSON.stringify({ result, total: fields.total, notes: fields.notes.toSorted(), emitted: emitted.toSorted() }));
  if (actual !== expected) yield { kind: "values", text: `${actual} instead of ${expected}` };
}

/** @type {(trace: Trace, intended: Outcome, background: string[]) => { verdict: string, violations: Violation[] }} */
export function judge(trace, intended, background) {
  // The end of a run may give up on a write that nothing awaits, if a fault has delayed it and the run reports that.
  const hasFaults = trace.requests.some(({ fault }) => fault);
  const excused = hasFaults && trace.unresolved.length > 0 ? surplus(background, trace.ledger) : [];
  const isStopped = trace.status === "suspended";
  const violations = [...damage(trace, intended), ...(isStopped ? [] : differences(trace, intended, excused))];
  if (violations.length > 0) return { verdict: "wrong", violations };
  if (isStopped || excused.length > 0) return { verdict: "stopped", violations };
  return { verdict: trace.stops.length > 0 ? "rescued" : "right", violations };
}
