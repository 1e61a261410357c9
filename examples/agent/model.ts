// The service `Model`: one streamed request to a chat completions API. Troupe retries it after any exception other
// than `FinalError`.

import { FinalError, RetryableError, context, service } from "@troupe/sdk";
import { EventSourceParserStream } from "eventsource-parser/stream";
import { z } from "zod";

export type ToolCall = { id: string; type: "function"; function: { name: string; arguments: string } };
export type Reply = { role: "assistant"; content: string; tool_calls?: ToolCall[] };
export type Message =
  | { role: "system" | "user"; content: string }
  | { role: "tool"; tool_call_id: string; content: string }
  | Reply;

/** Ends an attempt whose connection hangs. */
const ATTEMPT_MS = 300_000;

const Settings = z.object({
  MODEL_URL: z.url({ protocol: /^https?$/, error: "expected the base URL of a chat completions API" }),
  MODEL_NAME: z.string("expected the name of a model"),
  MODEL_API_KEY: z.string().optional(),
});

const text = z.string().nullish();
const ToolCallPart = z.object({
  index: z.int().min(0),
  id: text,
  function: z.object({ name: text, arguments: text }).nullish(),
});
const Delta = z.object({ content: text, tool_calls: z.array(ToolCallPart).nullish() });
const Chunk = z.object({ choices: z.array(z.object({ delta: Delta.nullish(), finish_reason: text })) });

/** Returns the settings in the environment, or throws an error that names the missing ones. */
export function settings(): z.infer<typeof Settings> {
  const { data, error } = Settings.safeParse(process.env);
  if (error) throw new FinalError(z.prettifyError(error));
  return data;
}

export const Model = service("Model", {
  async complete({ messages, tools }: { messages: Message[]; tools: object[] }): Promise<Reply> {
    const { MODEL_URL, MODEL_NAME, MODEL_API_KEY } = settings();
    const functions = tools.map(definition => ({ type: "function", function: definition }));
    const response = await fetch(`${MODEL_URL.replace(/\/$/, "")}/chat/completions`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        ...(MODEL_API_KEY && { authorization: `Bearer ${MODEL_API_KEY}` }),
      },
      body: JSON.stringify({ model: MODEL_NAME, messages, tools: functions, stream: true }),
      signal: AbortSignal.any([context().signal, AbortSignal.timeout(ATTEMPT_MS)]),
    });
    if (!response.ok || !response.body) throw await statusError(response);
    return readReply(response.body);
  },
});

async function statusError(response: Response): Promise<Error> {
  const { status, headers } = response;
  const message = `the model responded with status ${status}: ${(await response.text()).slice(0, 500)}`;
  if (status !== 408 && status !== 429 && status < 500) return new FinalError(message);
  return new RetryableError(message, { status, retryAfterMs: Number(headers.get("retry-after")) * 1000 || undefined });
}

/** Emits the text as it arrives, and assembles the tool calls from their parts. */
async function readReply(body: ReadableStream): Promise<Reply> {
  const calls = new Map<number, ToolCall>();
  let content = "";
  for await (const { data } of body.pipeThrough(new TextDecoderStream()).pipeThrough(new EventSourceParserStream())) {
    if (data === "[DONE]") break;
    const { delta, finish_reason: reason } = Chunk.parse(JSON.parse(data)).choices[0] ?? {};
    if (delta?.content) {
      content += delta.content;
      await context().emit(delta.content);
    }
    for (const part of delta?.tool_calls ?? []) {
      const call = calls.get(part.index) ?? { id: "", type: "function", function: { name: "", arguments: "" } };
      call.id ||= part.id ?? "";
      call.function.name ||= part.function?.name ?? "";
      call.function.arguments += part.function?.arguments ?? "";
      calls.set(part.index, call);
    }
    if (!reason) continue;
    if (reason !== "stop" && reason !== "tool_calls") throw new FinalError(`the model stopped early: ${reason}`);
    return { role: "assistant", content, ...(calls.size > 0 && { tool_calls: [...calls.values()] }) };
  }
  throw new RetryableError("the model's stream ended before its message");
}
