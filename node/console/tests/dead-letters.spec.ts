// Dead letters: the list, the details, and retrying and discarding them.

import { checkScreen, expect, fixedOrderSource, test } from "./support/index.ts";

test("dead letters are inspected, retried and discarded", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace();
  await Promise.all([
    ...["1", "2", "3"].map((id) => ns.order(id, "bug")),
    ...["mug", "lamp"].map((sku) => ns.send(`Stock/${sku}`, { type: "recount", note: "<b>bold</b>" })),
  ]);
  await ns.deploy({ "order.ts": fixedOrderSource() });
  const recipients = async (): Promise<string[]> => (await ns.deadLetters()).map(({ to }) => to).toSorted();

  await page.goto(`/console/ns/${ns.namespace}/dead-letters`);
  await expect(page.getByText("5 dead letters")).toBeVisible();
  await expect(page.getByRole("row", { name: "Stock/mug" })).toContainText("<b>bold</b>");
  await checkScreen(page, "dead-letters");

  await page.getByRole("row", { name: "Order/1" }).getByText("TypeError").click();
  // The source is that of the version that failed, not of the deployed one.
  await expect(page.getByText("return order.address!.country")).toBeVisible();
  await expect(page.getByText('"gift-card"')).toBeVisible();
  await expect(page.getByRole("link", { name: "Order/1" })).toBeVisible();
  await checkScreen(page, "dead-letter");
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await expect(page.getByText("The message was sent again")).toBeVisible();
  await ns.waitFor("Order/1", "completed");
  await page.reload();
  await expect(page.getByText("No such dead letter")).toBeVisible();

  await page.getByRole("link", { name: "All dead letters" }).click();
  await page.getByRole("combobox", { name: "Recipient" }).click();
  await page.getByRole("option", { name: "Order (2)" }).click();
  await page.getByRole("button", { name: "Retry all" }).click();
  await page.getByRole("button", { name: "Retry 2 dead letters" }).click();
  await expect(page.getByText("No dead letters match")).toBeVisible();
  await Promise.all([ns.waitFor("Order/2", "completed"), ns.waitFor("Order/3", "completed")]);
  expect(await recipients()).toEqual(["Stock/lamp", "Stock/mug"]);

  await page.getByRole("button", { name: "Clear filters" }).first().click();
  await page.getByRole("row", { name: "Stock/mug" }).getByRole("button").click();
  await page.getByRole("menuitem", { name: "Discard" }).click();
  await page.getByRole("dialog").getByRole("button", { name: "Discard" }).click();
  await expect(page.getByRole("row", { name: "Stock/mug" })).toBeHidden();

  // A letter that arrives after the count is not part of the action.
  await page.getByRole("button", { name: "Discard all" }).click();
  const confirm = page.getByRole("button", { name: "Discard 1 dead letter" });
  await expect(confirm).toBeEnabled();
  await ns.send("Stock/notebook", { type: "recount" });
  await confirm.click();
  await expect(page.getByText("Discarded 1 dead letter")).toBeVisible();
  expect(await recipients()).toEqual(["Stock/notebook"]);
});
