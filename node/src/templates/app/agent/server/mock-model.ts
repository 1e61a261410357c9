// A scripted stand-in for a language model, with the streaming protocol of OpenAI's chat completions.

import { randomUUID } from "node:crypto";
import { Hono } from "hono";
import { streamSSE } from "hono/streaming";

interface Message { role: string; content: string | null }
interface Reply { text: string; tool?: "findOrder" | "refund" }

const WORD_MS = 80;

/** Returns the arguments of `troupe dev` that make the agent use the mock at this URL. */
export function mockArguments(url: string): string[] {
  return [`OPENAI_BASE_URL=${url}`, "OPENAI_API_KEY=no-key-needed", "MODEL=mock"].flatMap(pair => ["--env", pair]);
}

export const mockModel = new Hono().post("/chat/completions", async c => {
  const { messages } = await c.req.json<{ messages: Message[] }>();
  const prompt = messages.findLast(message => message.role === "user")?.content ?? "";
  const order = prompt.match(/\d+/)?.[0];
  const count = Number(prompt.match(/^count to (\d{1,5})\b/i)?.[1]);
  const { text, tool } = count ? countTo(count) : chooseReply(order, messages.at(-1));

  return streamSSE(c, async stream => {
    const write = (delta: object, finish_reason: string | null = null) =>
      stream.writeSSE({ data: JSON.stringify({ choices: [{ index: 0, delta, finish_reason }] }) });
    for (const word of text.split(/(?= )/)) {
      await write({ content: word });
      if (!count) await stream.sleep(WORD_MS);
    }
    const request = { name: tool, arguments: JSON.stringify({ order }) };
    if (tool) await write({ tool_calls: [{ index: 0, id: randomUUID(), type: "function", function: request }] });
    await write({}, tool ? "tool_calls" : "stop");
    await stream.writeSSE({ data: "[DONE]" });
  });
});

/** Returns a long answer, which is written without pauses. */
function countTo(count: number): Reply {
  return { text: Array.from({ length: count }, (_, at) => at + 1).join(" ") };
}

function chooseReply(order: string | undefined, last: Message | undefined): Reply {
  if (!order) return { text: "I am a mock model, and all I know is refunds. Ask me to refund order 1001 or 1002." };
  if (last?.role !== "tool") return { text: `Sorry to hear that. Let me look up order ${order}.`, tool: "findOrder" };
  // A tool's result is JSON, and its error is plain text.
  if (!last.content?.startsWith("{")) return { text: `That did not work. ${last.content}` };

  const { item, status, refunded, refused } = JSON.parse(last.content);
  if (refused) return { text: "I am sorry, but the refund was not approved. Is there anything else I can do for you?" };
  if (status === "refunded") return { text: `Your ${item} has already been refunded.` };
  if (status) return { text: `Your ${item} can be refunded. I will ask a colleague to approve that.`, tool: "refund" };
  return {
    text: `Good news: I have refunded ${refunded} to your original payment method. It usually arrives within three ` +
      "to five working days, and there is no need to send anything back. Is there anything else I can do for you?",
  };
}
