// The Schedules screen and its actions.

import { checkScreen, expect, type Schemas, test } from "./support/index.ts";

const SOURCE = `import { workflow } from "troupe";
export const Report = workflow(async () => "sent", { schedule: "TZ=Europe/Berlin 0 6 * * *" });`;

test("a schedule is described, paused, resumed, triggered and backfilled", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "report.js": SOURCE });
  const isPaused = async (): Promise<unknown> =>
    (await ns.get<Schemas["SchedulePage"]>("/schedules")).schedules[0]?.paused;

  await page.goto(`/console/ns/${ns.namespace}/schedules`);
  await expect(page.getByRole("table", { name: "Schedules" })).toContainText("At 06:00Europe/Berlin");
  await page.getByRole("button", { name: "Pause" }).click();
  await expect.poll(isPaused).toBe(true);
  await page.getByRole("button", { name: "Resume" }).click();
  await expect.poll(isPaused).toBe(false);

  const dialog = page.getByRole("dialog");
  const runs = page.getByRole("table", { name: "Recent runs" }).getByRole("link");
  await page.getByRole("button", { name: "Trigger" }).click();
  await dialog.getByRole("button", { name: "Trigger" }).click();
  await expect(runs).toHaveCount(1);

  await page.getByRole("button", { name: "Backfill" }).click();
  await dialog.getByLabel(/^From/).fill("2026-01-05T00:00");
  await dialog.getByLabel(/^To/).fill("2026-01-07T23:59");
  await dialog.getByRole("button", { name: "Start runs" }).click();
  await expect(runs).toHaveCount(4);
  await ns.waitFor("Report/2026-01-06T05:00:00Z", "completed");
  await checkScreen(page, "schedules");
});

const SUBSCRIPTION = `import { actor, schedule } from "troupe";
export const Subscription = actor(class {
  cents = 0;
  subscribe(cents) {
    this.cents = cents;
    schedule.set("bill", { cron: "0 9 1 * *", timeZone: "Europe/Berlin" });
    schedule.set("usage", { every: "6h", method: "measure" });
    schedule.set("trial", { at: new Date("2099-01-02T03:04:00Z"), method: "bill" });
  }
  bill() {}
  measure() {}
});`;

test("shows the schedules of an actor as a table", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "subscription.js": SUBSCRIPTION });
  await ns.send("Subscription/ann", { type: "subscribe", args: [900] });
  await page.goto(`/console/ns/${ns.namespace}/instances/Subscription/ann?tab=state`);
  const rows = page.getByRole("table", { name: "Schedules" }).getByRole("row");
  await expect(rows.filter({ hasText: "Europe/Berlin" })).toContainText("0 9 1 * *");
  await expect(rows.filter({ hasText: "usage" })).toContainText(/Every 6 ?h.*measure/);
  await expect(rows.filter({ hasText: "trial" })).toContainText(/Once.*bill.*2099/);
  await expect(page.getByRole("tabpanel")).toContainText("cents");
  await expect(page.getByRole("tabpanel")).not.toContainText("timer");
  await expect(page.getByText("actor", { exact: true })).toBeVisible();
  await expect(page.getByRole("heading", { name: "Fields" })).toBeVisible();
  await checkScreen(page, "actor-schedules");
  await page.getByRole("button", { name: "Send", exact: true }).click();
  await expect(page.getByRole("combobox", { name: "Method" })).toBeVisible();
});
