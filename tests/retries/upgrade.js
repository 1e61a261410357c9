// The workers of `upgrade.py`. Each leaves a write unfinished, and continues it after a deploy.

import { FinalError, actor, instanceKey, saga, service, step, until, workflow } from "troupe";

const bank = service("Bank");
const write = (name, ...details) => bank[name](instanceKey(), ...details);

async function placeOrder() {
  const id = crypto.randomUUID();
  await write("reserve", id);
  await step("pack", () => write("pack", id));
  await write("send", id);
  return id;
}

export const Customer = actor(class {
  ids = [];

  async order(isWanted = true) {
    const place = () => (isWanted ? placeOrder() : Promise.reject(new FinalError("not wanted")));
    this.ids.push(await step("order", place, { key: "march", retry: { backoff: "10h", most: "10h" } }));
  }

  async payroll(unpaid) {
    await step("payroll", async () => {
      for (const name of unpaid) await (name ? write("pay", name) : Promise.reject(new FinalError("no name")));
    }, { key: "may" });
  }

  async checkout() {
    this.ids.push(await step("order", placeOrder));
  }
});

class Gated {
  isOpen = false;
  isWaiting = false;

  go() { this.isOpen = true; }
}

function opened(gated) {
  gated.isWaiting = true;
  return until(() => gated.isOpen);
}

/** Makes a replay of the next build differ from the run, which can then move only with its own heap. */
async function addedStep() {
  if (process.env.BUILD === "next") await step("quote", () => write("quote"));
}

export const Trip = workflow(class extends Gated {
  async run(isEdited) {
    if (isEdited) await addedStep();
    await saga(async () => {
      await step("book", () => write("send"), { retry: false, otherwise: () => "later", undo: () => write("refund") });
      await opened(this);
      throw new FinalError("no visa");
    });
  }
});

export const Impatient = workflow(class extends Gated {
  async run(url) {
    const post = () => fetch(url, { method: "POST", body: "{}", signal: AbortSignal.timeout(2000) }).catch(() => {});
    await addedStep();
    await post();
    await opened(this);
    await post();
  }
});
