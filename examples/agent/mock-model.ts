// A scripted stand-in for a model, with the same streaming API. It looks up the order whose number is in the task,
// refunds it, and reports the result. Run as a program, it breaks its first connection to show a retry.

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { json } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Message } from "./model.ts";

/** An HTTP status, a connection that breaks midway, or a stream that ends midway. */
export type Fault = number | "break" | "truncate";

export class MockModel {
  /** The faults of the next requests, one for each. */
  readonly faults: Fault[] = [];
  requests = 0;
  readonly #tokenMs: number;
  readonly #server = createServer((request, response) => {
    this.#respond(request, response).catch(error => response.writeHead(400).end(String(error)));
  });

  constructor(tokenMs: number) {
    this.#tokenMs = tokenMs;
  }

  /** Returns the base URL. */
  async listen(port: number): Promise<string> {
    await once(this.#server.listen(port, "127.0.0.1"), "listening");
    const address = this.#server.address();
    return `http://127.0.0.1:${typeof address === "object" ? address?.port : port}/v1`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    if (request.url !== "/v1/chat/completions") return void response.writeHead(404).end("unknown path");
    const { messages } = await json(request) as { messages: Message[] };
    this.requests++;
    const fault = this.faults.shift();
    if (typeof fault === "number") return void response.writeHead(fault).end("a simulated error");

    // Like a real model, it words each attempt differently.
    const { text, tool, input } = fault ? { text: "One moment, I am just about to" } : nextStep(messages);
    const write = (choice: object) => response.write(`data: ${JSON.stringify({ choices: [choice] })}\n\n`);
    response.writeHead(200, { "content-type": "text/event-stream" });
    for (const content of text.split(/(?= )/)) {
      write({ delta: { content } });
      await sleep(this.#tokenMs);
    }
    if (fault) return void (fault === "break" ? response.destroy() : response.end());
    if (tool) {
      write({ delta: { tool_calls: [{ index: 0, id: `call-${messages.length}`, function: { name: tool } }] } });
      for (const part of JSON.stringify(input)) {
        write({ delta: { tool_calls: [{ index: 0, function: { arguments: part } }] } });
      }
    }
    write({ delta: {}, finish_reason: tool ? "tool_calls" : "stop" });
    response.end("data: [DONE]\n\n");
  }
}

function nextStep(messages: Message[]): { text: string; tool?: string; input?: object } {
  const order = messages.find(message => message.role === "user")?.content.match(/\d+/)?.[0];
  const last = messages.at(-1);
  if (!order) return { text: "Please ask again with the number of the order." };
  if (last?.role !== "tool") return { text: `I will look up order ${order}.`, tool: "find_order", input: { order } };
  if (!last.content.startsWith("{")) return { text: `I could not refund the order. ${last.content}` };
  const { item, cents, refunded } = JSON.parse(last.content);
  if (!item) return { text: `I have refunded ${refunded} cents.` };
  return { text: `The ${item} cost ${cents} cents. I will refund it.`, tool: "refund_order", input: { order, cents } };
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const model = new MockModel(100);
  model.faults.push("break");
  console.log(await model.listen(Number(process.env.PORT ?? 7080)));
}
