// Runs one program on the virtual clock, acts as its operator, and returns what happened.

import { Receivers } from "./receivers.js";

const HOUR_MS = 3_600_000;
/** Longer than all lasting faults of a program. */
const HORIZON_MS = 30 * 24 * HOUR_MS;
const RESUMES_MAX = 12;

/** @type {(answer: import("./receivers.js").Answer) => object} */
function replyOf({ status, body, isUnsent }) {
  if (!status) return { type: "error", code: "E-http-connection", message: "the connection failed", passing: true, sent: !isUnsent };
  return { status, headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
}

/** @type {(stopped: object[], receivers: Receivers) => object | undefined} Looks up a write in doubt, by the key in the stop's message. */
function decisionFor(stopped, { requests }) {
  const [{ error }] = stopped;
  // A decision would apply to every suspended run.
  if (stopped.length > 1 || error.code !== "E0362") return undefined;
  const attempts = requests.filter(({ key }) => error.message.includes(key));
  if (attempts.length === 0) return undefined;
  const performed = attempts.find(({ id }) => id);
  return performed ? { answer: { id: performed.id } } : { resend: true };
}

/** @type {(Main: Function, program: import("../programs.mjs").Program) => import("../verdicts.mjs").Trace} */
export function simulate(Main, { seed, faults }) {
  const worker = new Main({ seed });
  const receivers = new Receivers(faults);
  let now = 0;
  worker.answer("Http", (request, { key }) => replyOf(receivers.receive(request, request.headers?.["idempotency-key"] ?? key, now)));
  const stops = [];
  const suspended = () => [worker, ...worker.children].filter(({ status }) => status === "suspended");
  const isActive = () => ["waiting", "suspended"].includes(worker.status);
  while (isActive() && now < HORIZON_MS && stops.length < RESUMES_MAX) {
    const stopped = suspended();
    if (stopped.length === 0) {
      const tickMs = now < 48 * HOUR_MS ? HOUR_MS : 12 * HOUR_MS;
      worker.advance(tickMs);
      now += tickMs;
      continue;
    }
    const [{ error }] = stopped;
    stops.push({ code: error.code, message: error.message, followsFault: receivers.requests.some(({ fault }) => fault) });
    receivers.repair();
    worker.resume(decisionFor(stopped, receivers));
  }
  const { result, error, unresolved } = worker;
  const emitted = worker.emitted.filter(({ to }) => to === "outbox").map(({ message }) => message);
  const status = isActive() && suspended().length > 0 ? "suspended" : worker.status;
  const { ledger, requests } = receivers;
  return { status, result, error: error?.message, fields: worker.getState(), emitted, ledger, requests, stops, unresolved };
}
