// The instance page: its diagnosis, its repairs and its tabs, for every kind of worker.

import type { Locator, Page } from "@playwright/test";
import { checkScreen, expect, test } from "./support/index.ts";

const KINDS = `import { clock, reactive, sleep, spawn, workflow } from "troupe";
export const Tick = reactive((get, n) => (get(clock(60000)) ? n + 41 : 0));
export const Limited = workflow(async () => { await sleep("1h"); }, { limit: { runs: 1 } });
export const Part = workflow(async () => { await sleep("1h"); });
export const Parent = workflow(async () => spawn(Part));
`;

const ECHO = `import { actor, emit } from "troupe";
export const Echo = actor(class {
  hear({ text }) {
    console.log("heard", text);
    emit({ text });
  }
});`;

const open = (page: Page, namespace: string, address: string): Promise<unknown> =>
  page.goto(`/console/ns/${namespace}/instances/${address}`);
const button = (within: Page | Locator, name: string): Locator => within.getByRole("button", { name, exact: true });
const diagnosis = (page: Page): Locator => page.getByRole("region", { name: "Diagnosis" });
const table = (page: Page, name: string): Locator => page.getByRole("table", { name, exact: true });
const tab = (page: Page, name: string): Promise<void> => page.getByRole("tab", { name }).click();

test("explains a stuck call and repairs it", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  await Promise.all([shop.order("1", "stuck"), shop.order("2", "stuck")]);
  await open(page, shop.namespace, "Order/1");
  await expect(diagnosis(page)).toContainText("503 card network unavailable");
  await expect(diagnosis(page)).toContainText('call(Payments, { type: "charge"');
  await table(page, "Turns")
    .getByRole("button", { name: /\d+ turns/ })
    .click();
  await expect(table(page, "Turns").getByText("Failed attempt").nth(1)).toBeVisible();
  await checkScreen(page, "instance");

  await button(page, "Retry now").click();
  await expect(page.getByText("Retrying the call to Payments")).toBeVisible();
  await button(page, "Answer").click();
  await page.getByRole("textbox", { name: "Reply" }).fill('{"receipt":"by-phone"}');
  await button(page, "Answer call").click();
  await expect(diagnosis(page)).toContainText("Waiting for a message");
  expect((await shop.instance("Order/1")).state).toMatchObject([{ receipt: "by-phone" }]);

  await button(page, "Pause").click();
  await shop.waitFor("Order/1", "paused");
  await shop.ship("1", "commit");
  await tab(page, "Mailbox");
  await expect(table(page, "Mailbox")).toContainText('"shipped"');
  await button(page, "Resume").click();
  await expect(diagnosis(page)).toContainText("INV-1");

  await open(page, shop.namespace, "Order/2");
  await button(page, "Fail").click();
  await page.getByLabel("Error message").fill("<b>card lost</b>");
  await button(page, "Fail call").click();
  await expect(diagnosis(page)).toContainText("Failed at order.ts");
  await expect(diagnosis(page)).toContainText("<b>card lost</b>");
});

test("lists the undos before it cancels, kills or restarts", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  await Promise.all([shop.order("1", "stuck"), shop.order("2", "shipping")]);
  const dialog = page.getByRole("dialog");
  await open(page, shop.namespace, "Order/1");
  await button(page, "Cancel").click();
  await expect(dialog.getByRole("list", { name: "Open calls" })).toContainText("charge");
  await expect(dialog.getByRole("list", { name: "Undos that will run" })).toContainText('type: "refund"');
  await button(dialog, "Cancel run").click();
  await shop.waitFor("Order/1", "cancelled");

  await open(page, shop.namespace, "Order/2");
  await button(page, "More").click();
  await page.getByRole("menuitem", { name: /^Kill/ }).click();
  await expect(dialog.getByRole("list", { name: "Undos that will be lost" })).toContainText('type: "restock"');
  await button(dialog, "Kill run").click();
  await expect(diagnosis(page)).toContainText(/unresolved side effect/i);
  const killed = await shop.waitFor("Order/2", "killed");

  await button(page, "Restart").click();
  await button(dialog, "Restart run").click();
  await page.getByRole("button", { name: /latest of 2/ }).click();
  await page.getByRole("menuitem", { name: killed.run.slice(0, 8) }).click();
  await expect(diagnosis(page)).toContainText("This is an earlier run");
  await expect(table(page, "Turns")).toContainText("Kill");
  await expect(table(page, "Turns")).not.toContainText("Restart");
  await expect(button(page, "Pause")).toBeDisabled();
});

test("shows failures, backoff, state and long histories", async ({ page, shop }) => {
  await open(page, shop.namespace, "Order/7");
  await expect(page.getByText("outdated")).toBeVisible();
  await expect(diagnosis(page).getByRole("link", { name: /Dead letter/ })).toBeVisible();
  await diagnosis(page).getByRole("list", { name: "Stack" }).getByRole("link").first().click();
  await expect(page).toHaveURL(/tab=source&file=order\.ts&line=\d+/);
  await expect(page.getByRole("tabpanel").locator(".cm-tone-danger")).toContainText("order.address!.country");

  await open(page, shop.namespace, "Supplier/ceramics");
  await expect(diagnosis(page)).toContainText("Backing off after an error");
  await expect(diagnosis(page)).toContainText("lamp;12");

  await open(page, shop.namespace, "Account/customer-1?tab=state");
  await expect(page.getByRole("group", { name: "loyalty" })).toContainText("points");
  await page.getByRole("combobox", { name: "Query" }).click();
  await page.getByRole("option", { name: "canRedeem" }).click();
  await page.getByLabel("Arguments").fill("1");
  await button(page, "Run query").click();
  await expect(page.getByRole("group", { name: "Query result" })).toHaveText("true");

  await tab(page, "Timeline");
  await expect(table(page, "Turns").getByRole("row").nth(1)).toContainText("not enough points");
  expect(await table(page, "Turns").getByRole("row").count()).toBeLessThan(60);
  await page.getByRole("combobox", { name: "Filter by input" }).click();
  await page.getByRole("option", { name: "Start", exact: true }).click();
  await expect(table(page, "Turns").getByRole("row")).toHaveCount(2);
  await table(page, "Turns").getByText("Start").click();
  await expect(page).toHaveURL(/tab=steps&step=1$/);
  await expect(button(page, "Send")).toBeDisabled();
});

test("follows turns, output and logs, and explains other waits", async ({ page, freshNamespace }) => {
  const api = await freshNamespace({ empty: true });
  await api.deploy({ "kinds.js": KINDS, "echo.js": ECHO });
  const key = "<b>a/b %2F ü</b>";
  await api.send(`Echo/${key}`, { type: "hear", text: "first" });
  await open(page, api.namespace, `Echo/${encodeURIComponent(key)}`);
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(`Echo/${key}`);

  // A focused row keeps its place until the new steps are requested.
  const top = table(page, "Turns").getByRole("row").nth(1);
  await top.focus();
  await api.send(`Echo/${key}`, { type: "hear", text: "second" });
  await expect(button(page, "Show 1 new")).toBeVisible();
  await expect(top).toContainText("first");
  await button(page, "Show 1 new").click();
  await expect(top).toContainText("second");

  await tab(page, "Output");
  await expect(table(page, "Output")).toContainText("second");
  await api.send(`Echo/${key}`, { type: "hear", text: "third" });
  await expect(table(page, "Output").getByRole("row")).toHaveText([/Message/, /third/, /second/, /first/]);
  await tab(page, "Logs");
  await expect(table(page, "Logs")).toContainText("heard third");
  await api.send(`Echo/${key}`, { type: "hear", text: "fourth" });
  await expect(table(page, "Logs").getByRole("row")).toHaveText([/Line/, /fourth/, /third/, /second/, /first/]);

  await api.post("/workers/Parent/instances?wait=turn", { key: "p" });
  await open(page, api.namespace, "Parent/p");
  await page
    .getByRole("link", { name: /^Part\// })
    .first()
    .click();
  await expect(diagnosis(page)).toContainText("Waiting for a timer");
  await expect(page.getByRole("link", { name: "Parent/p" }).first()).toBeVisible();

  await api.post("/workers/Limited/instances?wait=turn", { key: "1" });
  await api.waitFor("Limited/1", (instance) => !instance.waits_for?.includes("limit"));
  await api.post("/workers/Limited/instances?wait=turn", { key: "2" });
  await open(page, api.namespace, "Limited/2");
  await expect(diagnosis(page)).toContainText("Waiting for a free slot");

  await api.get("/reactive/Tick?args=[1]");
  await open(page, api.namespace, `Tick/${encodeURIComponent("[1]")}`);
  await expect(diagnosis(page).getByRole("group", { name: "Value" })).toHaveText("42");
  await expect(button(page, "Send")).toBeDisabled();
});

test("erases an instance once it has ended and its name is typed", async ({
  page,
  freshNamespace,
  cluster,
  signIn,
}) => {
  const shop = await freshNamespace();
  await Promise.all([shop.order("1", "shipping"), shop.order("2", "bug")]);
  const [erase, dialog] = [page.getByRole("menuitem", { name: /^Erase/ }), page.getByRole("dialog")];
  const openMenu = async (address: string): Promise<void> => {
    await open(page, shop.namespace, address);
    await button(page, "More").click();
  };
  await openMenu("Order/1");
  await expect(erase).toBeDisabled();
  await expect(erase).toContainText("Cancel or kill the run first");

  await signIn(await cluster.createToken(`deploy ${shop.namespace}`));
  await openMenu("Order/2");
  await expect(erase).toBeDisabled();
  await expect(erase).toContainText(`Requires the permission erase ${shop.namespace}/Order`);

  await signIn(cluster.token("admin"));
  await openMenu("Order/2");
  await erase.click();
  await expect(dialog).toContainText(`troupe erase Order/2 --namespace ${shop.namespace}`);
  await dialog.getByLabel("Type Order/2 to confirm").fill("Order/1");
  await expect(button(dialog, "Erase instance")).toBeDisabled();
  await dialog.getByLabel("Type Order/2 to confirm").fill("Order/2");
  await checkScreen(page, "instance-erase");
  expect(await shop.deadLetters()).toHaveLength(1);
  await button(dialog, "Erase instance").click();

  await expect(page.getByRole("link", { name: "Order/1" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Order/2" })).toBeHidden();
  expect(await shop.deadLetters()).toEqual([]);
  await page.goBack();
  await expect(page.getByRole("main")).toContainText("No such instance");
});
