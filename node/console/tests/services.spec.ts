// The list of services, and the open requests of one of them.

import { checkScreen, expect, test } from "./support/index.ts";

test("a failing service leads to the instance that waits for it", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace();
  await ns.deploy({ "label.js": "export const Label = act(() => waitFor(() => true, m => call(Printer, m)));" });
  await Promise.all([ns.order("17", "stuck"), ns.send("Label/a", { text: "<b>fragile</b>" })]);

  await page.goto(`/console/ns/${ns.namespace}/services`);
  await expect(page.getByRole("row", { name: /^Printer/ })).toContainText("no listener");
  await expect(page.getByRole("row", { name: /^Payments/ })).toContainText("card network unavailable");
  await page.getByRole("link", { name: "Payments" }).click();
  const request = page.getByRole("row", { name: /^Order\/17/ });
  await expect(request).toContainText("card network unavailable");
  await checkScreen(page, "service");

  await request.press("Enter");
  const drawer = page.getByRole("dialog");
  await expect(drawer).toContainText("amex-0005");
  await drawer.getByRole("button", { name: "Retry now" }).click();
  await expect(page.getByText("Retrying the call of Order/17")).toBeVisible();
  await drawer.getByRole("link", { name: "Order/17" }).click();
  await expect(page).toHaveURL(/instances\/Order\/17$/);
});
