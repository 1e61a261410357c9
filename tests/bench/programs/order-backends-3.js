// The actors of migration.py. They are a script of their own, so that the migrations leave them alone.
import { actor, until } from "troupe";

export const Backend = actor(class {
  perform(action, id, cents) { return { receipt: `${action}-${id}`, cents }; }
});

export const Batch = actor(class {
  confirmed = 0;

  confirm() { this.confirmed++; }

  async awaitConfirmed(count) { await until(() => this.confirmed >= count); }
}, { concurrent: ["confirm"] });

export const Counter = actor(class {
  total = 0;

  add(amount) { return this.total += amount; }
});
