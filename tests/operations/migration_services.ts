// The actors that orders and plans call. They are a script of their own, so that the migrations leave them alone.
import { actor, until } from "troupe";

export const Backend = actor(class {
  calls: Record<string, number> = {};

  // Does not deduplicate, so that a repeated request shows in the counts.
  perform(action: string, id: number, cents: number): { receipt: string; cents: number } {
    const receipt = `${action}-${id}`;
    this.calls[receipt] = (this.calls[receipt] ?? 0) + 1;
    return { receipt, cents };
  }
});

export const Batch = actor(class {
  confirmed = 0;

  async awaitConfirmed(count: number): Promise<void> {
    await until(() => this.confirmed >= count);
  }

  confirm(): void {
    this.confirmed += 1;
  }
}, { concurrent: ["confirm"] });

export const Counter = actor(class {
  total = 0;

  add(amount: number): number {
    return this.total += amount;
  }
});

export const Billing = actor(class {
  rounds = 0;
  limit = 0;
  outOfOrder = 0;
  roundsByPrice: Record<number, number> = {};

  /** Lets the plan run without waiting until it has been charged `limit` times. */
  allow(limit: number): void {
    this.limit = limit;
  }

  charge(round: number, cents: number): { cents: number; isDue: boolean } {
    if (round !== this.rounds) this.outOfOrder += 1;
    this.rounds += 1;
    this.roundsByPrice[cents] = (this.roundsByPrice[cents] ?? 0) + 1;
    return { cents, isDue: this.rounds < this.limit };
  }
});
