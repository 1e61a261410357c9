// A subscription that charges in an endless loop. migration_drill.py edits its price.
"use edition 2";

const PRICE = 900;

export const Plan = act(async (_self, { config }) => {
  const billing = remote("Billing", config.account);
  const paid = state({ rounds: 0, total: 0 });
  for (;;) {
    const { cents, isDue } = await step("charge", () => billing.charge(paid.rounds, PRICE));
    paid.rounds += 1;
    paid.total += cents;
    if (!isDue) await receive(m => m.type === "RENEW");
  }
});
