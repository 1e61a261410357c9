// A model that streams in the formats of OpenAI and Anthropic. The path says what it writes: /KIND/TOKENS/PER_WRITE/….

import { createCipheriv, createHash } from "node:crypto";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

const PAUSE_MS = 20;

/** Returns bytes that do not compress, and are the same for the same seed. */
const noise = (seed, count) =>
  createCipheriv("aes-256-ctr", createHash("sha256").update(seed).digest(), Buffer.alloc(16)).update(Buffer.alloc(count));

/** Returns tokens of five characters. They depend on the whole prompt, so a corrupt request changes the result. */
function tokensOf(kind, count, prompt) {
  const words = noise(JSON.stringify(prompt), 3 * count).toString("base64url").match(/.{4}/g);
  if (kind === "text") return words.map((word, at) => (at % 997 === 500 ? " café" : ` ${word}`));
  const rows = Array.from({ length: count / 10 }, (_, at) => ({ id: 1000 + at, note: words.slice(7 * at, 7 * at + 7).join("") }));
  return JSON.stringify({ rows }).match(/.{1,5}/g);
}

function openAiEvents(kind, tokens) {
  const chunk = (delta, reason = null) => `data: ${JSON.stringify({
    id: "chatcmpl-Bq7Zr4kX2mVt9LcWd3HsYp6NaE1fG", object: "chat.completion.chunk", created: 1790000000, model: "small",
    service_tier: "default", system_fingerprint: "fp_8c1d52be07", choices: [{ index: 0, delta, logprobs: null, finish_reason: reason }],
  })}\n\n`;
  const isText = kind === "text", call = { index: 0, id: "call_1", type: "function", function: { name: "save", arguments: "" } };
  return [
    chunk(isText ? { role: "assistant", content: "" } : { role: "assistant", tool_calls: [call] }),
    ...tokens.map(text => chunk(isText ? { content: text } : { tool_calls: [{ index: 0, function: { arguments: text } }] })),
    `${chunk({}, isText ? "stop" : "tool_calls")}data: [DONE]\n\n`,
  ];
}

function anthropicEvents(kind, tokens) {
  const event = (type, fields) => `event: ${type}\ndata: ${JSON.stringify({ type, ...fields })}\n\n`;
  const isText = kind === "text", usage = { input_tokens: 1, output_tokens: 1 };
  const block = isText ? { type: "text", text: "" } : { type: "tool_use", id: "call_1", name: "save", input: {} };
  const delta = text => (isText ? { type: "text_delta", text } : { type: "input_json_delta", partial_json: text });
  return [
    event("message_start", { message: { id: "msg_1", type: "message", role: "assistant", model: "small", content: [], usage } }),
    event("content_block_start", { index: 0, content_block: block }),
    ...tokens.map(text => event("content_block_delta", { index: 0, delta: delta(text) })),
    event("content_block_stop", { index: 0 }),
    event("message_delta", { delta: { stop_reason: isText ? "end_turn" : "tool_use" }, usage }),
    event("message_stop"),
  ];
}

const server = createServer(async (request, response) => {
  const [, kind, count, perWrite] = request.url.split("/"), body = await buffer(request);
  if (kind === "photo") return response.end(noise(request.url, Number(count)));
  const eventsOf = request.url.endsWith("/messages") ? anthropicEvents : openAiEvents;
  const events = eventsOf(kind, tokensOf(kind, Number(count), JSON.parse(body).messages));
  response.setHeader("content-type", "text/event-stream");
  while (events.length > perWrite && !response.destroyed) {
    response.write(events.splice(0, Number(perWrite)).join(""));
    await sleep(PAUSE_MS);
  }
  response.end(events.join(""));
});
// The client blocks while it deploys, and would not notice that an idle connection was closed meanwhile.
server.keepAliveTimeout = 0;
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
