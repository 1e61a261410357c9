// Deploys, migrations and rollbacks, from the upload to their effect on running instances.

import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Locator, Page } from "@playwright/test";
import { checkScreen, expect, type Schemas, test } from "./support/index.ts";

const COUNTING = `const counting = tally => whileLoop(() => waitFor(m => m.type === "add", m =>
  modifyState(tally, computeState([m], ({ args }) => ({ count }) => ({ count: count + args[0] })))));`;

const FIRST = `export const Ticket = act((self, { complete }) => sequence([
  waitFor(m => m.type === "open"),
  waitFor(m => m.type === "close"),
  complete("closed"),
]));
${COUNTING}
export const Tally = act(() => withState(() => ({ count: 0 }), tally =>
  withState(() => "<b>old</b>", () => counting(tally), { as: "note" }), { as: "tally" }));
`;

/** A third wait is added, and the state `note` is gone. */
const SECOND = `export const Ticket = act((self, { complete }) => sequence([
  waitFor(m => m.type === "open"),
  waitFor(m => m.type === "close"),
  waitFor(m => m.kind === "resolve"),
  complete("resolved"),
]));
${COUNTING}
export const Tally = act(() => withState(() => ({ count: 0 }), counting, { as: "tally" }));
`;

const button = (scope: Page | Locator, name: string): Locator => scope.getByRole("button", { name, exact: true });

async function confirm(page: Page, name: string, confirmation: string = name): Promise<void> {
  await button(page, name).click();
  await button(page.getByRole("dialog"), confirmation).click();
}

function upload(page: Page, name: string, source: string): Promise<void> {
  return page.getByLabel("Script files").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(source) });
}

test("an upload migrates instances after a line is chosen and a risk is accepted", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "desk.js": FIRST });
  await Promise.all([ns.send("Ticket/a", { type: "open" }), ns.send("Tally/a", { type: "add", args: [2] })]);

  await page.goto(`/console/ns/${ns.namespace}/deploys`);
  await button(page, "New deploy").click();
  await upload(page, "desk.js", SECOND.replace('"open"),', '"open";'));
  await button(page, "Review changes").click();
  await expect(page.getByRole("alert")).toContainText("desk.js:2");
  await upload(page, "desk.js", SECOND);
  await button(page, "Review changes").click();
  await expect(page.getByText("1 instance will migrate, and 1 will not.")).toBeVisible();

  const ticket = page.getByRole("group", { name: "Ticket at desk.js:3" });
  await expect(ticket).toContainText("Continues at desk.js:3");
  await button(ticket, "Change line").click();
  await page.getByRole("dialog").getByText('"resolve"').click();
  await button(page, "Use this line").click();
  await expect(ticket).toContainText('Continues at desk.js:4waitFor(m => m.kind === "resolve"),');
  await checkScreen(page, "deploy-review");

  await confirm(page, "Accept risk: lost", "Accept risk");
  await expect(page.getByText("2 instances will migrate.")).toBeVisible();
  await expect(page.getByRole("group", { name: /^Tally at/ })).toContainText("<b>old</b>");
  expect((await ns.get<Schemas["VersionPage"]>("/programs/Ticket/versions")).versions).toHaveLength(1);

  await button(page, "Deploy and migrate").click();
  await expect(page.getByRole("dialog")).toContainText("--migrate --accept lost --place desk.js:3=desk.js:4");
  await button(page.getByRole("dialog"), "Deploy and migrate").click();
  await expect(page.getByText("Migrated 1 instance.")).toHaveCount(2);
  await page.reload();
  await expect(page.getByText("Migrated 1 instance.")).toHaveCount(2);

  expect((await ns.instance("Tally/a")).state).toEqual([{ count: 2 }]);
  await ns.send("Ticket/a", { kind: "resolve" });
  expect((await ns.waitFor("Ticket/a", "completed")).result).toBe("resolved");
});

const INVOICE = `import { emit, until, workflow } from "troupe";
export const Invoice = workflow(class {
  isApproved = false;
  isClosed = false;
  async run({ cents }) {
    const total = cents + 10;
    emit({ total });
    await until(() => this.isApproved);
    await until(() => this.isClosed);
    return total;
  }
  approve() { this.isApproved = true; }
  close() { this.isClosed = true; }
});
`;

test("runs whose past differs are refused, and move with a warning once accepted", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  await ns.deploy({ "invoice.js": INVOICE });
  for (const key of ["a", "b"]) await ns.post("/workers/Invoice/instances?wait=turn", { key, input: { cents: 500 } });
  await ns.send("Invoice/b", { type: "approve" });
  const refusals = page.getByRole("group", { name: /^Refusal for Invoice/ });
  const warnings = page.getByRole("group", { name: /^Warning for Invoice/ });
  const proceed = page.getByRole("group", { name: "To proceed" });
  // The runs wait at different lines, and share two differences: the output and the variable.
  const differences = Array<RegExp>(2).fill(/2 instances.*510.*The new code.*520/);

  await page.goto(`/console/ns/${ns.namespace}/deploys`);
  await button(page, "New deploy").click();
  await upload(page, "invoice.js", INVOICE.replace("+ 10", "+ 20"));
  await button(page, "Review changes").click();
  await expect(refusals).toHaveText(differences);
  await expect(warnings).toHaveCount(0);
  await expect(proceed).toContainText("troupe deploy invoice.js --migrate --accept values ");
  await checkScreen(page, "deploy-differences");
  await expect(button(page, "Accept risk: recompute")).toHaveCount(2);

  await confirm(page, "Deploy and migrate");
  await expect(page.getByText("2 could not be migrated.")).toBeVisible();
  await expect(refusals).toHaveText(differences);
  await expect(proceed).toContainText(/troupe migrate Invoice --to \w+ --accept values /);

  await button(page, "Review remaining instances").click();
  await confirm(page, "Accept all: values", "Accept risk");
  await expect(page.getByText("2 instances will migrate (2 with a warning).")).toBeVisible();
  await confirm(page, "Migrate");
  await expect(page.getByText("Migrated 2 instances (2 with a warning).")).toBeVisible();
  await expect(warnings).toHaveText(differences);
  await expect(refusals.or(proceed)).toHaveCount(0);
  await checkScreen(page, "migration-warnings");

  await ns.send("Invoice/b", { type: "close" });
  expect((await ns.waitFor("Invoice/b", "completed")).result).toBe(510);
});

test("a worker is edited, compared, migrated, rolled back and undeployed", async ({ page, freshNamespace }) => {
  const ns = await freshNamespace({ empty: true });
  const first = (await ns.deploy({ "desk.js": FIRST })).programs[0]?.hash;
  await ns.send("Ticket/a", { type: "open" });
  const worker = `/console/ns/${ns.namespace}/deploys/workers/Ticket`;

  await page.goto(worker);
  await button(page, "Edit source").click();
  await expect(page.getByRole("heading", { name: "New deploy" })).toBeVisible();
  await page.getByRole("textbox", { name: "Source of desk.js" }).getByText('"closed"').click();
  await page.keyboard.press("End");
  await page.keyboard.type(" // edited");
  await page.getByRole("navigation", { name: "Breadcrumbs" }).getByRole("link").click();
  await button(page.getByRole("dialog", { name: "Discard this deploy?" }), "Go back").click();
  await button(page, "Review changes").click();
  await confirm(page, "Deploy only");

  await page.getByRole("link", { name: "Ticket", exact: true }).click();
  const older = page.getByRole("link", { name: "1 instance" });
  await expect(older).toHaveAttribute("href", new RegExp(`instances\\?worker=Ticket&program=${first}`));
  await page.getByRole("tab", { name: "Changes" }).click();
  await expect(page.getByLabel("Changes to desk.js")).toContainText('complete("closed"), // edited');
  await checkScreen(page, "worker");

  await button(page, "Preview migration").click();
  await expect(page.getByText("1 instance will migrate.")).toBeVisible();
  await confirm(page, "Migrate");
  await expect(page.getByText("Migrated 1 instance.")).toBeVisible();
  expect((await ns.instance("Ticket/a")).program).not.toBe(first);

  await page.getByRole("link", { name: "Ticket", exact: true }).click();
  await button(page, "Roll back").click();
  await expect(page.getByText("1 instance will migrate.")).toBeVisible();
  await confirm(page, "Roll back");
  await expect(page.getByText("Migrated 1 instance.")).toBeVisible();
  expect((await ns.instance("Ticket/a")).program).toBe(first);

  await page.getByRole("link", { name: "Ticket", exact: true }).click();
  await button(page, "More").click();
  await page.getByRole("menuitem", { name: "Undeploy" }).click();
  await button(page.getByRole("dialog"), "Undeploy").click();
  await expect(page.getByRole("link", { name: "Migration of Ticket" })).toHaveCount(2);
  const { workers } = await ns.get<Schemas["DeployedWorkerPage"]>("/programs");
  expect(workers.map(({ name }) => name)).toEqual(["Tally"]);
});

test("a folder deploys its entry file with its imports and packages", async ({ page, freshNamespace }, testInfo) => {
  const ns = await freshNamespace({ empty: true });
  const project = testInfo.outputPath("project");
  const files = {
    "package.json": '{ "dependencies": { "double": "1" } }',
    "node_modules/double/package.json": '{ "name": "double", "type": "module", "main": "main.js" }',
    "node_modules/double/main.js": "export const double = n => 2 * n;",
    "node_modules/unused/index.js": "",
    "src/lib/base.js": "export const BASE = 21;",
    "src/flows/answer.test.js": "act(",
    "src/flows/answer.js": `import { double } from "double";
import { workflow } from "troupe";
import { BASE } from "../lib/base.js";
export const Answer = workflow(async () => double(BASE));`,
  };
  for (const [name, source] of Object.entries(files)) {
    mkdirSync(path.dirname(path.join(project, name)), { recursive: true });
    writeFileSync(path.join(project, name), source);
  }

  await page.goto(`/console/ns/${ns.namespace}/deploys/new`);
  await page.getByLabel("Project folder").setInputFiles(project);
  await expect(page.getByText("and 2 files of packages")).toBeVisible();
  await expect(page.getByRole("checkbox", { checked: true })).toHaveAccessibleName(/^src\/flows\/answer.js/);
  await button(page, "Review changes").click();
  await expect(page.getByLabel("Changes to lib/base.js")).toContainText("BASE = 21");
  await confirm(page, "Deploy");
  await expect(page.getByRole("link", { name: "Answer" })).toBeVisible();
  await ns.post("/workers/Answer/instances", { key: "a" });
  expect((await ns.waitFor("Answer/a", "completed")).result).toBe(42);
});

test("a project deploys with its entries and environment, and a release rolls back", async ({
  page,
  freshNamespace,
}, testInfo) => {
  const ns = await freshNamespace({ empty: true });
  const project = testInfo.outputPath("project");
  const manifest = {
    name: "shop",
    entries: ["workers/*.js"],
    variables: { CITY: "Graz", RATE: null },
    environments: { production: { variables: { CITY: "Lyon" } } },
  };
  const script = (name: string, result: string): string =>
    `import { actor } from "troupe";\nexport const ${name} = actor(class { ask() { return ${result}; } });`;
  mkdirSync(path.join(project, "workers"), { recursive: true });
  writeFileSync(path.join(project, "troupe.project.json"), JSON.stringify(manifest));
  writeFileSync(path.join(project, "draft.js"), script("Draft", "0"));
  writeFileSync(path.join(project, "workers/desk.js"), script("Desk", "process.env.CITY + process.env.RATE"));
  const ask = (): Promise<unknown> => ns.post("/workers/Desk/instances/a/messages?wait=reply", { type: "ask" });

  await page.goto(`/console/ns/${ns.namespace}/deploys/new`);
  await page.getByLabel("Project folder").setInputFiles(project);
  await page.getByLabel("Environment").fill("production");
  await page.getByLabel("Values").fill("RATE=7");
  await checkScreen(page, "deploy-project");
  await button(page, "Review changes").click();
  await confirm(page, "Deploy");
  await expect(page.getByRole("link", { name: "shop 1" })).toBeVisible();
  await expect(page.getByRole("link", { name: "Draft" })).toHaveCount(0);
  expect(await ask()).toBe("Lyon7");

  await page.getByRole("link", { name: "Desk", exact: true }).click();
  await button(page, "Edit source").click();
  await expect(page.getByLabel("Values")).toHaveValue("RATE=7");
  await page.getByLabel("Values").fill("RATE=8");
  await button(page, "Review changes").click();
  await confirm(page, "Deploy only");
  await page.getByRole("link", { name: "shop 2" }).click();
  expect(await ask()).toBe("Lyon8");
  await expect(page.getByRole("link", { name: "1 instance" })).toHaveAttribute("href", /worker=Desk&program=/);
  await checkScreen(page, "release");

  await page.goto(`/console/ns/${ns.namespace}/deploys/releases/shop/1`);
  await button(page, "Preview rollback").click();
  await expect(page.getByText("1 instance will migrate.")).toBeVisible();
  await confirm(page, "Roll back");
  await expect(page.getByText("current, rollback to 1")).toBeVisible();
  expect(await ask()).toBe("Lyon7");
});
