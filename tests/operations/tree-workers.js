// The command trees of workload.py. Ended runs are retained only briefly, so that stored data reaches a steady state.

// A daemon as a command tree. A negative amount becomes a dead letter.
export const Counter = act(() =>
  withState(() => 0, total =>
    whileLoop(() =>
      waitFor(m => m.type === "add", add =>
        modifyState(total, computeState([add], m => sum => {
          if (m.amount < 0) throw new Error(`cannot add ${m.amount}`);
          return sum + m.amount;
        }))))),
  { daemon: true, key: m => m.name, retention: "1m" });

export const Parcel = act((self, { config, complete }) =>
  sequence(() => [delay(200), complete(config)]),
  { retention: "1m" });

// A tree workflow: a child with a timer, then an HTTP call.
export const Shipment = act((self, { config }) =>
  spawn(Parcel, config, {
    result: () => call(Http, { url: readState(config, c => c.url), ok: true },
      () => send(worker("Counter", "shipments"), { type: "add", amount: 1 }),
      { timeout: "10s", retry: { attempts: 20 } }),
  }),
  { retention: "1m" });

// Waits for a service that nobody runs.
export const Quote = act(() =>
  waitFor(() => true, request => call(worker("Prices"), request, () => noop(), { timeout: 3600000 })),
  { key: m => m.item });
