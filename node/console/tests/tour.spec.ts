// Follows the tour of docs/guides/console.md, on the workflows and actors that `troupe demo --keep` runs.

import { readFileSync } from "node:fs";
import path from "node:path";
import type { Locator, Page } from "@playwright/test";
import { type Api, CARDS, checkScreen, expect, test } from "./support/index.ts";
import { REPOSITORY } from "./support/processes.ts";

const CART = {
  customer: "customer-3",
  card: CARDS.valid,
  items: [{ sku: "mug", quantity: 2, cents: 1400 }],
  address: { city: "Lyon", country: "FR" },
};

const source = (file: string): string => readFileSync(path.join(REPOSITORY, "examples/shop", file), "utf8");
const button = (page: Page, name: string): Locator => page.getByRole("button", { name, exact: true });
const diagnosis = (page: Page): Locator => page.getByRole("region", { name: "Diagnosis" });

async function openShop(ns: Api, order: string = source("order.ts")): Promise<void> {
  await ns.deploy({ "order.ts": order, "stock.ts": source("stock.ts"), "account.ts": source("account.ts") });
  await ns.send("Stock/mug", { type: "restock", args: [10] });
}

test("a stuck order continues with an operator's answer", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  // Each try is another call, so none may begin while the test answers.
  await openShop(ns, source("order.ts").replace("undo: paid", 'retry: { backoff: "10m" }, $&'));
  await ns.post("/workers/Order/instances", { key: "17", input: { ...CART, card: CARDS.unavailable } });
  await ns.send("Order/17", { type: "ship", args: ["post"] });

  await page.goto(`/console/ns/${ns.namespace}/instances/Order/17`);
  await expect(diagnosis(page)).toContainText("card network unavailable");
  await expect(diagnosis(page)).toContainText('step("charge"');
  await expect(page.getByText("workflow", { exact: true })).toBeVisible();
  await checkScreen(page, "tour-stuck");
  await button(page, "Cancel").click();
  await expect(page.getByRole("list", { name: "Undos that will run" })).toContainText("reserve");
  await page.keyboard.press("Escape");
  await button(page, "Answer").click();
  await page.getByRole("textbox", { name: "Reply" }).fill('{"receipt": "manual"}');
  await button(page, "Answer call").click();
  expect((await ns.waitFor("Order/17", "completed")).state).toMatchObject([{ receipt: "manual" }]);
});

test("a suspended order completes after a fix, without a second charge", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await openShop(ns);
  await ns.post("/workers/Order/instances", { key: "6", input: CART });
  await ns.post("/workers/Order/instances", { key: "7", input: { ...CART, address: null } });
  await ns.waitFor("Order/6", (order) => order.labels?.phase === "shipping");
  await ns.waitFor("Order/7", "suspended");

  await page.goto(`/console/ns/${ns.namespace}`);
  const failure = page.getByRole("table", { name: "Failures" }).getByRole("row", { name: "TypeError" });
  await failure.getByRole("link", { name: "Order/7" }).click();
  await expect(diagnosis(page)).toContainText("cart.address!.country");
  const calls = page.getByRole("table", { name: "Calls of the run" }).getByRole("row");
  await expect(calls.filter({ hasText: "Payments" })).toHaveCount(1);

  await page.goto(`/console/ns/${ns.namespace}/deploys/new`);
  const fixed = source("order.ts").replace("return VAT_PERCENT", "if (!cart.address) return 0;\n  $&");
  const file = { name: "order.ts", mimeType: "text/plain", buffer: Buffer.from(fixed) };
  await page.getByLabel("Script files").setInputFiles(file);
  await button(page, "Review changes").click();
  await button(page, "Deploy and migrate").click();
  await page.getByRole("dialog").getByRole("button", { name: "Deploy and migrate" }).click();
  await expect(page.getByText("Migrated 2 instances.")).toBeVisible();

  await page.goto(`/console/ns/${ns.namespace}/instances/Order/7`);
  await button(page, "Resume").click();
  expect((await ns.waitFor("Order/7", "completed")).result).toEqual({ invoice: "INV-7", carrier: "email" });
  await expect(calls.filter({ hasText: "Account" })).toHaveCount(1);
  await expect(calls.filter({ hasText: "Payments" })).toHaveCount(1);
});
