// The agent loop. Troupe stores the conversation at every `await`, so a crash repeats at most the step in progress.

import { FinalError, emit, service, step, until, workflow } from "troupe";
import type { Message, Model, ToolCall } from "./model.ts";
import type { Tools } from "./tools.ts";

export type Update =
  /** More text of the message that the model is writing. With `first`, it replaces any earlier tokens. */
  | { type: "tokens"; first: boolean; text: string }
  /** The complete message, which replaces its tokens. */
  | { type: "message"; text: string }
  | { type: "approval"; id: string; tool: string; input: string }
  | { type: "tool"; tool: string; result: string };

const MAX_ROUNDS = 10;

const publish = (update: Update): void => emit(update);
const tools = service<typeof Tools>("Tools");
const model = service<typeof Model>("Model", {
  timeout: "1h",
  progress: ({ offset, chunks }: { offset: number; chunks: string[] }) => publish({ type: "tokens", first: offset === 0, text: chunks.join("") }),
});

export const Agent = workflow(class {
  /** The request that waits for a person. */
  approval?: { id: string; approved?: boolean };

  async run({ task }: { task: string }): Promise<string> {
    const available = await tools.list();
    const definitions = available.map(tool => tool.definition);
    const messages: Message[] = [
      { role: "system", content: "You are the support agent of a shop. Look up an order before you refund it." },
      { role: "user", content: task },
    ];

    for (let round = 0; round < MAX_ROUNDS; round++) {
      const message = await step("model", () => model.complete({ messages, tools: definitions }));
      messages.push(message);
      publish({ type: "message", text: message.content });
      if (!message.tool_calls) return message.content;

      for (const { id, function: request } of message.tool_calls) {
        const tool = available.find(tool => tool.definition.name === request.name);
        const refusal = tool?.needsApproval ? await this.#askPerson(request) : undefined;
        const result = refusal ?? await runTool(request);
        messages.push({ role: "tool", tool_call_id: id, content: result });
        publish({ type: "tool", tool: request.name, result });
      }
    }
    throw new FinalError(`no answer after ${MAX_ROUNDS} rounds`);
  }

  decide({ id, approved }: { id: string; approved: boolean }): void {
    if (this.approval?.id !== id) throw new Error("the request is no longer open");
    this.approval.approved ??= approved === true;
  }

  /** Waits for a decision, and returns the reason if the tool must not run. */
  async #askPerson(request: ToolCall["function"]): Promise<string | undefined> {
    // The id ties a decision to this request, so that a late one cannot approve the next.
    const approval: { id: string; approved?: boolean } = this.approval = { id: crypto.randomUUID() };
    publish({ type: "approval", id: approval.id, tool: request.name, input: request.arguments });
    await until(() => approval.approved !== undefined, { timeout: "1d", otherwise: null });
    this.approval = undefined;
    if (approval.approved === undefined) return "Not run: nobody approved it within a day.";
    return approval.approved ? undefined : "Not run: a person rejected it.";
  }
});

async function runTool(request: ToolCall["function"]): Promise<string> {
  try {
    return JSON.stringify(await step("tool", () => tools.run(request)));
  } catch (error) {
    // The model can correct a bad request.
    if (error instanceof Error && "status" in error && error.status === 400) return `Error: ${error.message}`;
    throw error;
  }
}
