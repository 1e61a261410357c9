// The ways in which the generated programs pay. Each charges the given id once, and returns what its refund needs.

import { remote, service, sleep, step } from "troupe";
import { Client } from "pay";

const bank = service("Bank"), client = new Client();

async function request(method, path, body, headers) {
  const response = await fetch(`http://bank/${path}`, { method, headers, body: body && JSON.stringify(body) });
  if (!response.ok) throw new Error(`${path}: ${response.status}`);
  return response.json();
}

export const post = (path, body, headers) => request("POST", path, body, headers);
const charge = (id, extra, headers) => post("charges", { id, ...extra }, headers);
const nanoid = () => Array.from(crypto.getRandomValues(new Uint8Array(21)), byte => "abcdefghijkmnopqrstuvwxyz0123456"[byte % 32]).join("");

export const refund = ({ id, charge }) => post("refunds", { id, charge });
export const refundAll = async charges => {
  for (const one of charges) await refund(one);
};

export const plain = id => charge(id);
export const stamped = id => charge(id, { at: Date.now(), text: new Date().toISOString() });
export const referenced = id => charge(id, { reference: nanoid() });
export const signed = id => charge(id, {}, { "x-timestamp": String(Date.now()), "x-nonce": crypto.randomUUID() });
export const unkeyed = id => charge(id, { ignoresKeys: true });
export const bySdk = id => client.charge(id);
export const byService = id => bank.charge({ id });

export async function withUuid(id) {
  const intent = crypto.randomUUID();
  await request("PUT", `intents/${intent}`, { id });
  return post(`intents/${intent}/charges`, { id });
}

export async function withToken(id) {
  const { token } = await post("token", { id });
  return charge(id, {}, { authorization: `Bearer ${token}` });
}

export async function polled(id) {
  const result = await charge(id);
  while (!(await request("GET", "status")).isReady) await sleep(200);
  return result;
}

export async function nested(id) {
  const result = await step("charge", () => stamped(id));
  await post("receipts", { id });
  return result;
}

export async function credited(id) {
  await remote("Balance", id).add(1);
  await post("receipts", { id });
  return id;
}
export const debit = id => remote("Balance", id).add(-1);

/** The list that the bank returns shrinks between tries. */
export async function unpaid(first) {
  const charges = [];
  for (const id of await request("GET", `unpaid?first=${first}`)) charges.push(await stamped(id));
  return charges;
}

/** So does a list in a variable, which the step changes. */
export function queue(first) {
  const [left, charges] = [[first, first + 1, first + 2], []];
  return async () => {
    while (left.length > 0) {
      charges.push(await charge(left[0]));
      left.shift();
    }
    return charges;
  };
}

export const concurrent = first => Promise.all([0, 1, 2].map(async n => {
  await post("receipts", { id: first + n });
  return stamped(first + n);
}));

export async function agent(first) {
  const charges = [];
  for (;;) {
    const { tool } = await post("model", { id: first, done: charges.length, today: new Date().toISOString() });
    if (tool === undefined) return charges;
    charges.push(await step("tool", () => charge(tool), { repeat: true }));
  }
}

/** A mistake: a retry describes the same charge differently. */
export function changing(id) {
  let status = "new";
  return async () => {
    const result = await charge(id, { status });
    status = "paid";
    await post("receipts", { id });
    return result;
  };
}
