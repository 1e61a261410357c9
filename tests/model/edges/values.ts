import { actor, remote, saga, step, workflow } from "troupe";

export const Account = actor(class {
  cents = 0;
  deposits = 0;

  deposit(cents: number, note?: string, extra?: unknown): unknown[] {
    this.cents += cents;
    this.deposits++;
    return [note, extra];
  }

  tag(value: unknown): string { return typeof value; }

  get average(): number { return this.cents / this.deposits; }
});

export const Order = workflow((order: { cents: number }) => saga(async () => {
  await step("reserve", () => remote(Account, "shop").deposit(1), { undo: () => remote(Account, "shop").deposit(-1) });
  await step("pay", () => remote(Account, "shop").deposit(order.cents));
}));

export const Words = workflow(async (text: string) =>
  Array.from(new Intl.Segmenter(undefined, { granularity: "word" }).segment(text), ({ segment }) => segment));
