// The time bar and the Steps tab, for a command tree, a workflow and an actor.

import { checkScreen, expect, instancePath, type Schemas, test } from "./support/index.ts";

test("finds the turn and the message that changed a value of a command tree", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  const customer = "<b>a/b %2F</b>";
  for (let order = 1; order <= 12; order++) {
    await shop.send("Account", { type: "purchase", customer, order: `store-${order}`, cents: 1000 }, "commit");
  }
  await shop.send("Account", { type: "redeem", customer, points: 115 });
  await page.goto(`/console/ns/${shop.namespace}/instances/Account/${encodeURIComponent(customer)}?tab=steps`);
  const frame = page.getByRole("region", { name: "Viewing the past" });
  await expect(page.getByRole("heading", { name: "Turn 14" })).toBeVisible();
  await expect(page.getByText("points 120 → 5")).toBeVisible();
  await expect(frame).toBeHidden();

  await page.getByRole("button", { name: "Find a turn" }).click();
  await page.getByLabel("Condition").fill("s.points >= 50");
  await page.getByLabel("Condition").press("Enter");
  await expect(page).toHaveURL(/step=6/);
  await expect(page.getByText("points 40 → 50")).toBeVisible();
  await expect(page.locator(".cm-tone-success")).toContainText("modifyState(loyalty");
  await expect(frame).toContainText("turn 6");
  await page.getByLabel("Condition").fill("s.(");
  await page.getByLabel("Condition").press("Enter");
  await expect(page.getByText("invalid expression")).toBeVisible();

  await page.getByRole("button", { name: "Verify history" }).click();
  await page.getByRole("button", { name: "Verify", exact: true }).click();
  await expect(page.getByText("14 turns replayed as recorded")).toBeVisible();

  await page.getByRole("button", { name: "Plot a value" }).click();
  await page.getByRole("button", { name: "Plot", exact: true }).click();
  await expect(page.getByRole("img", { name: "s.points by turn" })).toBeVisible();
  await checkScreen(page, "turns");
  await page.getByRole("button", { name: "Show as table" }).click();
  await expect(page.getByRole("row", { name: "13 120", exact: true })).toBeAttached();

  // The last step redeemed points, so the step before it last changed the amount spent.
  await page.getByRole("slider", { name: "Turn" }).press("Home");
  await expect(page.getByRole("heading", { name: "Turn 1", exact: true })).toBeVisible();
  await page.getByRole("slider", { name: "Turn" }).press("End");
  await expect(page).toHaveURL(/step=14/);
  await page.getByRole("tab", { name: "State" }).click();
  await page.getByRole("button", { name: "Why spentCents" }).click();
  const why = page.getByRole("dialog");
  await expect(why).toContainText("11000 → 12000");
  await expect(why).toContainText("store-12");
  await why.getByRole("link", { name: "Go to turn 13" }).click();
  await expect(page.getByRole("heading", { name: "Turn 13" })).toBeVisible();

  await frame.getByRole("button", { name: "Return to live" }).click();
  await shop.send("Account", { type: "redeem", customer, points: 1 });
  await expect(page.getByText("points 5 → 4")).toBeVisible();
});

const PURCHASE = `import { remote, sleep, state, workflow } from "troupe";
export const Purchase = workflow(async order => {
  const progress = state({ phase: "new", cents: 0 });
  await sleep(1);
  progress.cents = order.quantity * 8900;
  progress.phase = "reserving";
  await remote("Stock", "backpack").reserve(order.quantity);
  progress.phase = "shipping";
  await sleep("3d");
}, { labels: ({ phase }) => ({ phase }) });`;

test("walks through a workflow, and follows a value of an actor to its cause", async ({ page, freshNamespace }) => {
  const shop = await freshNamespace();
  await shop.deploy({ "purchase.js": PURCHASE });
  await shop.post("/workers/Purchase/instances", { key: "3", input: { card: "visa-4242", quantity: 2 } });
  await shop.waitFor("Purchase/3", ({ labels }) => labels?.phase === "shipping");
  // Earlier steps must show the source that they ran, in which the lines have other numbers.
  const { migrated } = await shop.deploy({ "purchase.js": `// Version 2\n\n${PURCHASE}` }, {});
  expect(migrated?.find(({ name }) => name === "Purchase")?.moved).toBe(1);
  await page.goto(`/console/ns/${shop.namespace}/instances/Stock/backpack?tab=steps`);
  await expect(page.getByText("available 1000 → 998")).toBeVisible();
  await page.getByRole("button", { name: "Why available" }).click();
  await expect(page.getByRole("dialog")).toContainText("this.available -= quantity");
  await page.getByRole("link", { name: "Purchase/3, turn 2" }).click();

  await expect(page.getByText('phase "new" → "reserving"')).toBeVisible();
  await expect(page.getByText("call to Stock/backpack")).toBeVisible();
  await page.getByLabel("Expression to evaluate").fill("`${order.card}/${progress.cents}`");
  await page.getByRole("button", { name: "Evaluate", exact: true }).click();
  await expect(page.getByRole("group", { name: "Value" })).toContainText("visa-4242/17800");
  await page.locator(".cm-tone-success", { hasText: "progress.cents = order" }).click();
  await expect(page.getByRole("group", { name: "Value" })).toContainText("visa-4242/0");
});

test("keeps one request open while the time bar moves, and ends at the newest position", async ({ page, shop }) => {
  const { step: last } = await shop.instance("Account/customer-1");
  await page.goto(`/console/ns/${shop.namespace}/instances/Account/customer-1?tab=steps&step=${last + 5}`);
  await expect(page.getByText(`Turn ${last + 5} has not happened yet`, { exact: true })).toBeVisible();

  // Hold the first request, as a busy node would.
  const requested: string[] = [];
  let release = (): void => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  await page.route("**/steps/*", async (route) => {
    requested.push(route.request().url().split("/").at(-1) ?? "");
    await released;
    await route.continue();
  });
  const slider = page.getByRole("slider", { name: "Turn" });
  for (const [key, step] of [
    ["Home", 1],
    ["PageUp", 11],
    ["PageUp", 21],
    ["ArrowRight", 22],
  ] as const) {
    await slider.press(key);
    await expect(page).toHaveURL(new RegExp(`step=${step}$`));
    await expect.poll(() => requested).toEqual(["1"]);
  }
  release();
  await expect(page.getByRole("heading", { name: "Turn 22" })).toBeVisible();
  expect(requested).toEqual(["1", "22"]);

  const { steps } = await shop.get<Schemas["PastPage"]>(
    `${instancePath("Account/customer-1")}/states?at=22&show=s=>s.points`,
  );
  await page.getByRole("tab", { name: "State" }).click();
  await expect(page.getByRole("group", { name: "State", exact: true })).toContainText(
    `points: ${String(steps[0]?.value)}`,
  );
});
