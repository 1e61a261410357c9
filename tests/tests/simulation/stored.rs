//! The stored tills of edition 1: `AsyncTill` is an async function, and `ClassTill` a class.

use std::sync::LazyLock;

use stored_programs::Sources;

/// The async workers. They keep objects of several kinds across waits, and leave garbage for the collector.
const ASYNC_SCRIPT: &str = r#"
const AsyncCourier = act(async (self, { config }) => saga(async undo => {
  undo(() => console.log("undone"));
  await race([() => sleep(config.takes), () => receive()]);
  return remote(Stamps, config.to).stamp(config);
}), { retention: "1s" });
export const Stamps = act(class {
  #seen = new Set();
  async stamp(pay) { await sleep(1); return { ...pay, stamp: this.#seen.add(pay.tag).size }; }
});
const recent = new Map();
async function serve(name, till, m) {
  till.count += m.amount;
  recent.set(Math.floor(Math.random() * 3), { m, till, at: new Date(), text: () => m.tag });
  if (m.end) throw new Error("asked to");
  if (m.rest > 0) await Promise.race([sleep(m.rest), sleep("1s")]);
  if (m.pay?.takes) send(worker(name, m.pay.to), await spawn(AsyncCourier, m.pay, { result: true }));
  else if (m.pay) send(m.bare ? worker(name) : worker(name, m.pay.to), m.pay);
}
const key = m => m.to, labels = ({ count }) => ({ holds: count, owes: count < 0 });
const restart = { policy: "on-failure", backoff: 40, attempts: 1000 };
export const AsyncTill = act(async () => {
  const till = state({ count: 0 });
  for (;;) await serve("AsyncTill", till, await receive());
}, { daemon: true, key, labels, restart });
export const ClassTill = act(class {
  count = 0;
  pay(m) { return serve("ClassTill", this, m); }
}, { key, labels, restart });
"#;

pub(crate) static ASYNC_PROGRAM: LazyLock<vm::Program> =
    LazyLock::new(|| Sources::script("till.js", ASYNC_SCRIPT).program("simulation"));
