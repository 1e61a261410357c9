import type { Update } from "./agent.ts";

/** The text of the message that the model is writing, without the tokens of abandoned attempts. */
export class Draft {
  text = "";
  #attempt = 0;

  apply(update: Update): void {
    const attempt = update.type === "tokens" ? update.attempt : 0;
    if (attempt !== this.#attempt) this.text = "";
    if (update.type === "tokens") this.text += update.text;
    this.#attempt = attempt;
  }
}
