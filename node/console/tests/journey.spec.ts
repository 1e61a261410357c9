// Follows an on-call engineer from a failed order to its repair, using only the console.

import { expect, fixedOrderSource, test } from "./support/index.ts";

test("a failed order is found, explained, fixed and completed", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace();
  await Promise.all([ns.order("16", "shipping"), ns.order("17", "bug"), ns.order("18", "declined")]);
  const faulty = (await ns.instance("Order/16")).program;
  const button = (name: string) => page.getByRole("button", { name, exact: true });
  const screen = (name: string) => page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name });
  const diagnosis = page.getByRole("region", { name: "Diagnosis" });

  await test.step("find the order on the overview", async () => {
    await page.goto(`/console/ns/${ns.namespace}`);
    const failure = page.getByRole("table", { name: "Failures" }).getByRole("row", { name: "TypeError" });
    await failure.getByRole("link", { name: "Order/17" }).click();
    await expect(page.getByRole("heading", { level: 1 })).toHaveText("Order/17");
  });

  await test.step("see the cause in the source", async () => {
    await expect(diagnosis).toContainText("cannot read properties of undefined (reading 'country')");
    await diagnosis.getByRole("list", { name: "Stack" }).getByRole("link").first().click();
    const source = page.getByRole("tabpanel", { name: "Source" });
    await expect(source.getByText("return order.address!.country")).toBeVisible();
    await expect(source).toContainText("failed at line 8");
  });

  await test.step("preview the fix, which changes nothing", async () => {
    await screen("Deploys").click();
    await button("New deploy").click();
    const file = { name: "order.ts", mimeType: "text/plain", buffer: Buffer.from(fixedOrderSource()) };
    await page.getByLabel("Script files").setInputFiles(file);
    await button("Review changes").click();
    await expect(page.getByLabel("Changes to order.ts")).toContainText("!order.address ||");
    await expect(page.getByText("1 instance will migrate.")).toBeVisible();
    expect((await ns.instance("Order/16")).program).toBe(faulty);
  });

  await test.step("deploy the fix and migrate the waiting order", async () => {
    await button("Deploy and migrate").click();
    await page.getByRole("dialog").getByRole("button", { name: "Deploy and migrate" }).click();
    await expect(page.getByText("Migrated 1 instance.")).toBeVisible();
    expect((await ns.instance("Order/16")).program).not.toBe(faulty);
  });

  await test.step("retry the dead letter and watch the order complete", async () => {
    await screen("Dead letters").click();
    await page.getByRole("row", { name: "Order/17" }).getByText("TypeError").click();
    await expect(page.getByText('"gift-card"')).toBeVisible();
    await page.getByRole("link", { name: "Order/17" }).click();
    await button("Retry message").click();
    await expect(diagnosis.getByRole("group", { name: "Result" })).toContainText("INV-17");
    await expect(page.getByRole("link", { name: "phase=done" })).toBeVisible();
    await expect(page.getByRole("table", { name: "Turns" })).toContainText("Payments");
  });

  expect(await ns.instance("Order/17")).toMatchObject({ status: "completed", result: { carrier: "email" } });
  expect(await ns.deadLetters()).toEqual([]);
  await ns.ship("16");
  expect((await ns.instance("Order/16")).status).toBe("completed");
});
