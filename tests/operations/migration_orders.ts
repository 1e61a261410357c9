// Orders that wait after ten steps. The drill and the benchmark edit this text to produce the later versions.
import { remote, saga, step, until, workflow } from "troupe";

export const Order = workflow(class {
  isPacked = false;

  async run({ id, ledger }: { id: number; ledger: string }): Promise<{ cents: number; status: string }> {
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
      await step("confirm", () => remote("Batch", ledger).confirm());
      await until(() => this.isPacked);
      await step("ship", () => backend.perform("ship", id, 0));
      return { cents: charge.cents, status: "shipped" };
    });
  }

  pack(): void {
    this.isPacked = true;
  }
});
