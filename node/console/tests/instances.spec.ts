// The list of instances, state queries and bulk actions.

import type { Locator, Page } from "@playwright/test";
import { checkScreen, expect, expectAccessible, instancePath, test } from "./support/index.ts";

const TALLY = `export const Tally = act(() => withState(() => ({ total: 0 }), tally => whileLoop(() =>
  waitFor(() => true, m => modifyState(tally, computeState([m], ({ add }) => ({ total }) => ({ total: total + add })))))));`;

function links(page: Page, worker: string): Locator {
  return page.getByRole("table").getByRole("link", { name: new RegExp(`^${worker}/`) });
}

async function choose(page: Page, filter: string, option: string): Promise<void> {
  await page.getByRole("combobox", { name: filter }).click();
  await page.getByRole("option", { name: option }).click();
}

test.describe("with a token for one worker", () => {
  test.use({ client: "order-reader" });

  test("filters narrow the list and survive a reload", async ({ page, shop }) => {
    await page.goto(`/console/ns/${shop.namespace}/instances`);
    await expect(page.getByText("40 instances", { exact: true })).toBeVisible();
    await choose(page, "Status", "failed");
    await page.getByRole("textbox", { name: "Error code" }).fill("E0301");
    await expect(links(page, "Order")).toHaveCount(4);
    await choose(page, "Program", (await shop.instance("Order/7")).program.slice(0, 8));
    await expect(links(page, "Order")).toHaveCount(2);
    await page.getByRole("textbox", { name: "Key prefix" }).fill("1");
    await page.getByRole("button", { name: "Start time" }).click();
    await page.getByRole("button", { name: "Last hour" }).click();
    await page.reload();
    await expect(links(page, "Order")).toHaveText(["Order/19"]);
    await expect(page.getByRole("row", { name: "Order/19" })).toContainText("order.ts:8 E0301 TypeError");
    await page.getByRole("button", { name: "Copy as command" }).click();
    expect(await page.evaluate(() => navigator.clipboard.readText())).toMatch(
      /^troupe list Order --order newest --status failed --since \S+ --key-prefix 1 --program \w+ --code E0301 /,
    );

    await page.getByRole("button", { name: "Start time" }).click();
    await page.getByLabel(/^To \(/).fill("2001-01-01T00:00");
    await page.getByRole("button", { name: "Apply range" }).click();
    await expect(page.getByText("No instances match")).toBeVisible();
    await page.getByRole("button", { name: "Clear filters" }).first().click();
    await page.getByRole("combobox", { name: "Labels" }).fill("phase=charging");
    await page.keyboard.press("Enter");
    await choose(page, "Status", "waiting");
    await expect(links(page, "Order")).toHaveText(["Order/37", "Order/17"]);
    await expect(page.getByRole("row", { name: "Order/17" })).toContainText('call(Payments, { type: "charge"');
    await checkScreen(page, "instances");
    await page.getByRole("button", { name: "Act on all matching" }).click();
    await expect(page.getByRole("menuitem", { name: /^Kill.*operate shop/ })).toBeDisabled();
  });
});

test("changes do not move rows, and a batch acts on exactly its dry run", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "tally.js": TALLY });
  const odd = "Tally/<b>a/b %2F ü</b>";
  for (const address of ["Tally/a", "Tally/b", odd]) await ns.send(address, { add: 1 });
  await page.goto(`/console/ns/${ns.namespace}/instances?status=waiting`);
  await page.getByRole("checkbox", { name: `Select ${odd}` }).check();
  await page.getByRole("checkbox", { name: "Select Tally/a" }).check();
  await ns.send("Tally/c", { add: 1 });
  await ns.delete(`${instancePath("Tally/a")}?wait=outcome`);
  await expect(page.getByRole("row", { name: "Tally/a" })).toContainText("out of filter");
  await expect(page.getByRole("button", { name: "Show 1 new" })).toBeVisible();
  await expect(links(page, "Tally")).toHaveText([odd, "Tally/b", "Tally/a"]);
  await page.getByRole("button", { name: "Show 1 new" }).click();
  await expect(links(page, "Tally")).toHaveText(["Tally/c", odd, "Tally/b"]);

  await page.getByRole("button", { name: "Act on selected" }).click();
  await page.getByRole("menuitem", { name: "Pause" }).click();
  await page.getByRole("button", { name: "Pause 2 instances" }).click();
  await expect(page.getByText("1 succeeded, 1 failed")).toBeVisible();
  await expect(page.getByRole("table", { name: "Failures" }).getByRole("row", { name: "Tally/a" })).toContainText("E-");
  expect((await ns.instance(odd)).status).toBe("paused");
  await checkScreen(page, "batch");

  await page.goBack();
  await page.getByRole("button", { name: "Act on all matching" }).click();
  await page.getByRole("menuitem", { name: "Kill" }).click();
  const dialog = page.getByRole("dialog");
  await expect(dialog.getByRole("link")).toHaveText(["Tally/b", "Tally/c"]);
  await expect(dialog).toContainText("troupe batch kill --status waiting");
  await expectAccessible(page);
  await ns.send("Tally/late", { add: 1 });
  await dialog.getByRole("button", { name: "Kill 2 instances" }).click();
  await expect(page.getByText("2 succeeded, 0 failed")).toBeVisible();
  await Promise.all([ns.waitFor("Tally/b", "killed"), ns.waitFor("Tally/c", "killed")]);
  expect((await ns.instance("Tally/late")).status).toBe("waiting");

  await page.goto(`/console/ns/${ns.namespace}/batches`);
  await expect(page.getByRole("table").getByRole("link")).toHaveText(["Kill 2 instances", "Pause 2 instances"]);
  await page.getByRole("switch", { name: "Show dry runs" }).click();
  await expect(page.getByRole("link", { name: "(dry run)" })).toHaveCount(2);
});

test("a long list loads in pages, and a state query runs on request", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "tally.js": TALLY });
  await ns.send("Tally/first", { add: -5 });
  await Promise.all(Array.from({ length: 110 }, (_, add) => ns.send(`Tally/${add}`, { add })));
  await page.goto(`/console/ns/${ns.namespace}/instances?worker=Tally`);
  await expect(page.getByText("111 instances")).toBeVisible();
  expect(await links(page, "Tally").count()).toBeLessThan(50);
  await expect(async () => {
    await links(page, "Tally").last().scrollIntoViewIfNeeded();
    expect(await links(page, "Tally").last().textContent()).toBe("Tally/first");
  }).toPass({ intervals: [50] });

  await page.getByText("Query state").click();
  await expect(page.getByText("Ready to run")).toBeVisible();
  const expression = page.getByRole("textbox", { name: "Filter expression" });
  await expression.fill("s.total <");
  await expression.press("Enter");
  await expect(page.getByRole("alert")).toContainText("invalid expression");

  // The request is held back, so that the scan is still running when the test stops it.
  await page.route("**/query", () => {});
  await expression.fill("s.total !== 0");
  await expression.press("Enter");
  await page.getByRole("button", { name: "Stop" }).click();
  await page.unroute("**/query");
  await page.getByRole("button", { name: "Continue" }).click();
  await expect(page.getByText("110 matches in 111 instances")).toBeVisible();

  const before = Date.now() - 1;
  await ns.send("Tally/first", { add: -1 });
  await expression.fill("s.total < 0");
  await page.getByRole("textbox", { name: "Column 1" }).fill("s.total * 1000");
  await page.getByRole("button", { name: "Run query" }).click();
  await expect(page.getByRole("row", { name: "Tally/first" })).toContainText("-6000");
  await checkScreen(page, "state-query");

  await page.goto(`${page.url()}&key_prefix=fi&at=${before}`);
  await page.getByRole("button", { name: "Run query" }).click();
  await expect(page.getByRole("row", { name: "Tally/first" })).toContainText("-5000");
  await page.getByRole("button", { name: "Return to live" }).click();
  await expect(page.getByRole("row", { name: "Tally/first" })).toContainText("-6000");

  await page.getByRole("textbox", { name: "Sum" }).fill("s.total * 7");
  await page.getByRole("button", { name: "Run query" }).click();
  await expect(page.getByRole("row", { name: "-42" })).toBeVisible();
});
