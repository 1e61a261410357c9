import { actor, emit, schedule, sleep, spawn, workflow } from "troupe";

const cents = { "~standard": { validate: value => (value.cents > 0 ? { value } : { issues: [{ message: "too small", path: ["cents"] }] }) } };

export const Till = actor(class {
  add(sale) { return sale; }
}, { methods: { add: cents } });

export const Feed = actor(class {
  set(options) { schedule.set("poll", options); }
  stop() { schedule.delete("poll"); }
  next() { return schedule.next("poll")?.getUTCHours(); }
  async block(pause) { await sleep(pause); }
  async poll(due, pause, tag = "") {
    emit(`${due.getUTCHours()}${tag}`);
    if (pause) await sleep(pause);
  }
  async peek(due, pause) { await this.poll(due, pause); }
}, { concurrent: ["set", "next", "peek"] });

export const Plan = actor(class {
  set(name, options) { schedule.set(name, { method: "bill", ...options }); }
  cancel(name) { return schedule.delete(name); }
  async bill(due, pause = 0) {
    await sleep(pause);
    emit(due.toISOString());
  }
}, { concurrent: ["cancel"] });

export const Upload = workflow(() => sleep("1m"), { limit: { runs: 2, per: "group" } });
export const Tenant = workflow(async count => {
  const start = Date.now();
  await Promise.all(Array.from({ length: count }, () => spawn(Upload)));
  return (Date.now() - start) / 60_000;
});
