// The agent loop. Troupe stores the conversation at every `await`, so a crash repeats at most the step in progress.

import type { Message, ToolCall } from "./model.ts";

declare const Model: Troupe.AddressOf<typeof import("./model.ts").Model>;
declare const Tools: Troupe.AddressOf<typeof import("./tools.ts").Tools>;

export type Update =
  /** More text of the message that the model is writing. With `first`, it replaces any earlier tokens. */
  | { type: "tokens"; first: boolean; text: string }
  /** The complete message, which replaces its tokens. */
  | { type: "message"; text: string }
  | { type: "approval"; id: string; tool: string; input: string }
  | { type: "tool"; tool: string; result: string };

interface Handlers {
  decide(decision: { id: string; approved: boolean }): void;
}

type Context = Troupe.Context<{ task: string }, Update>;

const MAX_STEPS = 10;
const tools = remote(Tools, { timeout: "1h" });

export const Agent = act(async (_self: Troupe.AddressOf<Handlers>, { config, outbox }: Context) => {
  const model = remote(Model, {
    timeout: "1h",
    retry: { attempts: 8, backoff: "500ms", most: "1m" },
    progress({ offset, chunks }: Troupe.Chunks<string>) {
      send(outbox, { type: "tokens", first: offset === 0, text: chunks.join("") });
    },
  });
  const available = await tools.list();
  const messages: Message[] = [
    { role: "system", content: "You are the support agent of a shop. Look up an order before you refund it." },
    { role: "user", content: config.task },
  ];

  for (let round = 0; round < MAX_STEPS; round++) {
    const message = await model.complete({ messages, tools: available.map(tool => tool.definition) });
    messages.push(message);
    send(outbox, { type: "message", text: message.content });
    if (!message.tool_calls) return message.content;

    for (const { id, function: request } of message.tool_calls) {
      const tool = available.find(tool => tool.definition.name === request.name);
      const refusal = tool?.needsApproval ? await askPerson(request, outbox) : undefined;
      const result = refusal ?? await runTool(request);
      messages.push({ role: "tool", tool_call_id: id, content: result });
      send(outbox, { type: "tool", tool: request.name, result });
    }
  }
  throw new Error(`no answer after ${MAX_STEPS} steps`);
}, { others: "drop" });

/** Waits for a decision, and returns the reason if the tool must not run. */
async function askPerson(request: ToolCall["function"], outbox: Context["outbox"]): Promise<string | undefined> {
  // The id ties a decision to this request, so that a late one cannot approve the next.
  const id = crypto.randomUUID();
  send(outbox, { type: "approval", id, tool: request.name, input: request.arguments });
  const decision = await receive<Troupe.Call<Handlers>>(
    m => m.type === "decide" && m.args?.[0]?.id === id,
    { timeout: "1d", otherwise: null },
  );
  if (!decision) return "Not run: nobody approved it within a day.";
  reply(decision, null);
  return decision.args[0].approved === true ? undefined : "Not run: a person rejected it.";
}

async function runTool(request: ToolCall["function"]): Promise<string> {
  try {
    return JSON.stringify(await step("tool", () => tools.run(request)));
  } catch (error) {
    // The model can correct a bad request. After any other error the tool may have run, so the agent stops.
    if (error instanceof Error && "status" in error && error.status === 400) return `Error: ${error.message}`;
    throw error;
  }
}
