// The Send page and dialog.

import { checkScreen, expect, test } from "./support/index.ts";

test("calls a method, and applies a retried request once", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  await page.goto(`/console/ns/${shop.namespace}/send?worker=Stock&key=mug`);
  await expect(page.getByRole("combobox", { name: "Method" })).toBeVisible();
  await page.getByRole("button", { name: "Use an earlier message" }).click();
  await page.getByRole("menuitem", { name: /restock/ }).click();
  await expect(page.getByRole("textbox", { name: "Arguments" })).toContainText("1000");
  await page.getByRole("textbox", { name: "Arguments" }).fill("[5]");

  // The node applies the request, but the browser loses the response.
  await page.route(
    /\/messages\?/,
    async (route) => {
      await route.fetch();
      await route.abort("connectionreset");
    },
    { times: 1 },
  );
  await page.getByRole("button", { name: "Send message" }).click();
  await page.getByRole("button", { name: "Retry", exact: true }).click();
  await expect(page.getByRole("group", { name: "Reply" })).toHaveText("1005");
  await page.getByRole("button", { name: "Send message" }).click();
  await expect(page.getByRole("group", { name: "Reply" })).toHaveText("1010");
  await checkScreen(page, "send");
  await page.getByRole("link", { name: "Stock/mug" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("Stock/mug");
});

test("starts a run, and shows dropped and failed messages as errors", async ({ page, freshNamespace }) => {
  const api = await freshNamespace({ empty: true });
  await api.deploy({
    "gate.js": `export const Gate = act((self, { config }) =>
      withState(computeState([config], config => () => ({ config })), () =>
        waitFor(m => m.open, m => send(self, readState(m, () => { throw new Error("jammed"); })), { others: "drop" })));`,
  });
  const send = async (message: string): Promise<void> => {
    await page.getByRole("textbox", { name: "Message" }).fill(message);
    await page.getByRole("button", { name: "Send message" }).click();
  };
  await page.goto(`/console/ns/${api.namespace}/send?worker=Gate`);
  await page.getByRole("textbox", { name: "Key" }).fill("007");
  await expect(page).toHaveURL(/key=007/);
  await page.getByText("Start a run", { exact: true }).click();
  await page.getByRole("textbox", { name: "Config" }).fill('{ "side": "north  west" }');
  await page.getByRole("button", { name: "Start run" }).click();
  await page.getByRole("link", { name: "Gate/007" }).click();
  expect((await api.instance("Gate/007")).state).toEqual([{ config: { side: "north  west" } }]);

  await page.getByRole("button", { name: "Send", exact: true }).click();
  const alert = page.getByRole("dialog").getByRole("alert");
  await expect(page.getByLabel("Existing run only")).toBeChecked();
  await send('{"open":false}');
  await expect(alert).toContainText("The message was dropped");
  await send('{"open":true}');
  await expect(alert).toContainText("jammed");
  const failed = await api.waitFor("Gate/007", "failed");
  await send('{"open":true}');
  await expect(alert).toContainText("E-ended");
  expect((await api.instance("Gate/007")).run).toBe(failed.run);
});
