import { createOpenAI } from "@ai-sdk/openai";
import { streamText, tool } from "ai";
import { z } from "zod";

const tools = { save: tool({ inputSchema: z.object({ rows: z.array(z.object({ id: z.number(), note: z.string() })) }) }) };
const image = data => ({ type: "image", image: data, mediaType: "image/jpeg" });

export async function ask(baseURL, history, onToken) {
  const messages = history.map(({ role, text, photos }) => ({ role, content: [{ type: "text", text }, ...photos.map(image)] }));
  const result = streamText({ model: createOpenAI({ apiKey: "mock", baseURL }).chat("small"), messages, tools });
  for await (const part of result.fullStream) {
    if (part.type === "text-delta") onToken(part.text);
    if (part.type === "error") throw part.error;
  }
  return (await result.toolCalls)[0]?.input ?? result.text;
}
