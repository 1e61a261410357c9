import { Calendar, type Visit } from "./calendar.ts";

const visit = (id: string, doctor: string, start: string): Visit => ({ id, doctor, start, cents: 5000 });

test("an agenda has the visits of one doctor and day, in order", async () => {
  const calendar = new Calendar({ key: "north" });
  await calendar.remote.book(visit("a", "kim", "2027-03-01T11:00"));
  await calendar.remote.book(visit("b", "kim", "2027-03-01T09:00"));
  await calendar.remote.book(visit("c", "kim", "2027-03-02T09:00"));
  await calendar.remote.book(visit("d", "lee", "2027-03-01T09:00"));
  expect(calendar.query("agenda", "kim", "2027-03-01")).toMatchObject([{ id: "b" }, { id: "a" }]);
});

test("a time is booked once, and a visit is paid once", async () => {
  const calendar = new Calendar({ key: "north" });
  await calendar.remote.book(visit("a", "kim", "2027-03-01T09:00"));
  await expect(calendar.remote.book(visit("b", "kim", "2027-03-01T09:00"))).rejects.toThrow("that time is taken");
  await calendar.remote.pay("a");
  await calendar.remote.pay("a");
  expect(calendar.getState().revenue).toBe(5000);
});
