// The clients of the programs with real packages. Each returns the id of its write.

import OpenAI from "openai";
import Stripe from "stripe";

let bank;
let forge;

/** @type {(route: string, item: string, via?: string) => Promise<string>} */
export async function stripe(route, item, via) {
  bank ??= new Stripe("unused", { host: "bank.example", httpClient: Stripe.createFetchHttpClient((...all) => fetch(...all)) });
  const transaction = { amount: 500, currency: "eur", description: JSON.stringify({ route, item, via }) };
  return (await bank.customers.createBalanceTransaction(route, transaction)).id;
}

/** @type {(route: string, item: string, via?: string) => Promise<string>} */
export async function openai(route, item, via) {
  // Its own retries have no keys, and would repeat an effect in Node.js too.
  forge ??= new OpenAI({ apiKey: "unused", baseURL: "https://forge.example", maxRetries: 0, fetch: (...all) => fetch(...all) });
  return (await forge.post(`/${route}`, { body: { route, item, via } })).id;
}
