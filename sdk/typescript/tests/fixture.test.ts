// The options of the fixture, and its cleanup.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { startTroupe } from "@troupe/sdk/testing";
import { Payment } from "./services.js";
import { SHOP, eventually } from "./support.js";
import type * as shop from "./workers/shop.js";

const data = (process.env.TMPDIR = mkdtempSync(join(tmpdir(), "troupe-sdk-")));
after(() => rmSync(data, { recursive: true }));

const isUp = (url: string) => fetch(`${url}/healthz`).then(() => true, () => false);

test("duplicate runs each handler twice, a manual clock stands still, and close removes everything", async () => {
  process.env.TROUPE_NAMESPACE = "ignored";
  await using env = await startTroupe<typeof shop>({ scripts: [SHOP], services: [Payment], duplicate: true, clock: "manual" });
  const before = await env.now();
  await env.client.worker("Order", 1).start({ cents: 1 });
  assert.deepEqual(await env.advance(0), before);
  const [first, second, ...rest] = env.requests(Payment);
  assert.deepEqual([first?.attempt, second?.attempt, second?.key, rest], [1, 2, first?.key, []]);
  await env.close();
  assert.deepEqual([await isUp(env.url), readdirSync(data)], [false, []]);
});

test("a failed start names its cause and leaves nothing", async () => {
  await assert.rejects(startTroupe({ binary: "/missing/troupe" }), /ENOENT.*TROUPE_BINARY/);
  await assert.rejects(startTroupe({ scripts: ["tests/support.ts"] }), { code: "E-script", message: /support\.ts/ });
  await assert.rejects(startTroupe({ scripts: ["missing.ts"] }), /missing\.ts/);
  await assert.rejects(startTroupe({ args: ["--nonsense"] }), /--nonsense/);
  assert.deepEqual(readdirSync(data), []);
});

test("the node ends if the test process is killed", async t => {
  const program = 'import { startTroupe } from "@troupe/sdk/testing"; console.log((await startTroupe()).url);';
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => child.kill("SIGKILL"));
  const url = String((await once(child.stdout, "data"))[0]).trim();
  assert.equal(await isUp(url), true);
  child.kill("SIGKILL");
  await eventually(async () => !(await isUp(url)) && readdirSync(data).length === 0);
});
