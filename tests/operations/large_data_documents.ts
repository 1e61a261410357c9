// The documents of `large_data.py`.
import { actor } from "troupe";

export const Document = actor(class {
  text = "";

  save(text: string): void {
    this.text = text;
  }

  read(): string {
    return this.text;
  }
});
