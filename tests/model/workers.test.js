// Validation and schedules, as `docs/model.md` states them.

import { Plan, Till } from "./workers.js";

const NOW = "2027-02-15T00:00:00Z";

const billed = plan => plan.emittedMessages.filter(message => typeof message === "string");

test("an invalid argument is refused with its path", async () => {
  await expect(new Till().remote.add({ cents: 0 })).rejects.toThrow("`args[0].cents` is invalid: too small");
});

test("a schedule follows the clock of its time zone", async () => {
  const plan = new Plan({ now: NOW });
  await plan.remote.set("monthly", { cron: "0 9 1 * *", timeZone: "Europe/Berlin" });
  await plan.advance("60d");
  expect(billed(plan)).toEqual(["2027-03-01T08:00:00.000Z", "2027-04-01T07:00:00.000Z"]);
});

test("a slow method gets every due time in order, until the schedule is deleted", async () => {
  const plan = new Plan({ now: NOW });
  await plan.remote.set("hourly", { every: "1h", args: ["150m"] });
  await plan.advance("7h");
  expect(await plan.remote.cancel("hourly")).toBe(true);
  await plan.advance("7d");
  expect(billed(plan).map(time => new Date(time).getUTCHours())).toEqual([1, 2, 3]);
});

test("a timer that is set again replaces the first", async () => {
  const plan = new Plan({ now: NOW });
  await plan.remote.set("reminder", { after: "1h" });
  await plan.remote.set("reminder", { after: "2h" });
  await plan.advance("1d");
  expect([billed(plan), await plan.remote.cancel("reminder")]).toEqual([["2027-02-15T02:00:00.000Z"], false]);
});
