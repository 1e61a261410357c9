// Runs one scenario on the virtual clock, acts as its operator, and returns what happened.

import { Network } from "./network.js";
import { HOUR_MS, Provider, START_MS, intentOf } from "./provider.js";

/** Longer than the backoffs of all attempts of a step. */
const HORIZON_MS = 60 * 24 * HOUR_MS;
const TICK_MIN_MS = 14_000;
const RESUMES_MAX = 6;

/** @type {(Payments: Function, scenario: import("../scenarios.mjs").Scenario) => import("../invariants.mjs").Trace} */
export function simulate(Payments, scenario) {
  const worker = new Payments({ input: scenario, seed: scenario.seed, now: START_MS });
  const provider = new Provider(scenario);
  const network = new Network(worker, provider, scenario.transport === "service" ? "Bank" : "Http");
  // Only delayed answers need short ticks.
  const firstTickMs = scenario.profile === "network" ? TICK_MIN_MS : HOUR_MS;
  let now = 0;
  const advance = ms => {
    worker.advance(ms);
    now += ms;
    network.deliverDelayed(now);
  };
  if (scenario.ending === "cancel") {
    advance(scenario.interruptMs);
    if (worker.status === "waiting") worker.cancel();
  }
  for (let resumes = 0; ; resumes++) {
    // Growing ticks cover both a timeout of seconds and an outage of days cheaply.
    const start = now;
    while (worker.status === "waiting" && now < HORIZON_MS) advance(Math.max(firstTickMs, now - start));
    if (!scenario.ending.endsWith("resume") || worker.status !== "suspended" || resumes === RESUMES_MAX) break;
    // A resume without a decision must be safe after any suspension, but only helps a step without attempts.
    if (resumes > 0 && worker.error.code !== "E0361") break;
    advance(scenario.ending === "late-resume" && resumes === 0 ? 25 * HOUR_MS : TICK_MIN_MS);
    worker.resume();
  }
  network.collect();
  const { status, error } = worker;
  return {
    status,
    error: error && { code: error.code, message: error.message },
    intents: scenario.payments.map(intentOf),
    requests: provider.requests,
    effects: provider.effects,
    abandonments: network.abandonments,
    ...worker.getState(),
  };
}
