// Opens each screen as each kind of client, and revokes a token while it is in use.

import type { Page } from "@playwright/test";
import { type Client, expect, PERMISSIONS, type Schemas, type Shop, test } from "./support/index.ts";

type Rule = { permission: string; clients: Client[] };

const DEPLOY: Rule = { permission: "deploy shop", clients: ["deployer", "admin"] };
const OPERATE: Rule = { permission: "operate shop", clients: ["operator", ...DEPLOY.clients] };
const READ: Rule = { permission: "read shop", clients: ["reader", ...OPERATE.clients] };
const READ_ORDER: Rule = { permission: "read shop/Order", clients: ["order-reader", ...READ.clients] };
const SEND_ORDER: Rule = { permission: "send shop/Order", clients: ["sender", ...OPERATE.clients] };
const OPERATE_ORDER: Rule = { ...OPERATE, permission: "operate shop/Order" };
const STATUS: Rule = { permission: "status", clients: ["monitor", "admin"] };
const ADMIN: Rule = { permission: "admin", clients: ["admin"] };

interface Screen {
  path: string;
  rule: Rule;
  /** Text that appears only once the screen has loaded its data. */
  shows: string;
  /** The rule of each button, by its name. */
  actions?: Record<string, Rule>;
}

/** Each screen replaces the one before it, so the first must not be a start page. */
async function screensOf(shop: Shop): Promise<Screen[]> {
  const { dead_letters } = await shop.get<Schemas["DeadLetterPage"]>("/dead-letters?to=Order/7");
  const [{ shard, number, id }] = dead_letters as [Schemas["DeadLetterView"]];
  return [
    {
      path: "/instances/Order/17",
      rule: READ_ORDER,
      shows: "card network unavailable",
      actions: { Send: SEND_ORDER, Pause: OPERATE_ORDER, Cancel: OPERATE_ORDER, "Retry now": OPERATE_ORDER },
    },
    { path: "/instances?worker=Order&key_prefix=17", rule: READ_ORDER, shows: "phase=charging" },
    { path: "/instances/Order/3/fork", rule: READ_ORDER, shows: "Payments" },
    { path: "/instances/Stock/mug", rule: { ...READ, permission: "read shop/Stock" }, shows: "soldOut=false" },
    { path: `/stories/${id}`, rule: READ, shows: "Order/7" },
    { path: "/dead-letters", rule: READ, shows: "Order/7", actions: { "Retry all…": OPERATE } },
    { path: `/dead-letters/${shard}/${number}`, rule: READ, shows: "gift-card", actions: { Retry: OPERATE } },
    { path: "/services/Payments", rule: READ, shows: "Order/17" },
    { path: "/batches", rule: READ, shows: "No batches" },
    { path: "/schedules", rule: READ, shows: "StockReport" },
    { path: "/deploys", rule: READ, shows: "order.ts", actions: { "New deploy": DEPLOY } },
    { path: "/deploys/new", rule: DEPLOY, shows: "Review changes" },
    { path: "/cluster", rule: STATUS, shows: "node-3", actions: { Rebalance: ADMIN } },
  ];
}

const READABLE = ["Overview", "Instances", "Dead letters", "Services", "Batches", "Schedules", "Deploys"];

/** The sidebar of each client. The first screen is its start page. */
const SIDEBARS: Record<Client, string[]> = {
  admin: [...READABLE, "Send", "Cluster"],
  deployer: [...READABLE, "Send"],
  operator: [...READABLE, "Send"],
  reader: READABLE,
  "order-reader": ["Instances"],
  sender: ["Send"],
  monitor: ["Cluster"],
};

async function expectScreen(page: Page, client: Client, { path, rule, shows, actions = {} }: Screen): Promise<void> {
  const main = page.getByRole("main");
  // Navigating inside the application is several times faster than loading it again.
  const previous = await main.getByRole("heading", { level: 1 }).elementHandle();
  await page.evaluate((url) => history.pushState(null, "", url), `/console/ns/shop${path}`);
  await previous?.waitForElementState("hidden");

  if (!rule.clients.includes(client)) {
    await expect(main).toContainText("Permission required");
    await expect(main).toContainText(rule.permission);
    return;
  }
  await expect(main).toContainText(shows);
  await expect(main).not.toContainText("Permission required");
  for (const [name, { permission, clients }] of Object.entries(actions)) {
    const button = main.getByRole("button", { name, exact: true });
    await expect(button).toBeEnabled({ enabled: clients.includes(client) });
    if (!clients.includes(client)) await expect(button).toHaveAccessibleDescription(new RegExp(` ${permission}$`));
  }
}

for (const [client, sidebar] of Object.entries(SIDEBARS) as [Client, string[]][]) {
  test(`screens and actions with "${PERMISSIONS[client]}"`, async ({ page, shop, cluster, signIn }) => {
    await signIn(cluster.token(client));
    await page.goto("/console/ns/shop");
    await expect(page).toHaveTitle(new RegExp(`^${sidebar[0]} `));
    const links = page.getByRole("navigation", { name: "Screens" }).getByRole("link");
    await expect(links).toHaveCount(sidebar.length);
    for (const name of sidebar) await expect(links.filter({ hasText: name })).toBeVisible();
    for (const screen of await screensOf(shop)) await test.step(screen.path, () => expectScreen(page, client, screen));
  });
}

test("a token that is revoked during a stream leads to sign-in at the same address", async ({
  page,
  cluster,
  freshNamespace,
  signIn,
}) => {
  const ns = await freshNamespace();
  const [token] = await Promise.all([cluster.createToken(`read ${ns.namespace}`), ns.order("1", "shipping")]);
  const address = `/console/ns/${ns.namespace}/instances/Order/1?tab=output`;
  await signIn(token);
  await page.goto(address);
  await expect(page.getByRole("table", { name: "Output" })).toContainText("receipt-1");

  await cluster.revokeToken(token);
  await expect(page.getByText("Your token has expired or was revoked")).toBeVisible();
  await expect(page.getByText("receipt-1")).toBeHidden();
  await expect(page).toHaveURL(address);

  await page.getByRole("textbox", { name: "Token" }).fill(token);
  await page.keyboard.press("Enter");
  await expect(page.getByText("The cluster does not accept this token")).toBeVisible();

  await page.getByRole("textbox", { name: "Token" }).fill(cluster.token("admin"));
  await page.keyboard.press("Enter");
  await expect(page.getByRole("table", { name: "Output" })).toContainText("receipt-1");
  await ns.ship("1");
  await expect(page.getByRole("table", { name: "Output" })).toContainText("INV-1");
  await expect(page).toHaveURL(address);
});
