// An order: a saga that reserves the items, charges the card and waits for the shipment. It has one deliberate bug.
// It is a command tree, so that the bug fails the run and leaves a dead letter. tour.spec.ts has the same as a workflow.

const VAT_PERCENT = { AT: 20, DE: 19, ES: 21, FR: 20, IT: 22, NL: 21 };

function isDeliverable(order) {
  // BUG (deliberate): an order of gift cards has no address, so the next line throws.
  return order.address!.country in VAT_PERCENT;
}

function summarize({ customer, address, items }) {
  const cents = items.reduce((sum, item) => sum + item.quantity * item.cents, 0);
  return { customer, country: address?.country ?? "", cents };
}

const Invoice = act((_self, { config, complete }) => complete(readState(config, ({ order }) => `INV-${order}`)));

const field = (ref, name) => readState(ref, (value) => value[name]);
const enter = (progress, phase) => modifyState(progress, (state) => ({ ...state, phase }));

/** Merges a part of a message into the state. */
function record(progress, message, select) {
  const updater = computeState([message], (value) => (state) => ({ ...state, ...select(value) }));
  return modifyState(progress, updater);
}

function reserve(item, fail) {
  const stock = worker("Stock", field(item, "sku"));
  const args = [field(item, "quantity")];
  const request = call(stock, { type: "reserve", args }, { otherwise: fail });
  return compensate(request, call(stock, { type: "restock", args }));
}

function charge(progress, order, { outbox, fail }) {
  const payment = { order: field(order, "id"), card: field(order, "card"), cents: field(progress, "cents") };
  const paid = (reply) => record(progress, reply, ({ receipt }) => ({ receipt }));
  return sequence([
    // The undo comes first, so that it also covers a charge whose reply is lost.
    compensate(noop(), call(Payments, { type: "refund", args: [{ order: payment.order }] })),
    call(Payments, { type: "charge", args: [payment] }, paid, { otherwise: fail }),
    send(outbox, { type: "paid", cents: payment.cents, receipt: field(progress, "receipt") }),
  ]);
}

function ship(progress) {
  const isShipped = (message) => message.type === "shipped";
  const shipped = (message) => record(progress, message, ({ carrier }) => ({ carrier }));
  return sequence([enter(progress, "shipping"), waitFor(isShipped, shipped, { timeout: "3d" })]);
}

function finish(progress, order, invoice, { outbox, complete }) {
  const customer = field(order, "customer");
  const carrier = field(progress, "carrier");
  const purchase = { type: "purchase", customer, order: field(order, "id"), cents: field(progress, "cents") };
  return sequence([
    send(worker("Account", customer), purchase),
    send(outbox, { type: "sent", carrier, invoice }),
    enter(progress, "done"),
    complete({ invoice, carrier }),
  ]);
}

function fulfil(progress, order, helpers) {
  return sequence([
    record(progress, order, summarize),
    saga(() =>
      sequence([
        enter(progress, "reserving"),
        forEach(field(order, "items"), (item) => reserve(item, helpers.fail)),
        enter(progress, "charging"),
        charge(progress, order, helpers),
        whenState(field(order, "address"), ship(progress)),
      ]),
    ),
    enter(progress, "invoicing"),
    spawn(Invoice, { order: field(order, "id") }, { result: (invoice) => finish(progress, order, invoice, helpers) }),
  ]);
}

export const Order = act(
  (_self, helpers) =>
    withState(
      () => ({ phase: "new", customer: "", country: "", cents: 0, receipt: "", carrier: "email" }),
      (progress) =>
        waitFor(
          (message) => message.type === "place" && isDeliverable(message),
          (order) => fulfil(progress, order, helpers),
        ),
    ),
  {
    key: (message) => message.id,
    // Placing an order again after it has failed starts a new run.
    reuse: "restart",
    labels: ({ phase, country, customer }) => ({ phase, country: country || null, customer: customer || null }),
  },
);
