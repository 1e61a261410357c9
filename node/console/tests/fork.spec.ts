// "What if": forks with other inputs, replays with other code, and history downloaded as a test.

import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import path from "node:path";
import type { Locator, Page } from "@playwright/test";
import { BINARY, checkScreen, editOrderSource, expect, shopSource, test } from "./support/index.ts";

async function replaceText(editor: Locator, text: string): Promise<void> {
  await editor.press("ControlOrMeta+a");
  await editor.press("Backspace");
  await editor.page().keyboard.insertText(text);
}

async function saveJson(page: Page, value: unknown): Promise<void> {
  await replaceText(page.getByRole("textbox", { name: "JSON value" }), JSON.stringify(value));
  await page.getByRole("button", { name: "Save" }).click();
  await expect(page.getByRole("dialog")).toBeHidden();
}

async function runFork(page: Page): Promise<void> {
  await page.getByRole("button", { name: "Run fork", exact: true }).click();
  await expect(page.getByText("The fork has finished.")).toBeVisible();
}

async function downloadTest(page: Page, name: string, directory: string): Promise<void> {
  await page.getByRole("button", { name: "Download as test" }).click();
  await page.getByLabel("File name").fill(name);
  await page.getByRole("button", { name: "Record", exact: true }).click();
  for (const file of [`${name}.test.js`, `${name}.story.json`]) {
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: file }).click(),
    ]);
    await download.saveAs(path.join(directory, download.suggestedFilename()));
  }
}

test("compares history with other inputs and other code", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  await shop.order("3", "completed");
  const before = await shop.instance("Order/3");
  await page.goto(`/console/ns/${shop.namespace}/instances/Order/3/fork?step=2`);
  const fork = page.getByRole("group", { name: "Fork", exact: true }).first();

  await page.getByRole("button", { name: "Answer a service" }).click();
  await page.getByRole("combobox", { name: "Service" }).fill("Payments");
  await saveJson(page, { receipt: "other" });
  await page.getByRole("button", { name: "Replace turn 5" }).click();
  await saveJson(page, { type: "shipped", id: "3", carrier: "courier" });
  await page.reload();
  await runFork(page);
  await expect(page.getByText('receipt "receipt-3" → "other"')).toBeVisible();
  await expect(fork).toContainText('"carrier": "courier"');
  await expect(page.getByRole("table", { name: "Sent only in history" })).toContainText("receipt-3");
  await checkScreen(page, "fork");

  await page.getByRole("button", { name: "Omit turn 5" }).click();
  await runFork(page);
  await expect(fork).toContainText("waiting");
  await page.getByRole("button", { name: "Add a message" }).click();
  await saveJson(page, { type: "shipped", id: "3", carrier: "pigeon" });
  await runFork(page);
  await expect(fork).toContainText('"carrier": "pigeon"');

  await page.getByRole("tab", { name: "Other code" }).click();
  const replay = page.getByRole("button", { name: "Replay", exact: true });
  await replay.click();
  await expect(page.getByText("The new code behaves the same")).toBeVisible();
  const editor = page.getByRole("textbox", { name: "Source of order.ts" });
  await replaceText(editor, editOrderSource('"charging"', '"paying"'));
  await replay.click();
  await expect(page.getByRole("table", { name: "Turns with a different state" })).toContainText(
    'phase "charging" → "paying"',
  );
  expect((await shop.instance("Order/3")).step).toBe(before.step);
});

test("downloads tests that pass, and that fail once the script changes", async ({ page, freshNamespace }, info) => {
  const shop = await freshNamespace();
  const id = await shop.order("3", "completed");
  const directory = info.outputPath();
  await page.goto(`/console/ns/${shop.namespace}/instances/Order/3/fork`);
  await downloadTest(page, "instance", directory);
  await page.goto(`/console/ns/${shop.namespace}/stories/${id}`);
  await downloadTest(page, "story", directory);

  const runTests = (orderSource: string) => {
    writeFileSync(path.join(directory, "order.ts"), orderSource);
    writeFileSync(path.join(directory, "stock.ts"), shopSource("stock.ts"));
    return spawnSync(BINARY, ["test"], { cwd: directory, encoding: "utf8" });
  };
  const passing = runTests(shopSource("order.ts"));
  expect(passing.stdout).toContain("2 passed");
  expect(passing.status).toBe(0);
  const failing = runTests(editOrderSource('type: "paid"', 'type: "charged"'));
  expect(failing.stdout).toContain("2 failed");
  expect(failing.status).toBe(1);
});
