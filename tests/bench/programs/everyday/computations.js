// The computation of each workload, with canned responses instead of requests.
import { addToCart, workflows } from "./app.js";
import { chat, contacts, lines, order } from "./data.js";

const same = sample => sample;
const responses = { page: contacts(same), model: chat(same), charge: '{"amount":"1.00"}' };
const step = async name => JSON.parse(responses[name] ?? "{}");
const cart = [...lines];

export const computations = {
  cart: { times: 100, run: () => addToCart(cart, lines[1]) },
  checkout: { times: 50, run: () => workflows.Checkout({ order }, step) },
  import: { times: 3, run: () => workflows.Import({}, step) },
};

/** Repeats a computation as often as fits in a turn, and returns its last result. */
export async function repeat(name) {
  const { times, run } = computations[name];
  for (let round = 1; round < times; round++) await run();
  return run();
}
