// Bad data and a lost node: markup, a very large state, pruned history, unsafe rules, and a node that dies
// during a stream.

import { Api, expect, expectAccessible, type Schemas, test } from "./support/index.ts";

const MARKUP = '<img src=x id="injected"><b>bold</b>';

const ECHO = `function logged({ text }) {
  console.log(text);
  return { text };
}
export const Echo = act((self, { outbox }) => withState(() => ({ text: "" }), seen => sequence([
  waitFor(() => true, message => sequence([
    modifyState(seen, computeState([message], ({ text }) => () => ({ text, [text]: text }))),
    send(outbox, readState(message, logged)),
  ])),
  waitFor(m => { throw new Error(m.text); }),
])), { labels: seen => ({ text: seen.text }) });`;

const ARCHIVE = `import { actor } from "troupe";
export const Archive = actor(class {
  rows = [];
  fill(count) {
    for (let row = 0; row < count; row++) this.rows.push({ row, text: String(row).padEnd(4000, ".") });
  }
});`;

const VISIT = `export const Visit = act(() => withState(() => ({ page: "" }), visit => sequence([
  waitFor(() => true, message => modifyState(visit, computeState([message], ({ page }) => () => ({ page })))),
  waitFor(() => true),
])), { key: m => m.user, reuse: "restart", retention: "1s" });`;

test("markup in keys, states, labels, logs and errors stays text", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "echo.js": ECHO });
  const { message } = await ns.send(`Echo/${MARKUP}`, { text: "<b>value</b>" });
  await ns.send(`Echo/${MARKUP}`, { text: "<b>error</b>" });
  const main = page.getByRole("main");
  const expectText = async (scope: typeof main, ...texts: string[]): Promise<void> => {
    for (const text of texts) await expect(scope).toContainText(text);
    await expect(page.locator("#injected, b:text-matches('^(bold|value|error)$')")).toHaveCount(0);
  };
  const screen = (name: string) => page.getByRole("navigation", { name: "Screens" }).getByRole("link", { name });

  await page.goto(`/console/ns/${ns.namespace}`);
  await expectText(page.getByRole("table", { name: "Failures" }), MARKUP, "<b>error</b>");
  await screen("Dead letters").click();
  await expectText(page.getByRole("table", { name: "Dead letters" }), MARKUP, "<b>error</b>");
  await screen("Instances").click();
  await expectText(page.getByRole("table", { name: "Instances" }), MARKUP, "text=<b>value</b>", "<b>error</b>");

  await main.getByRole("link", { name: `Echo/${MARKUP}` }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(`Echo/${MARKUP}`);
  await expectText(page.getByRole("region", { name: "Diagnosis" }), "Error: <b>error</b>");
  for (const name of ["Timeline", "Turns", "State", "Output", "Logs"]) {
    await page.getByRole("tab", { name }).click();
    await expectText(page.getByRole("tabpanel", { name }), name === "Turns" ? "<b>error</b>" : "<b>value</b>");
  }
  await page.goto(`/console/ns/${ns.namespace}/stories/${message}`);
  await expectText(main, MARKUP, "<b>value</b>");
});

test("a state of nearly 8 MiB opens folded", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "archive.js": ARCHIVE });
  await ns.send("Archive/all", { type: "fill", args: [2000] });
  const responded = page.waitForResponse(/\/instances\/all\?details=true/);
  await page.goto(`/console/ns/${ns.namespace}/instances/Archive/all?tab=state`);
  expect((await (await responded).body()).length).toBeGreaterThan(7.5 * 2 ** 20);

  const state = page.getByRole("tabpanel", { name: "State" });
  const rows = state.getByRole("button", { name: /^rows: 2,000 items/ });
  const renderedBytes = (): Promise<number> => page.evaluate(() => document.body.outerHTML.length);
  await expect(rows).toHaveAttribute("aria-expanded", "false");
  expect(await renderedBytes()).toBeLessThan(200_000);

  await rows.click();
  await state.getByRole("button", { name: /^7: 2 fields/ }).click();
  await expect(state.getByRole("button", { name: "Show more (3,600 characters left)" })).toBeVisible();
  await expect(state.getByRole("button", { name: "Show more (1,900 left)" })).toBeVisible();
  expect(await renderedBytes()).toBeLessThan(500_000);

  await page.getByRole("tab", { name: "Turns" }).click();
  await expect(page.getByRole("tabpanel", { name: "Turns" })).toContainText("rows");
  expect(await renderedBytes()).toBeLessThan(500_000);
});

test("pruned history is marked, and a link into it keeps its address", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "visit.js": VISIT });
  for (const name of ["home", "exit", "cart"]) await ns.send("Visit", { user: "customer-17", page: name });
  const { history_first } = await ns.waitFor("Visit/customer-17", (visit) => visit.history_first > 1);
  const address = `/console/ns/${ns.namespace}/instances/Visit/customer-17?tab=state&step=2`;

  await page.goto(address);
  await expect(page.getByText("Turn 2 has been pruned")).toBeVisible();
  await expect(page).toHaveURL(address);
  await expectAccessible(page);
  await page.getByRole("tab", { name: "Timeline" }).click();
  await expect(page.getByText(`The history before turn ${history_first} was pruned.`)).toBeVisible();
  await expect(page.getByRole("table", { name: "Turns" })).toContainText("cart");
});

test("the overview lists a worker with unsafe rules, also before it has an instance", async ({
  page,
  freshNamespace,
}) => {
  const ns = await freshNamespace({ empty: true });
  const { programs } = await ns.deploy({ "archive.js": ARCHIVE });
  const notice = page.getByRole("note", { name: "Workers with unsafe rules" });
  // Only an earlier release compiles such a program, so the entry is added on the way to the page.
  let workers: Schemas["UnsafeWorker"][] = [
    { worker: "Archive", file: "archive.js", program: programs[0]?.hash ?? "", message: "a retry can repeat a write" },
  ];
  const hosts: Schemas["UndeclaredHost"][] = [{ host: "forge.example", worker: "Archive" }];
  await page.route("**/problems", async (route) => {
    const problems = (await (await route.fetch()).json()) as Schemas["ProblemPage"];
    await route.fulfill({ json: { ...problems, unsafe_workers: workers, undeclared_hosts: hosts } });
  });

  await page.goto(`/console/ns/${ns.namespace}`);
  await expect(notice).toContainText("a retry can repeat a write");
  await expect(page.getByRole("note", { name: "Undeclared hosts" })).toContainText('"forge.example": { "idempotent"');
  await expect(notice.getByRole("link", { name: "Archive" })).toHaveAttribute("href", /deploys\/workers\/Archive$/);
  await expectAccessible(page);
  workers = [];
  await expect(notice).toBeHidden();
  await page.unrouteAll({ behavior: "wait" });
});

test("a stream resumes without a gap when its node returns", async ({ page, cluster, freshNamespace }) => {
  const ns = await freshNamespace();
  await ns.order("1", "shipping");
  const address = `/console/ns/${ns.namespace}/instances/Order/1?tab=output`;
  const output = page.getByRole("table", { name: "Output" });
  await page.goto(address);
  await expect(output).toContainText("receipt-1");
  await expect(page.getByRole("tabpanel").getByText("live", { exact: true })).toBeVisible();

  await cluster.killNode("node-1");
  const banner = page.getByRole("alert").filter({ hasText: "Cannot reach the node" });
  const survivor = cluster.node("node-2").url;
  await expect(banner.getByRole("link", { name: "node-2" })).toHaveAttribute("href", survivor + address);
  await expect(page.getByText("reconnecting", { exact: true })).toBeVisible();
  await expect(output).toContainText("receipt-1");
  await expectAccessible(page);

  await new Api(survivor, cluster.token("admin"), ns.namespace).send(
    "Order",
    { type: "shipped", id: "1", carrier: "post" },
    "outcome",
  );
  await cluster.startNode("node-1");
  await expect(banner).toBeHidden();
  await expect(page.getByRole("link", { name: "phase=done" })).toBeVisible();
  await expect(output.getByRole("row", { name: "INV-1" })).toHaveCount(1);
  await expect(output.getByRole("row", { name: "receipt-1" })).toHaveCount(1);
  await expect(page).toHaveURL(address);
});
