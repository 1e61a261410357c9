// Stores the last large string that it received.
import { actor } from "troupe";

export const Blob = actor(class {
  kept = "";

  keep(text) {
    this.kept = text;
  }
});
