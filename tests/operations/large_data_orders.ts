// The workers of `large_data.py` that it deploys twice.
import { actor, start, step, until, workflow } from "troupe";

export const Order = workflow(class {
  tracking?: string;

  async run(order: { customer: number }): Promise<string> {
    await until(() => this.tracking, { timeout: "30d" });
    return `${order.customer}: ${this.tracking}`;
  }

  ship(tracking: string): void {
    this.tracking = tracking;
  }
});

export const Importer = actor(class {
  async open(first: number, count: number): Promise<void> {
    const numbers = Array.from({ length: count }, (_, at) => first + at);
    await Promise.all(numbers.map(customer => start(Order, String(customer), { customer })));
  }
});

export const Account = actor(class {
  balance = 0;

  add(cents: number): number {
    return (this.balance += cents);
  }
});

export const Chat = workflow(({ url, prompt }: { url: string; prompt: string }): Promise<number> =>
  step("answer", async () => {
    const response = await fetch(url, { method: "POST", body: JSON.stringify({ messages: [{ content: prompt }] }) });
    let text = "";
    for await (const part of response.body!) text += new TextDecoder().decode(part);
    return text.split("data:").length - 1;
  }, { idempotent: true }),
);
