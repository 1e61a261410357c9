// The workers of payments.py: three ways to charge an order. None of them chooses an idempotency key.
// @ts-expect-error: payments.py installs the package beside a copy of this file.
import Stripe from "stripe";
import { actor, saga, step, until, workflow } from "troupe";

// payments.py also writes the manifest that defines this variable.
const stripe = new Stripe("sk_test_mock", { host: "127.0.0.1", port: process.env.MOCK_PORT, protocol: "http" });
const retry = { attempts: 20, backoff: 200, most: 2000 };

function charge(order) {
  return stripe.charges.create({ amount: order.cents, currency: "eur", metadata: { order: order.id } });
}

function receipt(order, payment) {
  // This is the bug that payments.py fixes: some orders have no address.
  return { charge: payment.id, city: order.address.city };
}

export const SagaOrder = workflow(class {
  isPayable = false;
  receipt = {};

  async run(order) {
    await until(() => this.isPayable);
    await saga(async () => {
      const payment = await step("charge", () => charge(order), {
        retry,
        undo: paid => stripe.refunds.create({ charge: paid.id }),
      });
      this.receipt = receipt(order, payment);
    });
  }

  pay() { this.isPayable = true; }
});

export const RerunOrder = workflow(class {
  isPayable = false;
  receipt = {};

  async run(order) {
    await until(() => this.isPayable);
    const payment = await step("charge", () => charge(order), { retry, rerun: true });
    this.receipt = receipt(order, payment);
  }

  pay() { this.isPayable = true; }
});

export const ActorOrder = actor(class {
  order = {};
  receipt = {};

  place(order) { this.order = order; }

  async pay() {
    const payment = await step("charge", () => charge(this.order), { retry });
    this.receipt = receipt(this.order, payment);
  }
});
