// Async `act` workers, which only the old release can compile. The new one must continue their stored program.
// They use the features whose stored form is most likely to differ between releases.

const retry = { attempts: 50, backoff: 100, most: 1000 };

async function post(url, order) {
  const response = await fetch(url, { method: "POST", body: String(order), timeout: "10s", retry });
  if (!response.ok) throw new Error(`${url} returned ${response.status}`);
}

export const Stock = act(class {
  reserved = new Map();

  async reserve(order) {
    await sleep(5);
    if (order % 5 === 0) throw new RangeError(`order ${order} is out of stock`);
    this.reserved.set(order, new Date());
    return { at: this.reserved.get(order), label: crypto.randomUUID() };
  }
});

export const Charge = act(async (self, { config }) => {
  await race([() => post(`${config.url}/charge`, config.order), () => sleep("1h")]);
  return Math.random();
});

// Every fifth order is refunded.
export const Order = act(async (self, { config, outbox }) => {
  const visible = state({ outcome: "open" });
  try {
    await saga(async undo => {
      await spawn(Charge, config, { result: true });
      undo(() => post(`${config.url}/refund`, config.order));
      await Promise.race([sleep(200), sleep(20)]);
      await receive(m => m.type === "ship");
      send(outbox, await remote(Stock, `shelf-${config.order % 3}`).reserve(config.order));
      await post(`${config.url}/ship`, config.order);
    });
    visible.outcome = "shipped";
  } catch {
    visible.outcome = "refunded";
  }
}, { labels: order => ({ outcome: order.outcome }) });
