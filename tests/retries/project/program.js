// The program of a scenario: arranges its payments in steps, and records what it believes about them.

import { emit, saga, sleep, state, step } from "troupe";
import { TRANSPORTS, pay, refund } from "./clients.js";
import { ORDERS, QUEUES } from "./traversals.js";

/** @typedef {import("../scenarios.mjs").Scenario} Scenario */

const ENOUGH_ATTEMPTS = 20;

/** @type {(scenario: Scenario) => boolean} A step with several payments cannot be undone if one is refused. */
function hasUndos({ ending, refusal, layout }) {
  return ending === "cancel" || (ending === "none" && refusal === "thrown" && !["single", "lanes", "outside"].includes(layout));
}

/** @type {(scenario: Scenario, indexes: number[], level: "outer" | "inner") => object} */
function stepOptions(scenario, indexes, level) {
  const { ending, backoff, layout } = scenario;
  const attempts = ["otherwise", "resume", "late-resume"].includes(ending) ? scenario.attempts : ENOUGH_ATTEMPTS;
  const options = { retry: { attempts, backoff, most: "12h" } };
  if (scenario.timeout === level) options.timeout = "30s";
  if (ending === "otherwise") {
    options.otherwise = () => {
      emit({ abandoned: indexes, cause: "`otherwise`" });
      return [];
    };
  }
  if (hasUndos(scenario) && (layout !== "nested" || level === "inner")) {
    options.undo = async result => {
      for (const { id } of [result].flat()) if (id) await refund(id, scenario);
    };
  }
  return options;
}

/** @type {(scenario: Scenario, payOne: (index: number) => Promise<object>, beliefs: object) => Promise<unknown>} */
function payAll(scenario, payOne, beliefs) {
  const all = [...scenario.payments.keys()];
  const traversal = visit => ORDERS[scenario.order](all, visit);
  const keep = result => beliefs.receipts.push(...[result].flat(2));
  const counted = (name, body) => () => {
    beliefs.runs[name] = (beliefs.runs[name] ?? 0) + 1;
    return body();
  };
  const stepForAll = visit => step("pay all", counted("pay all", traversal(visit)), stepOptions(scenario, all, "outer"));
  const bodyFor = index => counted(`pay ${index}`, () => payOne(index));
  const stepFor = (index, level) => step(`pay ${index}`, bodyFor(index), stepOptions(scenario, [index], level));
  const keyedStep = index => step("pay", bodyFor(index), { ...stepOptions(scenario, [index], "outer"), key: index });
  const lane = indexes => {
    const name = `pay ${indexes}`;
    return step(name, counted(name, ORDERS[scenario.order](indexes, payOne)), stepOptions(scenario, indexes, "outer")).then(keep);
  };
  const layouts = {
    lanes: () => Promise.all([[0, 2], [1]].map(lane)),
    single: () => stepForAll(payOne).then(keep),
    nested: () => stepForAll(index => stepFor(index, "inner")).then(keep),
    each: traversal(index => stepFor(index, "outer").then(keep)),
    outside: traversal(index => payOne(index).then(keep)),
    async keyed() {
      await traversal(index => keyedStep(index).then(keep))();
      // After `otherwise`, a duplicate would be a new request to pay.
      if (scenario.ending !== "otherwise") keep(await keyedStep(0));
    },
  };
  return layouts[scenario.layout]();
}

/** @type {(scenario: Scenario) => AbortSignal} */
function abortLater({ payments, interruptMs }) {
  const controller = new AbortController();
  setTimeout(() => {
    emit({ abandoned: [...payments.keys()], cause: "an abort" });
    controller.abort();
  }, interruptMs);
  return controller.signal;
}

/** @param {Scenario} scenario */
export async function runProgram(scenario, transports = TRANSPORTS, queues = QUEUES) {
  const beliefs = state({ receipts: [], runs: {}, hasUndos: hasUndos(scenario) });
  const signal = scenario.ending === "abort" ? abortLater(scenario) : undefined;
  const enqueue = queues[scenario.queue]();
  const payOne = index => enqueue(() => pay(index, scenario, transports[scenario.transport], signal));
  const work = () => payAll(scenario, payOne, beliefs);
  try {
    await (beliefs.hasUndos ? saga(work) : work());
  } catch (error) {
    if (!signal?.aborted) throw error;
  }
  // The end of the run would hide a resend that is still scheduled.
  if (signal || scenario.ending === "otherwise") await sleep(scenario.profile === "outage" ? "1d" : "15m");
}
