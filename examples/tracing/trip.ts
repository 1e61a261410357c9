// A saga whose trace shows a retry, a wait, a failure and its undos.
//   troupe start Trip --key lisbon
//   troupe send Traveller/lisbon confirm

import { FinalError, actor, instanceKey, remote, saga, sleep, step, until, workflow } from "troupe";

const BUSY = "the bank is busy";

export const Airline = actor(class {
  seats = 0;

  async book(): Promise<number> {
    await sleep("400ms");
    return ++this.seats;
  }

  async release(): Promise<void> {
    await sleep("200ms");
    this.seats--;
  }
});

export const Bank = actor(class {
  attempts = 0;

  async charge(): Promise<void> {
    this.attempts++;
    await sleep("300ms");
    if (this.attempts === 1) throw new Error(BUSY);
  }

  async refund(): Promise<void> {
    await sleep("300ms");
  }
});

export const Hotel = actor(class {
  async book(): Promise<void> {
    await sleep("500ms");
    throw new FinalError("no room is free");
  }
});

export const Traveller = actor(class {
  isAsked = false;
  isConfirmed = false;

  async ask(): Promise<void> {
    this.isAsked = true;
    await until(() => this.isConfirmed, { timeout: "7d" });
  }

  confirm(): void {
    this.isConfirmed = true;
  }
}, { concurrent: ["confirm"] });

export const Trip = workflow(async (): Promise<void> => {
  const airline = remote(Airline, "tp");
  const bank = remote(Bank, instanceKey());
  await saga(async () => {
    await step("book flight", () => airline.book(), { undo: () => airline.release() });
    await step("charge", () => bank.charge(), {
      undo: () => bank.refund(),
      // The error of a worker is otherwise a refusal.
      classify: error => ((error as Error).message === BUSY ? "transient" : undefined),
      retry: { backoff: "500ms" },
    });
    await step("confirm", () => remote(Traveller, instanceKey()).ask());
    await step("book hotel", () => remote(Hotel, "central").book());
  });
});
