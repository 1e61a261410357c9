// The workers of restores.py.
import { actor, sleep, step, until, workflow } from "troupe";

// Charges the order once it is released. The call has a single attempt.
export const Order = workflow(class {
  isReleased = false;

  async run({ id, ledger, delay, timeout }) {
    await until(() => this.isReleased);
    if (delay) await sleep(delay);
    const charge = async () => (await fetch(`${ledger}/${id}`, { method: "POST", timeout })).text();
    return step("charge", charge, { retry: false, idempotent: true });
  }

  release() { this.isReleased = true; }
});

// Makes the backup large enough for several parts.
export const Ballast = actor(class {
  text = "";

  keep(text) { this.text = text; }
});
