// Tests that screens use the cluster's time, and the timeline of a run that spans months.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Page } from "@playwright/test";
import { test } from "./support/dev.ts";
import { type Api, checkScreen, expect, type Schemas } from "./support/index.ts";

test.use({
  script: `import { actor, remote, saga, sleep, step, workflow } from "troupe";
export const Bank = actor(class {
  charge(cents) { return cents; }
  refund() {}
  refuse() { throw new Error("refused"); }
});
export const Plan = workflow(() => saga(async () => {
  const bank = remote(Bank, "main");
  await step("deposit", () => bank.charge(100), { undo: () => bank.refund() });
  await step("fee", () => bank.charge(5));
  await sleep("45d");
  await step("balance", () => bank.charge(900));
  await sleep("45d");
}));
export const Letter = workflow(async (url) => {
  const send = async () => { if (!(await fetch(url)).ok) throw new Error("not sent"); };
  await step("welcome", send);
  await step("remind", send);
});`,
});

const DAY_MS = 86_400_000;
const dateTime = (ms: number) => new Date(ms).toISOString().slice(0, 19).replace("T", " ");
const rows = (page: Page, name: string) => page.getByRole("table", { name, exact: true }).getByRole("row");

async function advance(dev: Api, duration: string): Promise<number> {
  return (await dev.post<Schemas["ClockView"]>("/v1/dev/clock", { advance: duration })).now_ms;
}

test("the timeline shows dates, steps and undos", async ({ page, dev }) => {
  await dev.post("/workers/Plan/instances", { key: "ann" });
  const startMs = (await advance(dev, "60d")) - 60 * DAY_MS;
  await page.goto("instances/Plan/ann");
  const turns = rows(page, "Turns");
  await expect(turns.first()).toContainText("TurnTimeStep");
  await expect(turns).toContainText([
    `${dateTime(startMs + 45 * DAY_MS)}balanceReply`,
    `${dateTime(startMs)}feeReply`,
    `${dateTime(startMs)}deposit → feeReply`,
    `${dateTime(startMs)}depositStart`,
  ]);
  await expect(page.getByRole("img", { name: "Turns by counterpart" })).toBeVisible();
  await checkScreen(page, "timeline");

  await dev.post("/batches", { action: "cancel", filter: { worker: "Plan" } });
  await expect(turns.nth(1)).toContainText("undo of deposit");
  await turns.getByText("deposit → fee").click();
  await expect(page.getByRole("heading", { name: "Turn 2" })).toBeVisible();
});

test("failures and retries belong to their step", async ({ page, dev }) => {
  let requests = 0;
  const server = createServer((_, response) => response.writeHead(requests++ ? 200 : 503).end());
  await once(server.listen(0, "127.0.0.1"), "listening");
  try {
    const { port } = server.address() as AddressInfo;
    await dev.post("/workers/Letter/instances", { key: "a", input: `http://127.0.0.1:${port}` });
    await advance(dev, "1m");
  } finally {
    server.close();
  }
  await page.goto("instances/Letter/a");
  await expect(rows(page, "Turns")).toContainText(["welcome → remindReply", "welcomeTimer", /welcomeReply.*503/]);
});

for (const clock of ["manual", "skipping"] as const) {
  test.describe(`a ${clock} clock`, () => {
    test.use({ clock });

    test("moves relative times, countdowns and time filters", async ({ page, dev }) => {
      const main = page.getByRole("main");
      await dev.post("/workers/Plan/instances", { key: "old" });
      await advance(dev, "10d");
      await dev.post("/workers/Plan/instances", { key: "new" });
      const nowMs = await advance(dev, "5m");
      await page.goto("instances?worker=Plan&last=1h");
      await expect(page.getByRole("timer")).toContainText(`(${clock}): ${dateTime(nowMs).slice(0, 10)}`);
      await expect(rows(page, "Instances")).toHaveText([/Started/, /Plan\/new.*[45] min ago/]);
      await advance(dev, "2h");
      await expect(main).toContainText("No instances match");

      await page.goto("instances/Plan/old");
      await expect(main).toContainText("in 34 d");
      await advance(dev, "30d");
      await expect(main).toContainText("in 4 d");

      await dev.send("Bank/main", { type: "refuse", args: [] }, "commit");
      await advance(dev, "330s");
      await page.goto("dead-letters?last=1h");
      await expect(rows(page, "Dead letters").nth(1)).toContainText("5 min ago");
      await advance(dev, "2h");
      await expect(main).toContainText("0 dead letters");

      await page.goto("");
      await expect(main).toContainText("0 turns, 0 starts and 0 failures in the last hour");
    });

    test(`${clock === "manual" ? "stands still" : "runs"} between two readings`, async ({ page, dev }) => {
      await dev.post("/workers/Plan/instances", { key: "a" });
      await advance(dev, "90m");
      await page.clock.install();
      await page.goto("instances?worker=Plan");
      await expect(rows(page, "Instances").nth(1)).toContainText("1 h ago");
      await new Promise((resolve) => void page.route("**/v1/dev/clock", resolve));
      await page.clock.fastForward("02:00:00");
      await expect(rows(page, "Instances").nth(1)).toContainText(clock === "manual" ? "1 h ago" : "3 h ago");
    });
  });
}

test.describe("the real clock", () => {
  test.use({ clock: "real" });

  test("overrides a wrong clock in the browser", async ({ page, dev }) => {
    await dev.post("/workers/Plan/instances", { key: "a" });
    await page.clock.setSystemTime(Date.now() + 3 * DAY_MS);
    await page.goto("instances?worker=Plan&last=1h");
    await expect(rows(page, "Instances").nth(1)).toContainText(/just now|\d s ago/);
    await expect(page.getByRole("timer")).toBeHidden();
  });
});
