// The workflow of the scenarios with real packages, which keep their default retries.

import OpenAI from "openai";
import PQueue from "p-queue";
import Stripe from "stripe";
import { workflow } from "troupe";
import { DEADLINE_MS } from "./clients.js";
import { runProgram } from "./program.js";
import { QUEUES } from "./traversals.js";

let stripe;
let openai;

/** @type {Record<string, import("./clients.js").Transport>} */
const transports = {
  stripe({ user, account, payee, amount, note, stamp }, { deadline }) {
    stripe ??= new Stripe("unused", { host: "bank.example", timeout: deadline === "none" ? undefined : DEADLINE_MS });
    const transaction = { amount, currency: "eur", description: note, metadata: { stamp } };
    return stripe.customers.createBalanceTransaction(payee, transaction, { apiKey: user, stripeAccount: account });
  },
  openai({ user, account, ...order }, _scenario, signal) {
    openai ??= new OpenAI({ apiKey: "unused", baseURL: "https://bank.example/v1" });
    const messages = [{ role: "user", content: JSON.stringify(order) }];
    const headers = { authorization: `Bearer ${user}`, "x-account": account };
    return openai.chat.completions.create({ model: "teller", messages }, { headers, signal });
  },
};

function packageQueue() {
  const queue = new PQueue({ concurrency: 1 });
  return task => queue.add(task);
}

export const Payments = workflow(async scenario => runProgram(scenario, transports, { ...QUEUES, "p-queue": packageQueue }));
