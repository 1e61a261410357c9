// A checkout whose payment may arrive before the basket. Unpaid items are released after two minutes.
//   troupe send Checkout '{"order":7,"payment":"paid"}'
//   troupe call Checkout '{"order":7,"items":["lamp"]}'       prints "shipped"

type Basket = { order: number; items: string[] };
type Payment = { order: number; payment: "paid" | "refused" };

declare const Warehouse: Troupe.Address<{ reserve: Basket } | { release: Basket }>;

export const Checkout = act<Basket | Payment>(async () => {
  // An early payment stays in the mailbox until the second `receive`.
  const basket = await receive<Basket>(m => m.items);
  try {
    await saga(async () => {
      await step("reserve", () => call(Warehouse, { reserve: basket }, { timeout: "1m" }), {
        undo: () => call(Warehouse, { release: basket }),
      });
      await receive<Payment>(m => m.payment === "paid", { timeout: "2m", others: "drop" });
    });
    return "shipped";
  } catch {
    return "cancelled";
  }
}, { key: m => m.order, reuse: "reject" });
