// The inputs of the workloads, and the responses of the mock API.

export const lines = Array.from({ length: 10 }, (_, i) => ({ sku: `sku-${i}`, count: i + 1, price: `${i}9.95` }));
export const order = { email: "ann@example.com", placed: "2026-03-06T10:00:00Z", lines };

/** `text(sample)` returns the free text of a field, with the length of the sample. */
export const contacts = text => JSON.stringify(Array.from({ length: 200 }, (_, id) => ({
  id, email: `user${id}@example.com`, country: ["DE", "FR", "US", "JP"][id % 4], seats: id % 9, tags: ["trial", "web"], note: text("n".repeat(100)),
})));
export const chat = text => JSON.stringify({ role: "assistant", content: text("Looking it up. ".repeat(60)) });

/** Returns the writes of a streamed answer, which has 200 tokens. */
export function completions(token) {
  const event = (delta, reason) => `data: ${JSON.stringify({
    id: "chatcmpl-Bq7Zr4kX2mVt9LcWd3HsYp6NaE1fG", object: "chat.completion.chunk", created: 1790000000, model: "small",
    choices: [{ index: 0, delta, logprobs: null, finish_reason: reason }],
  })}\n\n`;
  const write = () => Array.from({ length: 10 }, () => event({ content: token() }, null)).join("");
  return [...Array.from({ length: 20 }, write), `${event({}, "stop")}data: [DONE]\n\n`];
}
