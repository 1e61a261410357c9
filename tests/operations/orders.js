// The workers of payments.py: three ways to charge an order. None of them chooses an idempotency key.
// @ts-expect-error: payments.py installs the package beside a copy of this file.
import Stripe from "stripe";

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

export const StepOrder = act(async () => {
  const visible = state({ receipt: {} });
  const order = await receive(m => m.type === "place");
  await receive(m => m.type === "pay");
  await saga(async () => {
    const payment = await step("charge", () => charge(order), {
      retry,
      undo: paid => stripe.refunds.create({ charge: paid?.id }),
    });
    visible.receipt = receipt(order, payment);
  });
});

export const AttemptOrder = act(async () => {
  const visible = state({ receipt: {} });
  const order = await receive(m => m.type === "place");
  await receive(m => m.type === "pay");
  const payment = await attempt(() => charge(order), { retry });
  visible.receipt = receipt(order, payment);
});

export const ClassOrder = act(class {
  order = {};
  receipt = {};

  place(order) { this.order = order; }
  async pay() {
    const payment = await step("charge", () => charge(this.order), { retry });
    this.receipt = receipt(this.order, payment);
  }
});
