// The story of a message: its lanes, its tree, and the states of its instances at one moment.

import { checkScreen, expect, test } from "./support/index.ts";

test("shows what a message caused, and all states at one moment", async ({ page, freshNamespace, cluster, signIn }) => {
  const shop = await freshNamespace();
  const id = await shop.order("3", "shipping");
  const url = `/console/ns/${shop.namespace}/stories/${id}`;
  await page.goto(url);
  await expect(page.getByRole("heading", { name: "Story of place to Order/3" })).toBeVisible();
  await expect(page.getByRole("img", { name: /Messages by recipient/ })).toBeVisible();
  await expect(page.getByRole("link", { name: "Trace" })).toHaveAttribute("href", new RegExp(id));
  const state = (address: string) => page.getByRole("table", { name: "States" }).getByRole("row", { name: address });
  await expect(state("Order/3")).toContainText('"phase": "shipping"');

  const messages = page.getByRole("table", { name: "Messages" });
  await messages.getByText("Stock.reserve", { exact: true }).click();
  await expect(page.getByRole("region", { name: "Viewing the past" })).toBeVisible();
  await expect(state("Order/3")).toContainText('"phase": "reserving"');
  await expect(state("Stock/backpack")).toContainText('"available": 998');
  await page.getByRole("button", { name: "Previous moment" }).click();
  await expect(page).toHaveURL(`${url}?at=${id}`);
  await page.reload();
  await expect(state("Stock/backpack")).toContainText('"available": 1000');
  await checkScreen(page, "story");

  await page.goto(`/console/ns/default/stories/${id}`);
  await expect(page.getByText("Message not found")).toBeVisible();
  await signIn(await cluster.createToken(`read ${shop.namespace}/Order`));
  await page.goto(url);
  await expect(page.getByText("Permission required")).toBeVisible();
});
