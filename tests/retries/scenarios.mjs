// Generates a scenario from a seed: the intended payments, the style of the program, and the faults.

import { Random } from "../generated/random.mjs";

/**
 * @typedef {{ user: string, account: string, payee: string, amount: number, note: string }} Payment
 * @typedef {ReturnType<typeof draw> & { seed: number, payments: Payment[] }} Scenario
 */

const PAYMENT = { user: "shop", account: "main", payee: "ann", amount: 500, note: "rent" };

/** The only field in which the payments differ, and its values. Some of them look like times or random ids. */
const DIFFERENCES = {
  header: ["account", ["acct_48213977", "acct_91730254", "acct_25586110"]],
  credentials: ["user", ["k7Qw93LxPz41", "b2Hn58VcRt07", "m9Ds16JyFe83"]],
  number: ["amount", [500, 501, 7000]],
  "long-number": ["amount", [48213977, 91730254, 25586110]],
  timestamp: ["amount", [946684800, 946684801, 946684802]],
  path: ["payee", ["ann", "bob", "eve"]],
  middle: ["note", ["rent", "fees", "wage"]],
  none: ["note", ["rent", "rent", "rent"]],
};

/** The layouts in which a step makes several payments itself. */
const SHARED_STEPS = ["single", "lanes"];

/** The weights of the faults, which project/provider.js defines. */
const PROFILES = {
  statuses: { ok: 3, unavailable: 2, "gateway-timeout": 2, throttled: 1 },
  network: { ok: 5, unavailable: 1, "gateway-timeout": 1, throttled: 1, unreachable: 1, reset: 1, dropped: 1, lost: 2, slow: 3 },
  outage: { ok: 2, "gateway-timeout": 2, lost: 1 },
};

/** @type {(random: Random, weights: Record<string, number>) => string} */
function weighted(random, weights) {
  return random.pick(Object.entries(weights).flatMap(([name, weight]) => Array(weight).fill(name)));
}

/**
 * @param {Random} random
 * @param {boolean} usesSdks
 */
function draw(random, usesSdks) {
  const choose = weights => weighted(random, weights);
  const profile = choose({ statuses: 9, network: 10, outage: 1 });
  const transport = choose(usesSdks ? { stripe: 3, openai: 2 } : { http: 3, service: 1 });
  const layout = choose({ single: 10, each: 3, keyed: 2, nested: 3, lanes: 2, outside: 3 });
  const order = choose({ sequential: 3, parallel: 3, staggered: 2, limited: 1, skipping: 2, draining: 1 });
  const isConcurrent = layout === "lanes" || ["parallel", "staggered"].includes(order);
  const count = order === "limited" || layout === "lanes" ? 3 : random.pick([2, 2, 3]);
  const faults = random.list(1, 4, () => choose(PROFILES[profile]));
  return {
    transport,
    count,
    difference: choose({ header: 4, credentials: 4, number: 3, "long-number": 3, timestamp: 1, path: 3, middle: 1, none: 4 }),
    stamp: choose({ none: 3, time: 2, uuid: 2, random: 1, pool: 1 }),
    stampPer: choose({ payment: 1, attempt: 1 }),
    auth: transport === "http" ? choose({ none: 8, nonce: 2, signature: 2, token: 1, "cached-token": 1 }) : "none",
    client: choose({ plain: 5, loop: 3, race: 1 }),
    deadline: transport === "service" ? "none" : choose({ none: 2, signal: 1, timer: 1 }),
    layout,
    order,
    queue: isConcurrent ? choose(usesSdks ? { none: 1, "p-queue": 2 } : { none: 4, chain: 1, callbacks: 1, async: 1, limiter: 1 }) : "none",
    timeout: choose({ none: 4, outer: 2, inner: layout === "nested" ? 2 : 0 }),
    ending: choose({ none: 8, otherwise: 2, resume: 2, "late-resume": 1, abort: 2, cancel: 2 }),
    attempts: random.integer(1, 3),
    interruptMs: random.pick([1000, 1000, 12_000, 35_000]),
    backoff: profile === "outage" ? "4h" : random.pick(["4s", "40s", "3m"]),
    refusal: choose({ none: 10, caught: 1, thrown: 1 }),
    refusedIndex: random.integer(0, count - 1),
    profile,
    faults: profile === "outage" ? [...faults.slice(0, 2), "outage"] : faults,
    rethrow: choose({ "at once": 2, later: 1 }),
  };
}

/** @type {(scenario: Scenario) => boolean} Whether rule 1 alone applies: Troupe resends, and no function runs again. */
export function needsOnlyResends({ profile, ending, timeout, layout, queue, deadline }) {
  // Outside steps, a timeout is a deadline for all attempts. It looks exactly like the abort after which nothing must be sent.
  if (layout === "outside" && deadline !== "none") return false;
  // A step that waits for another step's request has no resend of its own that would hold its timeout.
  const waitsForOthers = (layout === "nested" && timeout === "outer") || (layout !== "single" && queue !== "none");
  return profile === "statuses" && ending === "none" && (timeout === "none" || !waitsForOthers);
}

/** @type {(scenario: Scenario) => boolean} */
function skipsWrites({ layout, order }) {
  return SHARED_STEPS.includes(layout) && ["skipping", "draining"].includes(order);
}

/** @type {((scenario: Scenario) => boolean)[]} The combinations that are never generated. */
const EXCLUSIONS = [
  it => it.faults.slice(0, it.count).every(fault => fault === "ok"),
  // These have no meaning.
  it => it.transport === "service" && it.ending === "abort",
  it => it.transport === "stripe" && it.ending === "abort",
  it => it.layout === "outside" && (it.timeout !== "none" || !["none", "abort"].includes(it.ending) || it.profile === "outage"),
  // Outside steps, each request is a step of its own, so a client that repeats one asks for two payments.
  it => it.layout === "outside" && (it.client !== "plain" || ["stripe", "openai"].includes(it.transport)),
  // A step that is refused after an earlier write has no result for its undo.
  it => SHARED_STEPS.includes(it.layout) && it.ending === "cancel" && it.refusal === "thrown",
  // Undecidable: a rerun that skips the first of two equal writes looks exactly like one that repeats it.
  it => skipsWrites(it) && it.difference === "none" && !(needsOnlyResends(it) && it.auth === "none"),
  // Undecidable: after a rejection, another user's token looks like a renewed one.
  it => skipsWrites(it) && it.difference === "credentials" && it.auth.endsWith("token"),
];

/** @type {(choices: Omit<Scenario, "payments">) => Scenario} */
export function withPayments(choices) {
  const [field, values] = DIFFERENCES[choices.difference];
  return { ...choices, payments: values.slice(0, choices.count).map(value => ({ ...PAYMENT, [field]: value })) };
}

/** @type {(seed: number, usesSdks: boolean) => Scenario} */
export function generate(seed, usesSdks) {
  const random = new Random(seed);
  for (;;) {
    const scenario = withPayments({ seed, ...draw(random, usesSdks) });
    if (!EXCLUSIONS.some(excludes => excludes(scenario))) return scenario;
  }
}

/** @type {(scenario: Scenario) => string} Lists the choices that have an effect. */
export function describe(scenario) {
  const hidden = ["seed", "payments", "profile"];
  if (scenario.stamp === "none" || scenario.client === "plain") hidden.push("stampPer");
  if (scenario.refusal === "none") hidden.push("refusedIndex");
  if (!["abort", "cancel"].includes(scenario.ending)) hidden.push("interruptMs");
  if (["none", "abort", "cancel"].includes(scenario.ending)) hidden.push("attempts");
  const shown = Object.entries(scenario).filter(([name, value]) => !hidden.includes(name) && (value !== "none" || name === "difference"));
  return shown.map(([name, value]) => `${name}=${value}`).join(" ");
}
