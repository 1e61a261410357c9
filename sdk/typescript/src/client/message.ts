// A message that a node has accepted: its reply, its status, and its cancellation if it is delayed.

import { segment } from "../cluster.js";
import { TroupeError, outcomeError } from "../errors.js";
import type { Wire } from "../wire.js";
import type { ReadOptions, Request, Transport } from "./transport.js";

/** The longest time for which a node holds a request with `wait`. */
export const WAIT_MS = 60_000;

/** `accepted` means not processed yet, and `unknown` that the id is wrong or no longer retained. */
export type MessageStatus = "delayed" | "accepted" | "applied" | "dead-letter" | "withdrawn" | "unknown";

export class MessageHandle<Reply = any> {
  /** Pass it to `client.message` to get a handle in another process. */
  readonly id: string;
  readonly #transport: Transport;
  readonly #route: string;

  /** @internal */
  constructor(transport: Transport, id: string) {
    this.id = id;
    this.#transport = transport;
    this.#route = messageRoute(id);
  }

  /** Waits for the reply, however long that takes. Throws like `call`, and `NotDelivered` after `cancel`. */
  async reply({ signal }: ReadOptions = {}): Promise<Reply> {
    const view = await settled(this.#transport, this.id, "reply", signal);
    return replyOf(view, view.applied?.to ?? "the worker") as Reply;
  }

  /** Returns the current status, without waiting. */
  async status({ signal }: ReadOptions = {}): Promise<MessageStatus> {
    const { body } = await this.#transport.json<Wire["MessageView"]>({ method: "GET", route: this.#route, signal });
    return body.status as MessageStatus;
  }

  /** Cancels a delayed message. Returns true if it will never be delivered, and false if it is too late. */
  async cancel({ signal }: ReadOptions = {}): Promise<boolean> {
    try {
      await this.#transport.json({ method: "DELETE", route: this.#route, signal });
      return true;
    } catch (error) {
      if (error instanceof TroupeError && error.code === "E-not-delayed") return false;
      throw error;
    }
  }
}

/** Waits until a message has been processed, or until it has a reply or will never get one. */
export async function settled(
  transport: Transport,
  id: string,
  wait: "turn" | "reply",
  signal: AbortSignal | undefined,
): Promise<Wire["MessageView"]> {
  const route = messageRoute(id);
  const request: Request = {
    method: "GET", route, query: { wait }, waitMs: WAIT_MS, shorten: "header", probe: { query: {} }, signal,
  };
  for (;;) {
    const { body, isProbe } = await transport.json<Wire["MessageView"]>(request);
    if (isProbe) continue;
    if (body.reply !== undefined || isFinal(body.outcome, wait)) return body;
    if (body.status === "unknown") throw new TroupeError("E-gone", `the message ${id} is unknown or no longer retained`);
  }
}

/** Returns the reply to a settled message, or throws the reason why it has none. */
export function replyOf(view: Wire["MessageView"], recipient: string): unknown {
  if (view.reply === undefined && view.outcome) throw outcomeError(recipient, view.outcome);
  return view.reply;
}

function messageRoute(id: string): string {
  return `/messages/${segment(id, "the message's id")}`;
}

/** A reply can still come after the message has been kept or processed. */
function isFinal(outcome: Wire["Outcome"] | null | undefined, wait: "turn" | "reply"): boolean {
  return outcome ? wait === "turn" || !["waiting", "kept", "suspended"].includes(outcome.status) : false;
}
