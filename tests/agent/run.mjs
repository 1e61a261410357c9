#!/usr/bin/env node
// Creates the project of `troupe new --agent`, starts it as its README says, and drives its page in Chromium.
//
//   tests/agent/run.mjs [--long] [--screenshots DIR] TROUPE_BINARY
//
// Covers streaming, approval, rejection, a reload, and a kill of the node during a response. With --long, also runs the
// project's type check and its own tests, and reloads a long conversation.
// Exit code: 0 if all passes, 1 if not, 2 for invalid usage, 3 if Chromium or Playwright is not available.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";

const WAIT_MS = 180_000;
const REFUNDED = "Good news: I have refunded $25.00 to your original payment method. It usually arrives within three " +
  "to five working days, and there is no need to send anything back. Is there anything else I can do for you?";

const { values: options, positionals } = parseArgs({
  options: { long: { type: "boolean" }, screenshots: { type: "string" } },
  allowPositionals: true,
});
if (positionals.length !== 1) {
  console.error("usage: tests/agent/run.mjs [--long] [--screenshots DIR] TROUPE_BINARY");
  process.exit(2);
}

/** Installs a tool with a script of tests/services, and returns its path. */
function tool(script) {
  const path = fileURLToPath(new URL(`../services/${script}`, import.meta.url));
  const { status, stdout } = spawnSync(path, ["--print-path"], { stdio: ["ignore", "pipe", "inherit"] });
  if (status !== 0) process.exit(status ?? 1);
  return String(stdout).trim();
}

async function freePort() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  await once(server.close(), "close");
  return port;
}

const executablePath = tool("chromium.sh");
const { chromium } = createRequire(`${tool("console.sh")}/`)("playwright-core");
const work = mkdtempSync(join(tmpdir(), "troupe-agent-"));
const project = join(work, "support");
const port = await freePort();
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^TROUPE_(?!RUNTIME_DIR$)/.test(name))),
  PATH: `${work}:${process.env.PATH}`,
  PORT: String(port),
  TROUPE_HTTP: `127.0.0.1:${await freePort()}`,
};
/** @type {import("node:child_process").ChildProcess | undefined} */
let application;
let log = "";

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
process.on("exit", status => {
  if (status !== 0) console.error(log);
  try {
    if (application?.pid) process.kill(-application.pid, "SIGKILL");
  } catch {
    // The whole group has already exited.
  }
  rmSync(work, { recursive: true, force: true, maxRetries: 5 });
});

function run(cwd, command, ...args) {
  const { status, stdout, stderr } = spawnSync(command, args, { cwd, env, encoding: "utf8", timeout: 600_000 });
  assert.equal(status, 0, `${command} ${args.join(" ")}\n${stdout}${stderr}`);
}

async function until(what, condition) {
  const deadline = Date.now() + WAIT_MS;
  while (!condition()) {
    assert.equal(application?.exitCode, null, "`npm start` has exited");
    assert.ok(Date.now() < deadline, `TIMEOUT: waited for ${what}`);
    await sleep(20);
  }
}

async function start() {
  const child = (application = spawn("npm", ["start"], { cwd: project, env, detached: true }));
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", text => (log += text));
  await until("the application", () => log.includes("Chat with the mock model"));
}

/** Makes the mock model hang once in the middle of a response, so that a kill interrupts it on a machine of any speed. */
function stallModelOnce() {
  const path = join(project, "server/mock-model.ts"), write = "await write({ content: word });";
  const source = readFileSync(path, "utf8");
  assert.ok(source.includes(write));
  const stall = 'if (word === " news:" && stalls++ === 0) await new Promise(() => {});';
  writeFileSync(path, `let stalls = 0;\n${source.replace(write, write + stall)}`);
}

async function takeScreenshots(page, directory) {
  mkdirSync(directory, { recursive: true });
  for (const [name, colorScheme, width] of [["light", "light", 720], ["dark", "dark", 720], ["phone", "light", 360]]) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: width === 360 ? 640 : 460 });
    await page.screenshot({ path: join(directory, `${name}.png`) });
  }
}

async function drive(page) {
  const button = name => page.getByRole("button", { name });
  const entries = () => page.locator("#log > *").allTextContents();
  const ready = () => page.getByRole("status").getByText("Ready").waitFor();

  await page.goto(`http://127.0.0.1:${port}`);
  await button("Send").click();
  await button("Approve").waitFor();
  const asked = await entries();
  assert.equal(asked.length, 5, asked.join("\n"));
  assert.match(asked[4], /Refund \$25\.00 for order 1001/);
  if (options.screenshots) await takeScreenshots(page, options.screenshots);

  await page.reload();
  await button("Approve").waitFor();
  assert.deepEqual(await entries(), asked);
  assert.doesNotMatch(log, /shop: refunded/);
  console.log("a reload keeps the conversation and its open approval");

  await button("Approve").click();
  await page.locator(".agent", { hasText: /^Good news:$/ }).waitFor();
  process.kill(Number(/kill -9 (\d+)/.exec(log)?.[1]), "SIGKILL");
  await ready();
  assert.deepEqual((await entries()).slice(5), ['refund → {\n "refunded": "$25.00"\n}', REFUNDED]);
  assert.equal(await page.locator(".approved").count(), 1);
  console.log("a response is streamed, and replaced after a kill of the node");

  await page.getByLabel("Message").fill("Refund order 1002 too.");
  await button("Send").click();
  await button("Reject").click();
  await ready();
  const all = await entries();
  assert.match(all.at(-1), /^I am sorry, but the refund was not approved/);
  assert.deepEqual(log.match(/shop: refunded.*/g), ["shop: refunded $25.00 for order 1001"]);
  await page.reload();
  await page.locator(".rejected").waitFor();
  await ready();
  assert.deepEqual(await entries(), all);
  console.log("only the approved refund was made, once");
  if (!options.long) return;

  await page.getByLabel("Message").fill("Count to 11000.");
  await button("Send").click();
  const counted = async () => page.locator(".agent", { hasText: /^1 2 3 .* 11000$/ }).waitFor().then(ready).then(entries);
  const long = await counted();
  assert.deepEqual(long.slice(0, -2), all);
  await page.reload();
  assert.deepEqual(await counted(), long);
  console.log("a reload shows all of a conversation that is longer than the retained output");
}

symlinkSync(resolve(positionals[0]), join(work, "troupe"));
run(work, "troupe", "new", "--agent", "support");
run(project, "npm", "install", "--prefer-offline", "--no-audit", "--no-fund");
if (options.long) {
  run(project, "npm", "run", "check");
  run(project, "npm", "test");
  console.log("the project's type check and tests pass");
}
stallModelOnce();
await start();
const browser = await chromium.launch({ executablePath });
try {
  const page = await browser.newPage();
  const errors = [];
  page.on("pageerror", error => errors.push(error)).setDefaultTimeout(WAIT_MS);
  await drive(page);
  assert.deepEqual(errors, []);
} finally {
  await browser.close();
}
process.exit(0);
