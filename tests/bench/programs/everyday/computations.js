// The computation of each workload, with canned responses instead of requests.
import { addToCart, workflows } from "./app.js";
import { chat, contacts, lines, order } from "./data.js";
import { operations } from "./operations.js";

const same = sample => sample;
const responses = { page: contacts(same), model: chat(same), charge: '{"amount":"1.00"}' };
const step = async name => JSON.parse(responses[name] ?? "{}");
const cart = [...lines];

export const computations = {
  cart: () => addToCart(cart, lines[1]),
  checkout: () => workflows.Checkout({ order }, step),
  import: () => workflows.Import({}, step),
};

/** Repeats a computation or an operation, and returns its last result. */
export async function repeat(name, times) {
  const run = computations[name] ?? operations[name];
  for (let round = 1; round < times; round++) await run();
  return run();
}
