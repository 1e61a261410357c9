// The async and class workers of workload.py.

// A daemon that receives large messages and replies to its clients.
export const Archive = act(class {
  total = 0;
  add(message) { return this.total += message.amount; }
}, { retention: "1m" });

export const Payment = act(async (self, { config }) => {
  const response = await fetch(config.url, { method: "POST", body: "{}", timeout: "10s", retry: { attempts: 20 } });
  return response.status;
}, { retention: "1m" });

// An async workflow: a timer, a child that makes an HTTP call, a wait that times out, and output.
export const Order = act(async (self, { config, outbox }) => {
  const order = state({ status: 0 });
  await sleep(300);
  order.status = await spawn(Payment, config, { result: true });
  await receive(m => m.type === "cancel", { timeout: "2s", otherwise: null });
  send(outbox, order);
  send(worker("Counter", "orders"), { type: "add", amount: 1 });
}, { retention: "1m", labels: order => ({ status: order.status }) });
