// An agent of Mastra, whose program is large enough to need format 7. Node.js runs it too.

import { createOpenAICompatible } from "@ai-sdk/openai-compatible";
import { Agent } from "@mastra/core/agent";
import { createTool } from "@mastra/core/tools";
import { z } from "zod";

/** A model that calls the tool, and then repeats its result. */
async function complete(/** @type {unknown} */ _url, /** @type {{ body: string }} */ { body }) {
  const last = JSON.parse(body).messages.at(-1);
  const call = { id: "1", type: "function", function: { name: "approve", arguments: '{"cents":40}' } };
  const choice = last.role === "tool"
    ? { message: { role: "assistant", content: `Done: ${last.content}` }, finish_reason: "stop" }
    : { message: { role: "assistant", tool_calls: [call] }, finish_reason: "tool_calls" };
  return Response.json({ choices: [choice], usage: { prompt_tokens: 3, completion_tokens: 2 } });
}

/** Runs an agent whose tool waits for `ask`. */
export async function support(/** @type {() => Promise<string>} */ ask) {
  const model = createOpenAICompatible({ name: "mock", baseURL: "http://model.invalid", fetch: complete })("mock");
  const approve = createTool({
    id: "approve",
    description: "Asks for an approval",
    inputSchema: z.object({ cents: z.number() }),
    execute: async ({ cents }) => ({ cents, by: await ask() }),
  });
  const agent = new Agent({ id: "support", name: "Support", instructions: "Be brief.", model, tools: { approve } });
  const { text, steps } = await agent.generate("Refund my order");
  return { text, steps: steps.length };
}
