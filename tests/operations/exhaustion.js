// The workers of exhaustion.py.
import { actor, emit, sleep, workflow } from "troupe";

export const Waiter = workflow(async () => sleep("1d"));

export const Images = workflow(async () => {
  for (let number = 0; number < 10; number++) {
    emit({ png: "A".repeat(2e6) });
    await sleep(0);
  }
  return "done";
});

export const Hoarder = actor(class {
  text = "";
  fill() {
    this.text += "line of a report ".repeat(1000);
  }
});
