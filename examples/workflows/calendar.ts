// A calendar for each clinic, whose visits are in a table, and a report across clinics.
//   troupe call Calendar/north book '{"id":"v1","doctor":"kim","start":"2027-03-01T09:00","cents":5000}'
//   troupe call Calendar/north pay v1
//   troupe get Calendar/north --query agenda --args '["kim","2027-03-01"]'
//   troupe query Calendar --table visits --where s.isPaid --by 's.start.slice(0, 10)' --sum s.cents

import { FinalError, actor, table } from "troupe";

export interface Visit {
  id: string;
  doctor: string;
  /** The local time, as in `2027-03-01T09:00`. */
  start: string;
  cents: number;
  isPaid?: boolean;
}

export const Calendar = actor(class {
  visits = table<Visit, string, "byDoctor">({ indexes: { byDoctor: ["doctor", "start"] } });
  /** A getter cannot scan a large table, so the total is a field. */
  revenue = 0;

  book(visit: Visit): void {
    const slot = [visit.doctor, visit.start];
    if (this.visits.has(visit.id)) throw new FinalError(`the visit ${visit.id} exists`);
    if (this.visits.byDoctor.range({ from: slot, to: slot }).length > 0) throw new FinalError("that time is taken");
    this.visits.set(visit.id, visit);
  }

  pay(id: string): void {
    const visit = this.visits.get(id);
    if (visit === undefined) throw new FinalError(`there is no visit ${id}`);
    if (visit.isPaid) return;
    this.visits.set(id, { ...visit, isPaid: true });
    this.revenue += visit.cents;
  }
}, {
  query: {
    agenda: (calendar, doctor: string, day: string) =>
      calendar.visits.byDoctor.range({ from: [doctor, `${day}T00:00`], to: [doctor, `${day}T23:59`] }),
  },
});
