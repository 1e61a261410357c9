// The workers of partial_failures.py.

import { actor, remote, service, step, workflow } from "troupe";

export const Account = actor(class {
  orders = 0;

  add(): void {
    this.orders++;
  }

  total(): number {
    return this.orders;
  }
});

export const Order = workflow(async (number: number): Promise<void> => {
  await step("charge", () => service("Bank").charge(number));
  await remote(Account, String(number % 10)).add();
});

export const Notice = workflow(async (number: number): Promise<void> => {
  await step("mail", () => service("Mail").send(number), { idempotent: false });
});

export const Folder = actor(class {
  text = "";

  put(text: string): void {
    this.text = text;
  }

  read(): string {
    return this.text;
  }
});

export const Report = workflow(async (rounds: number): Promise<number> => {
  let sum = 0;
  for (let round = 0; round < rounds; round++) sum = (sum * 31 + round) % 1_000_003;
  return sum;
});
