// Sends updates to the page through the agent's output.

import type { Context, Publish, Update } from "./protocol.ts";

/** An instance retains its latest 10,000 output messages, which must always include a transcript. */
const TRANSCRIPT_EVERY = 5000;

export function publisher(outbox: Context["outbox"]): Publish {
  const updates: Update[] = [];
  let count = 0;
  return update => {
    const last = updates.at(-1);
    if (update.type === "text" && last?.type === "text") last.text += update.text;
    else updates.push({ ...update });
    send(outbox, update);
    if (++count % TRANSCRIPT_EVERY === 0) send(outbox, { type: "transcript", updates });
  };
}
