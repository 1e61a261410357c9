// The overview: its counts, failures and activity, and the first-run guide.

import { checkScreen, expect, type Schemas, test } from "./support/index.ts";

test("the overview leads from counts and failures to their instances", async ({ page, shop }) => {
  await page.goto(`/console/ns/${shop.namespace}`);
  const totals = page.getByRole("group", { name: "Totals" });
  await expect(totals.getByRole("link", { name: "Failed 8" })).toBeVisible();
  await expect(totals.getByRole("link", { name: `Dead letters ${(await shop.deadLetters()).length}` })).toBeVisible();
  await expect(page.getByRole("table", { name: "Failing services" })).toContainText("card network unavailable");
  const bug = page.getByRole("table", { name: "Failures" }).getByRole("row").filter({ hasText: "order.ts:8" });
  await expect(bug).toContainText("E0301 TypeError");
  await checkScreen(page, "overview");

  await page.getByRole("combobox", { name: "Worker" }).click();
  await page.getByRole("option", { name: "Order" }).click();
  await page.getByText("6 h", { exact: true }).click();
  await expect(page).toHaveURL(/worker=Order&range=6h/);
  const { minutes } = await shop.get<Schemas["ActivityPage"]>("/activity?worker=Order");
  const starts = minutes.reduce((sum, minute) => sum + minute.starts, 0);
  await expect(page.getByText(new RegExp(` ${starts} starts and \\d+ failures in the last 6 hours`))).toBeVisible();
  await page.getByRole("button", { name: "Show as table" }).click();
  await expect(page.getByRole("table", { name: "Activity" }).getByRole("link").first()).toHaveAttribute(
    "href",
    /instances\?worker=Order&since_ms=\d+&before_ms=\d+/,
  );

  const instances = page.getByRole("table", { name: "Instances", exact: true }).getByRole("link", { name: /^Order\// });
  await bug.getByRole("link", { name: "4", exact: true }).click();
  await expect(instances).toHaveCount(4);
  await page.goBack();
  const orders = page.getByRole("table", { name: "Instances by worker" }).getByRole("row", { name: /^Order/ });
  await orders.getByRole("link", { name: "2", exact: true }).click();
  await expect(page).toHaveURL(/worker=Order&status=paused/);
  await expect(instances).toHaveText(["Order/32", "Order/12"]);
});

test("an empty namespace shows the next step", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await page.goto(`/console/ns/${ns.namespace}`);
  await expect(page.getByText(`troupe deploy FILE --namespace ${ns.namespace}`)).toBeVisible();
  await ns.deploy({ "hello.js": 'import { workflow } from "troupe"; export const Hello = workflow(() => 1);' });
  await page.reload();
  await expect(page.getByText("troupe send Hello")).toBeVisible();
  await expect(page.getByText("troupe deploy")).toBeHidden();
});
