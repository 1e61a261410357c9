// The first commit of the application of subscriptions.py, which edits this text.
// @ts-expect-error: subscriptions.py installs the package beside a copy of this file.
import Stripe from "stripe";
import { actor, instanceKey, schedule, sleep, step, upgrade, workflow } from "troupe";

const newClient = () => new Stripe("sk_test_mock", { host: "127.0.0.1", port: process.env.MOCK_PORT, protocol: "http" });
const stripe = newClient();

function payment(period, cents) {
  return { amount: cents, currency: "eur", metadata: { order: Number(instanceKey()) * 10_000 + period } };
}

export const Subscription = actor(class {
  client = newClient();
  cents = 0;
  periods = 0;

  subscribe(cents) {
    this.cents = cents;
    schedule.set("bill", { every: "6s" });
  }

  async bill() {
    await step("charge", () => this.client.charges.create(payment(this.periods, this.cents)), { key: this.periods });
    this.periods++;
  }

  cancel() { schedule.delete("bill"); }

  billed() { return this.periods; }
}, { concurrent: ["cancel"], transient: ["client"] });

export const Membership = workflow(class {
  isCancelled = false;

  async run(cents) {
    let period = 0;
    while (!this.isCancelled) {
      await upgrade();
      await step("renew", () => stripe.charges.create(payment(period, cents)), { repeat: true });
      period++;
      await sleep("6s");
    }
    return period;
  }

  cancel() { this.isCancelled = true; }
});
