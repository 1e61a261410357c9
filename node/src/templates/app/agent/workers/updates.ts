// Sends updates to the page through the agent's output.

import { emit } from "troupe";
import type { Update } from "./protocol.ts";

/** An instance retains its latest 10,000 output messages, which must always include a transcript. */
const TRANSCRIPT_EVERY = 5000;

export class Updates {
  #all: Update[] = [];
  #count = 0;

  publish(update: Update): void {
    const last = this.#all.at(-1);
    if (update.type === "text" && last?.type === "text") last.text += update.text;
    else this.#all.push({ ...update });
    emit(update);
    if (++this.#count % TRANSCRIPT_EVERY === 0) emit({ type: "transcript", updates: this.#all });
  }
}
