// The updates that the agent sends to its page.

export type Update =
  | { type: "user"; text: string }
  | { type: "text"; text: string }
  | { type: "tool"; name: string; result: unknown }
  | { type: "approval"; id: string; question: string }
  | { type: "decision"; id: string; approved: boolean }
  /** A response and its tool calls are complete. */
  | { type: "step" }
  /** The response was interrupted, so everything since the last step is void. */
  | { type: "discard" }
  /** Replaces all earlier updates, of which a page that reloads may have received only the latest. */
  | { type: "transcript"; updates: Update[] }
  | { type: "done"; error?: string };
