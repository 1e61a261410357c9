// Suspended runs: from their failure group to their calls, a fix and a resume.

import type { Locator } from "@playwright/test";
import { CARDS, checkScreen, expect, test } from "./support/index.ts";

const SCRIPT = `import { actor, remote, workflow } from "troupe";
export const Bank = actor(class {
  charge(cents) { return { cents }; }
  points() { throw new Error("no loyalty account"); }
});
export const Pay = workflow(async ({ gift }) => {
  const bank = remote(Bank, "1");
  await bank.points().catch(() => 0);
  const paid = await bank.charge(500);
  if (gift) return paid.card.text;
  return paid.receipt.cents;
});`;

test("a failure group selects its own runs, which resume after a fix", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "pay.js": SCRIPT });
  await Promise.all(
    ["a", "b", "gift"].map(async (key) => {
      await ns.post("/workers/Pay/instances", { key, input: { gift: key === "gift" } });
      await ns.waitFor(`Pay/${key}`, "suspended");
    }),
  );

  await page.goto(`/console/ns/${ns.namespace}/instances/Pay/a`);
  await expect(page.getByRole("heading", { name: "Suspended at pay.js:11" })).toBeVisible();
  const calls = page.getByRole("table", { name: "Calls of the run" }).getByRole("row");
  await expect(calls.filter({ hasText: "charge(500)" })).toContainText("succeeded");
  await expect(calls.filter({ hasText: "points()" })).toContainText("failed");
  await page.setViewportSize({ width: 1440, height: 1200 });
  await checkScreen(page, "suspended");
  await page.getByRole("button", { name: "Resume", exact: true }).click();
  await expect(page.getByText("The run was suspended again")).toBeVisible();

  await ns.deploy({ "pay.js": SCRIPT.replace("paid.receipt", "paid") });
  await page.goto(`/console/ns/${ns.namespace}`);
  const groups = page.getByRole("table", { name: "Failures" }).getByRole("row");
  await expect(groups.filter({ hasText: "no loyalty account" })).toContainText("pay.js:4");
  await checkScreen(page, "overview-suspended");
  await groups.filter({ hasText: "pay.js:11" }).getByRole("link", { name: "2", exact: true }).click();
  await page.getByRole("button", { name: "Act on all matching" }).click();
  await page.getByRole("menuitem", { name: "Restart…" }).click();
  await expect(page.getByRole("dialog")).toContainText("Bank.charge × 2");
  await checkScreen(page, "restart-repeats");
  await page.keyboard.press("Escape");
  await page.getByRole("button", { name: "Act on all matching" }).click();
  await page.getByRole("menuitem", { name: "Resume…" }).click();
  await page.getByRole("button", { name: "Resume 2 instances" }).click();
  expect((await ns.waitFor("Pay/a", "completed")).result).toBe(500);
  await ns.waitFor("Pay/b", "completed");
  expect((await ns.instance("Pay/gift")).status).toBe("suspended");
});

const PAYOUT = `import { service, step, workflow } from "troupe";
const payments = service("Payments");
export const Payout = workflow(async () => {
  return await step("pay", () => payments.charge({ card: "${CARDS.unavailable}" }), { retry: false });
});`;

test("a decision resumes a run that a step has suspended", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "payout.js": PAYOUT });
  const button = (name: string): Locator => page.getByRole("button", { name, exact: true });
  const open = async (key: string): Promise<number> => {
    await ns.post("/workers/Payout/instances", { key });
    const { step } = await ns.waitFor(`Payout/${key}`, "suspended");
    await page.goto(`/console/ns/${ns.namespace}/instances/Payout/${key}`);
    return step;
  };

  const suspendedAt = await open("resent");
  await expect(page.getByText("The request was not performed. Troupe sends it again.")).toBeVisible();
  await checkScreen(page, "decisions");
  await button("Resend").click();
  await button("Resend request").click();
  await ns.waitFor("Payout/resent", ({ status, step }) => status === "suspended" && step > suspendedAt);

  await open("answered");
  await button("Answer").click();
  await page.getByRole("textbox", { name: "Answer" }).fill("receipt");
  await expect(button("Answer request")).toBeDisabled();
  await page.getByRole("textbox", { name: "Answer" }).fill('{ "id": "ch_1" }');
  await button("Answer request").click();
  expect((await ns.waitFor("Payout/answered", "completed")).result).toEqual({ id: "ch_1" });
  await expect(button("Resend")).toBeHidden();

  await open("failed");
  await ns.post("/workers/Payout/pause");
  await expect(button("Resume")).toBeDisabled();
  await ns.post("/workers/Payout/resume");
  await expect(button("Resume")).toBeEnabled();
  await button("Fail").click();
  await expect(button("Fail request")).toBeDisabled();
  await page.getByRole("textbox", { name: "Reason" }).fill("no longer needed");
  await button("Fail request").click();
  expect((await ns.waitFor("Payout/failed", "failed")).error?.message).toContain("no longer needed");
});

const PARCEL = `import { FinalError, actor, remote, saga, step, workflow } from "troupe";
export const Carrier = actor(class {
  book() {}
  release() {}
  ship(zip) { if (zip.length < 5) throw new FinalError("the ZIP code is too short"); return zip; }
});
export const Parcel = workflow(() => step("ship", () => remote(Carrier, 1).ship("123")));
export const Freight = workflow(() => saga(async () => {
  await step("book", () => remote(Carrier, 1).book(), { undo: () => remote(Carrier, 1).release() });
  await step("ship", () => remote(Carrier, 1).ship("456"));
}));`;

test("a failed workflow continues at its refused request after a fix", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "parcel.js": PARCEL });
  await ns.post("/workers/Parcel/instances", { key: "a" });
  await ns.waitFor("Parcel/a", "failed");
  await page.goto(`/console/ns/${ns.namespace}/instances/Parcel/a`);
  await checkScreen(page, "failed-workflow");
  await ns.deploy({ "parcel.js": PARCEL.replace('"123"', '"00123"') });
  await page.getByRole("button", { name: "Resume", exact: true }).click();
  expect((await ns.waitFor("Parcel/a", "completed")).result).toBe("00123");

  // A workflow that has run an undo cannot continue.
  await ns.post("/workers/Freight/instances", { key: "a" });
  await ns.waitFor("Freight/a", "failed");
  await page.goto(`/console/ns/${ns.namespace}/instances/Freight/a`);
  await expect(page.getByRole("button", { name: "Resume", exact: true })).toBeDisabled();
  const undo = page.getByRole("table", { name: "Turns" }).getByRole("row", { name: "The undo succeeded" });
  await expect(undo).toContainText("run failed");

  await page.goto(`/console/ns/${ns.namespace}/instances`);
  await page.getByRole("button", { name: "Act on all matching" }).click();
  await expect(page.getByRole("menuitem", { name: "Resume…" })).toContainText("filter by the status failed");
});
