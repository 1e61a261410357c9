// The clients with which a program sends one payment: generated values, credentials, deadlines and retry loops.

import { service, sleep } from "troupe";

/**
 * @typedef {import("../scenarios.mjs").Scenario} Scenario
 * @typedef {import("../scenarios.mjs").Payment & { stamp: string }} Order
 * @typedef {(order: Order, scenario: Scenario, signal?: AbortSignal) => Promise<{ id: string }>} Transport
 */

export const DEADLINE_MS = 20_000;
const CLIENT_ATTEMPTS = 3;
const bank = service("Bank");
const tokens = new Map();
let pool = [];

const STAMPS = {
  none: () => "",
  time: () => String(Date.now()),
  uuid: () => crypto.randomUUID(),
  random: () => String(Math.floor(Math.random() * 1e12)),
  pool() {
    if (pool.length === 0) pool = Array.from({ length: 4 }, () => crypto.randomUUID());
    return pool.pop();
  },
};

/** @type {(path: string, body: object, options?: RequestInit) => Promise<any>} */
async function post(path, body, options) {
  const response = await fetch(`https://bank.example/${path}`, { method: "POST", body: JSON.stringify(body), ...options });
  if (!response.ok) throw Object.assign(new Error(`status ${response.status}`), { status: response.status });
  return response.json();
}

/** @type {(user: string, auth: string) => Promise<string>} */
async function tokenOf(user, auth) {
  const cached = tokens.get(user);
  if (auth === "cached-token" && cached?.expiresAt > Date.now()) return cached.token;
  const { token, lifetimeMs } = await post("token", { user });
  tokens.set(user, { token, expiresAt: Date.now() + lifetimeMs });
  return token;
}

/** @type {Record<string, Transport>} */
export const TRANSPORTS = {
  service: order => bank.pay(order),
  async http({ user, account, payee, ...body }, { auth }, signal) {
    const credential = auth.endsWith("token") ? await tokenOf(user, auth) : user;
    const headers = { authorization: `Bearer ${credential}`, "x-account": account };
    if (auth === "nonce" || auth === "signature") headers["x-nonce"] = crypto.randomUUID();
    if (auth === "signature") {
      headers["x-timestamp"] = String(Date.now());
      headers["x-signature"] = [headers["x-timestamp"], headers["x-nonce"], body.amount, body.stamp].join("/");
    }
    return post(`v1/customers/${payee}/payments`, body, { headers, signal });
  },
};

/** @type {(id: string, scenario: Scenario) => Promise<unknown>} */
export function refund(id, { transport }) {
  return transport === "service" ? bank.refund({ refund: id }) : post("refunds", { refund: id });
}

/** @type {<T>(deadline: string, outer: AbortSignal | undefined, send: (signal?: AbortSignal) => Promise<T>) => Promise<T>} */
function withDeadline(deadline, outer, send) {
  if (deadline === "none") return send(outer);
  const sendWith = signal => send(outer ? AbortSignal.any([outer, signal]) : signal);
  if (deadline === "signal") return sendWith(AbortSignal.timeout(DEADLINE_MS));
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), DEADLINE_MS);
  return sendWith(controller.signal).finally(() => clearTimeout(timer));
}

/** @type {<T>(attempt: () => Promise<T>, signal?: AbortSignal) => Promise<T>} */
async function retryLoop(attempt, signal) {
  for (let number = 1; ; number++) {
    try {
      return await attempt();
    } catch (error) {
      const isFinal = [400, 402].includes(error.status ?? error.statusCode);
      if (isFinal || signal?.aborted || number === CLIENT_ATTEMPTS) throw error;
      await sleep(1000 + Math.floor(Math.random() * 1000));
    }
  }
}

async function expire() {
  await sleep(15_000);
  throw new Error("no answer in time");
}

const CLIENTS = {
  plain: attempt => attempt(),
  loop: retryLoop,
  race: (attempt, signal) => retryLoop(() => Promise.race([attempt(), expire()]), signal),
};

/** @type {(index: number, scenario: Scenario, transport: Transport, signal?: AbortSignal) => Promise<import("../invariants.mjs").Receipt>} */
export async function pay(index, scenario, transport, signal) {
  const payment = scenario.payments[index];
  const padding = scenario.difference === "middle" ? ".".repeat(8500) : "";
  const fixedStamp = scenario.stampPer === "payment" ? STAMPS[scenario.stamp]() : undefined;
  const attempt = async () => {
    const stamp = fixedStamp ?? STAMPS[scenario.stamp]();
    const order = { ...payment, note: padding + payment.note + padding, stamp };
    const { id } = await withDeadline(scenario.deadline, signal, combined => transport(order, scenario, combined));
    return { index, id, stamp };
  };
  try {
    return await CLIENTS[scenario.client](attempt, signal);
  } catch (error) {
    if (scenario.refusal === "caught" && (error.status ?? error.statusCode) === 402) return { index, isRefused: true };
    // After a wait, a step can no longer undo a timeout, and must run its function again.
    if (scenario.rethrow === "later" && !signal?.aborted && (error.status ?? error.statusCode) === undefined) await sleep(1);
    throw error;
  }
}
