import { actor, emit, schedule, sleep } from "troupe";

const cents = { "~standard": { validate: value => (value.cents > 0 ? { value } : { issues: [{ message: "too small", path: ["cents"] }] }) } };

export const Till = actor(class {
  add(sale) { return sale; }
}, { methods: { add: cents } });

export const Plan = actor(class {
  set(name, options) { schedule.set(name, { method: "bill", ...options }); }
  cancel(name) { return schedule.delete(name); }
  async bill(due, pause = 0) {
    await sleep(pause);
    emit(due.toISOString());
  }
}, { concurrent: ["cancel"] });
