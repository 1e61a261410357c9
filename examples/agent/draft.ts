import type { Update } from "./agent.ts";

/** The text of the message that the model is writing, without the tokens of abandoned attempts. */
export class Draft {
  text = "";

  apply(update: Update): void {
    if (update.type !== "tokens" || update.first) this.text = "";
    if (update.type === "tokens") this.text += update.text;
  }
}
