// One conversation. It runs inside Troupe, which stores its state, and that of the AI SDK, at every `await`.

import { openai } from "@ai-sdk/openai";
import { stepCountIs, streamText, type ModelMessage } from "ai";
import type { Context, Input, Outbox } from "./protocol.ts";
import { createTools } from "./tools.ts";

// A response that a crash or a lost connection interrupts is requested again. A refused request is not.
const retry: Troupe.Retry = { attempts: 5, backoff: "500ms", most: "10s", unless: error => error.statusCode >= 400 };

export const Agent = act(async (_self: Troupe.Address<Input>, { outbox }: Context) => {
  const messages: ModelMessage[] = [];
  for (;;) {
    const { text } = await receive<Extract<Input, { type: "say" }>>(message => message.type === "say");
    messages.push({ role: "user", content: text });
    send(outbox, { type: "user", text });
    try {
      await attempt(() => answer(messages, outbox), { retry });
      send(outbox, { type: "done" });
    } catch (error) {
      send(outbox, { type: "done", error: String(error) });
    }
  }
});

/** Runs the model and its tools. Each completed step is added to `messages`, so a retry continues after it. */
async function answer(messages: ModelMessage[], outbox: Outbox): Promise<void> {
  const known = messages.length;
  const result = streamText({
    model: openai.chat(process.env.MODEL ?? "gpt-4o-mini"),
    system: "You are the support agent of a shop. Look up an order before you refund it.",
    messages: [...messages],
    tools: createTools(outbox),
    stopWhen: stepCountIs(10),
    onStepFinish({ response, finishReason }) {
      if (finishReason !== "error") messages.splice(known, Infinity, ...response.messages);
    },
  });

  try {
    for await (const part of result.fullStream) {
      if (part.type === "text-delta") send(outbox, { type: "text", text: part.text });
      if (part.type === "tool-result") send(outbox, { type: "tool", name: part.toolName, result: part.output });
      if (part.type === "tool-error") send(outbox, { type: "tool", name: part.toolName, result: String(part.error) });
      if (part.type === "finish-step") send(outbox, { type: "step" });
      if (part.type === "error") throw part.error;
    }
  } catch (error) {
    send(outbox, { type: "discard" });
    throw error;
  }
}
