// One conversation. It runs inside Troupe, which stores its state, and that of the AI SDK, at every `await`.

import { openai } from "@ai-sdk/openai";
import { streamText, type ModelMessage } from "ai";
import { actor, step, until } from "troupe";
import { z } from "zod";
import { createTools } from "./tools.ts";

const RESPONSES_MAX = 10;

/** `approved` is `null` until a person has decided. */
interface Approval { type: "approval"; id: string; question: string; approved: boolean | null }

/** A part of the conversation, as the page shows it. */
export type Entry =
  | { type: "user" | "agent" | "error"; text: string }
  | { type: "tool"; name: string; result: unknown }
  | Approval;

export const Agent = actor(class {
  entries: Entry[] = [];
  #messages: ModelMessage[] = [];
  #draft = "";
  #isBusy = false;

  /** The text that the model is writing. A watched value is sent whole, so this is separate from the entries. */
  get draft(): string {
    return this.#draft;
  }

  get status(): "ready" | "working" | "waiting" {
    if (!this.#isBusy) return "ready";
    return this.entries.some(entry => entry.type === "approval" && entry.approved === null) ? "waiting" : "working";
  }

  /** Methods run one at a time, so the next message waits until this one has been answered. */
  async say(text: string): Promise<void> {
    this.#isBusy = true;
    this.#messages.push({ role: "user", content: text });
    this.#add({ type: "user", text });
    try {
      for (let count = 0; count < RESPONSES_MAX; count++) {
        const settled = this.entries.length;
        // A response that a crash or a lost connection interrupts is requested again. A refused request is not.
        const messages = await step("respond", () => this.#respond(settled), {
          retry: { attempts: 5, backoff: "500ms", most: "10s" },
          otherwise: error => Promise.reject(error),
        });
        this.#messages.push(...messages);
        if (messages.at(-1)?.role !== "tool") break;
      }
    } catch (error) {
      this.#draft = "";
      this.#add({ type: "error", text: String(error) });
    } finally {
      this.#isBusy = false;
    }
  }

  decide(id: string, approved: boolean): void {
    for (const entry of this.entries) {
      if (entry.type === "approval" && entry.id === id) entry.approved ??= approved;
    }
  }

  /** Returns one response of the model, and the results of the tools that it has called. */
  async #respond(settled: number): Promise<ModelMessage[]> {
    // Removes what an interrupted try has shown.
    this.entries.splice(settled);
    this.#draft = "";

    const result = streamText({
      model: openai.chat(process.env.MODEL ?? "gpt-4o-mini"),
      system: "You are the support agent of a shop. Look up an order before you refund it.",
      messages: this.#messages,
      tools: createTools(question => this.#ask(question)),
      maxRetries: 0,
    });
    for await (const part of result.fullStream) {
      if (part.type === "text-delta") this.#draft += part.text;
      if (part.type === "tool-result") this.#add({ type: "tool", name: part.toolName, result: part.output });
      if (part.type === "tool-error") this.#add({ type: "tool", name: part.toolName, result: String(part.error) });
      if (part.type === "error") throw part.error;
    }
    this.#finishDraft();
    return (await result.response).messages;
  }

  async #ask(question: string): Promise<boolean> {
    // The id ties a decision to this question, so that a late one cannot approve the next.
    const approval: Approval = { type: "approval", id: crypto.randomUUID(), question, approved: null };
    this.#add(approval);
    await until(() => approval.approved !== null, { timeout: "7d", otherwise: null });
    approval.approved ??= false;
    return approval.approved;
  }

  #add(entry: Entry): void {
    this.#finishDraft();
    this.entries.push(entry);
  }

  #finishDraft(): void {
    if (this.#draft) this.entries.push({ type: "agent", text: this.#draft });
    this.#draft = "";
  }
}, {
  concurrent: ["decide"],
  // A browser can send any arguments.
  methods: { say: z.string().min(1).max(10_000), decide: [z.string(), z.boolean()] },
  query: {
    latest: ({ entries }, count: number) => ({ entries: entries.slice(-count), hasEarlier: entries.length > count }),
  },
});
