// One order, from payment to shipment. It runs inside Troupe, which stores its state at every `await`.

export interface Purchase { id: string; item: string; cents: number }
export interface Parcel { tracking: string }
export interface Update { status: "placed" | "paid" | "shipped" | "refunded" }

interface Handlers {
  ship(parcel: Parcel): Parcel;
}

type Context = Troupe.Context<Purchase, Update>;

// Failed requests are retried until the timeout, so an order outlasts an outage of the service.
const payment = remote(Payment, { timeout: "1d" });

export const Order = act(async (_self: Troupe.AddressOf<Handlers>, { config, outbox }: Context) => saga(async () => {
  state(config); // visible to queries and in the console
  send(outbox, { status: "placed" });

  const charge = await step("charge", () => payment.charge({ order: config.id, cents: config.cents }), {
    // Runs if the order fails or is cancelled, even if the reply to the charge was lost.
    async undo() {
      if (await payment.refund(config.id)) send(outbox, { status: "refunded" });
    },
  });
  send(outbox, { status: "paid" });

  const request = await receive<Troupe.Call<Handlers>>(m => m.type === "ship", { timeout: "2d", otherwise: null });
  if (!request) throw new Error("not shipped within two days");
  const [parcel] = request.args;
  reply(request, parcel);
  send(outbox, { status: "shipped" });

  return { item: config.item, cents: config.cents, charge: charge.id, tracking: parcel.tracking };
}), { query: { item: (purchase: Purchase) => purchase.item } });
