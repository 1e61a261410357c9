// One conversation. It runs inside Troupe, which stores its state, and that of the AI SDK, at every `await`.

import { openai } from "@ai-sdk/openai";
import { streamText, type ModelMessage } from "ai";
import { actor, step, until } from "troupe";
import { createTools } from "./tools.ts";
import { Updates } from "./updates.ts";

const RESPONSES_MAX = 10;

export const Agent = actor(class {
  #messages: ModelMessage[] = [];
  #updates = new Updates();
  /** The open questions by id. A value is `null` until a person has decided. */
  #approvals = new Map<string, boolean | null>();

  /** Methods run one at a time, so the next message waits until this one has been answered. */
  async say({ text }: { text: string }): Promise<void> {
    this.#messages.push({ role: "user", content: text });
    this.#updates.publish({ type: "user", text });
    try {
      for (let count = 0; count < RESPONSES_MAX; count++) {
        // A response that a crash or a lost connection interrupts is requested again. A refused request is not.
        const messages = await step("respond", () => this.#respond(), {
          repeat: true,
          retry: { attempts: 5, backoff: "500ms", most: "10s" },
          otherwise: error => Promise.reject(error),
        });
        this.#messages.push(...messages);
        if (messages.at(-1)?.role !== "tool") break;
      }
      this.#updates.publish({ type: "done" });
    } catch (error) {
      this.#updates.publish({ type: "done", error: String(error) });
    }
  }

  decide({ id, approved }: { id: string; approved: boolean }): void {
    if (this.#approvals.get(id) === null) this.#approvals.set(id, approved);
  }

  /** Returns one response of the model, and the results of the tools that it has called. */
  async #respond(): Promise<ModelMessage[]> {
    const result = streamText({
      model: openai.chat(process.env.MODEL ?? "gpt-4o-mini"),
      system: "You are the support agent of a shop. Look up an order before you refund it.",
      messages: this.#messages,
      tools: createTools(question => this.#ask(question)),
      maxRetries: 0,
    });

    try {
      for await (const part of result.fullStream) {
        if (part.type === "text-delta") this.#updates.publish({ type: "text", text: part.text });
        if (part.type === "tool-result") this.#updates.publish({ type: "tool", name: part.toolName, result: part.output });
        if (part.type === "tool-error") this.#updates.publish({ type: "tool", name: part.toolName, result: String(part.error) });
        if (part.type === "error") throw part.error;
      }
    } catch (error) {
      this.#updates.publish({ type: "discard" });
      throw error;
    }
    this.#updates.publish({ type: "step" });
    return (await result.response).messages;
  }

  async #ask(question: string): Promise<boolean> {
    // The id ties a decision to this question, so that a late one cannot approve the next.
    const id = crypto.randomUUID();
    this.#approvals.set(id, null);
    this.#updates.publish({ type: "approval", id, question });
    await until(() => this.#approvals.get(id) !== null, { timeout: "7d", otherwise: null });
    const approved = this.#approvals.get(id) === true;
    this.#approvals.delete(id);
    this.#updates.publish({ type: "decision", id, approved });
    return approved;
  }
}, { concurrent: ["decide"] });
