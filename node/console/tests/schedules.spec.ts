// The Schedules screen and its actions.

import { checkScreen, expect, type Schemas, test } from "./support/index.ts";

const SOURCE = `export const Report = act(async () => "sent", { schedule: "TZ=Europe/Berlin 0 6 * * *" });`;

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
