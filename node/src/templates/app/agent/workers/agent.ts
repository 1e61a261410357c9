// One conversation. It runs inside Troupe, which stores its state, and that of the AI SDK, at every `await`.

import { openai } from "@ai-sdk/openai";
import { stepCountIs, streamText, type ModelMessage } from "ai";
import type { Context, Input, Publish } from "./protocol.ts";
import { createTools } from "./tools.ts";
import { publisher } from "./updates.ts";

// A response that a crash or a lost connection interrupts is requested again. A refused request is not.
const retry: Troupe.Retry = { attempts: 5, backoff: "500ms", most: "10s", unless: error => error.statusCode >= 400 };

export const Agent = act(async (_self: Troupe.Address<Input>, { outbox }: Context) => {
  const messages: ModelMessage[] = [];
  const publish = publisher(outbox);
  for (;;) {
    const { text } = await receive<Extract<Input, { type: "say" }>>(message => message.type === "say");
    messages.push({ role: "user", content: text });
    publish({ type: "user", text });
    try {
      await attempt(() => answer(messages, publish), { retry });
      publish({ type: "done" });
    } catch (error) {
      publish({ type: "done", error: String(error) });
    }
  }
});

/** Runs the model and its tools. Each completed step is added to `messages`, so a retry continues after it. */
async function answer(messages: ModelMessage[], publish: Publish): Promise<void> {
  const known = messages.length;
  const result = streamText({
    model: openai.chat(process.env.MODEL ?? "gpt-4o-mini"),
    system: "You are the support agent of a shop. Look up an order before you refund it.",
    messages: [...messages],
    tools: createTools(publish),
    stopWhen: stepCountIs(10),
    onStepFinish({ response, finishReason }) {
      if (finishReason !== "error") messages.splice(known, Infinity, ...response.messages);
    },
  });

  try {
    for await (const part of result.fullStream) {
      if (part.type === "text-delta") publish({ type: "text", text: part.text });
      if (part.type === "tool-result") publish({ type: "tool", name: part.toolName, result: part.output });
      if (part.type === "tool-error") publish({ type: "tool", name: part.toolName, result: String(part.error) });
      if (part.type === "finish-step") publish({ type: "step" });
      if (part.type === "error") throw part.error;
    }
  } catch (error) {
    publish({ type: "discard" });
    throw error;
  }
}
