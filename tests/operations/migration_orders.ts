// Orders that wait after ten steps. migration_orders.py edits this text to produce the later versions.
"use edition 2";

export const Order = act(async () => {
  const { id, ledger } = await receive(m => m.type === "PLACE");
  const backend = remote("Backend", ledger);
  const cents = 500 + id;
  return saga(async () => {
    await step("validate", () => backend.perform("validate", id, 0));
    await step("screen", () => backend.perform("screen", id, cents));
    const tax = await step("tax", () => backend.perform("tax", id, 40));
    await step("reserve", () => backend.perform("reserve", id, 0), { undo: () => backend.perform("release", id, 0) });
    const charge = await step("charge", () => backend.perform("charge", id, cents + tax.cents), {
      undo: () => backend.perform("refund", id, cents + tax.cents),
    });
    await step("invoice", () => backend.perform("invoice", id, charge.cents));
    await step("reward", () => backend.perform("reward", id, 5), { undo: () => backend.perform("revoke", id, 5) });
    await step("label", () => backend.perform("label", id, 0));
    await step("pick", () => backend.perform("pick", id, 0));
    await step("confirm", () => remote("Starter", ledger).confirm());
    await receive(m => m.type === "PACKED");
    await step("ship", () => backend.perform("ship", id, 0));
    return { cents: charge.cents, status: "shipped" };
  });
}, { key: m => String(m.id) });
