// The workers of the benchmark `tables.py`, and of the drill `large_tables.py`.

import { actor, table } from "troupe";

/** Returns 900 characters that hardly compress. */
function note() {
  return Buffer.from(crypto.getRandomValues(new Uint8Array(675))).toString("base64");
}

function visit(id) {
  return { id, doctor: `doctor-${id % 100}`, patient: `patient-${(id * 7919) % 50_000}`, start: id, cents: id % 97, note: note() };
}

export const Calendar = actor(class {
  visits = table({ indexes: { byDoctor: ["doctor", "start"], byPatient: ["patient"] } });

  fill(from, until) {
    for (let id = from; id < until; id++) this.visits.set(id, visit(id));
    return this.visits.size;
  }

  put(ids) {
    for (const id of ids) this.visits.set(id, visit(id));
    return ids.length;
  }

  read(ids) {
    return ids.filter(id => this.visits.get(id).id === id).length;
  }

  agendas(ids) {
    const ranges = ids.map(id => this.visits.byDoctor.range({ from: [`doctor-${id % 100}`, id], limit: 100 }).length);
    return ranges.reduce((sum, count) => sum + count, 0);
  }

  pay(id) {
    return this.visits.update(id, row => { row.cents += 1; }).cents;
  }

  count(index, key) {
    return this.visits[index].range({ from: [key], to: [key] }).length;
  }
});

export const Queue = actor(class {
  items = table();
  next = 0;

  push(count) {
    for (let n = 0; n < count; n++) this.items.set(this.next, { id: this.next++ });
    return this.items.size;
  }

  shift(count) {
    for (const { id } of this.items.range({ limit: count })) this.items.delete(id);
    return this.items.size;
  }
});

export const Neighbour = actor(class {
  calls = 0;

  ping() {
    return ++this.calls;
  }
});
