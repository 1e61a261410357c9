// A saga whose trace shows a retry, a wait, a failure and its undos.
//   troupe start Trip --key lisbon
//   troupe send Trip/lisbon '{"type":"confirmed"}'

"use edition 2";

type Confirmed = { type: "confirmed" };

export const Airline = act(class {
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

export const Bank = act(class {
  requests = 0;

  async charge(): Promise<void> {
    const isFirst = ++this.requests === 1;
    await sleep("300ms");
    if (isFirst) throw new Error("the card network is busy");
  }

  async refund(): Promise<void> {
    await sleep("300ms");
  }
});

export const Hotel = act(class {
  async book(): Promise<void> {
    await sleep("500ms");
    throw new RangeError("no room is free");
  }
});

export const Trip = act<Confirmed>(async () => saga(async () => {
  const id = crypto.randomUUID();
  const airline = remote(Airline, "tp"), bank = remote(Bank, id), hotel = remote(Hotel, "central");
  await step("book flight", () => airline.book(), { undo: () => airline.release() });
  await step("charge", () => bank.charge(), { undo: () => bank.refund(), retry: { attempts: 3, backoff: "500ms" } });
  await receive<Confirmed>(m => m.type === "confirmed", { timeout: "7d" });
  await step("book hotel", () => hotel.book());
}));
