// A subscription that charges in an endless loop. migration_drill.py edits its price.
import { remote, step, until, workflow } from "troupe";

const PRICE = 900;

export const Plan = workflow(class {
  rounds = 0;
  total = 0;
  isDue = true;

  async run({ account }: { account: string }): Promise<never> {
    const billing = remote("Billing", account);
    for (;;) {
      const { cents, isDue } = await step("charge", () => billing.charge(this.rounds, PRICE), { repeat: true });
      this.rounds += 1;
      this.total += cents;
      this.isDue = isDue;
      await until(() => this.isDue);
    }
  }

  renew(): void {
    this.isDue = true;
  }
});
