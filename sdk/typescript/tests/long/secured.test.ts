// Tokens and HTTPS on a real node.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { connect, startHost } from "@troupe/sdk";
import { startTroupe } from "@troupe/sdk/testing";
import { Payment, Probe } from "../services.js";
import { SHOP, eventually } from "../support.js";

test("a secured node needs the CA and the right token, and a host survives the rotation of its token", async t => {
  const cwd = mkdtempSync(join(tmpdir(), "troupe-sdk-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const run = (command: string, ...args: string[]) => execFileSync(command, args, { cwd, encoding: "utf8", stdio: "pipe" });
  const secrets = (...args: string[]) => run(process.env.TROUPE_BINARY ?? "troupe", "secrets", ...args);
  const certificate = (args: string) => run("openssl", ...`req -x509 -newkey rsa:2048 -nodes ${args}`.split(" "));
  const admin = secrets("new", "secrets", "--admin", "admin");
  const [tokenFile, authority, access] = [join(cwd, "token"), join(cwd, "ca.crt"), join(cwd, "secrets/access.toml")];
  const adminOnly = readFileSync(access);
  writeFileSync(tokenFile, secrets("token", "secrets", "old", "--may", "serve default/Payment"));
  certificate("-subj /CN=ca -keyout ca.key -out ca.crt");
  certificate(
    "-subj /CN=node -keyout secrets/tls.key -out secrets/tls.crt -CA ca.crt -CAkey ca.key " +
      "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
  );
  await using env = await startTroupe({ scripts: [SHOP], args: ["--secrets", join(cwd, "secrets")] });
  const { url } = env;

  const start = (options: object) => connect({ url, authority, ...options }).worker("Order").start({ cents: 1 });
  await assert.rejects(start({ token: admin, authority: "" }), { name: "TroupeError", code: "E-https" });
  await assert.rejects(start({ token: "wrong" }), { name: "TroupeError", code: "E-unknown-client", status: 401 });
  await assert.rejects(start({ tokenFile }), { name: "TroupeError", code: "E-not-allowed", status: 403 });
  await assert.rejects(startHost(Payment, { url, authority, token: "wrong" }), { code: "E-unknown-client" });
  await assert.rejects(startHost([Payment, Probe], { url, authority, tokenFile }), { code: "E-not-allowed" });

  const logged: string[] = [];
  await using _host = await startHost(Payment, { url, authority, tokenFile, log: line => logged.push(line) });
  writeFileSync(access, adminOnly);
  await eventually(() => logged.length > 0);
  writeFileSync(tokenFile, secrets("token", "secrets", "new", "--may", "serve default/Payment"));
  const first = await (await start({ token: admin })).output()[Symbol.asyncIterator]().next();
  assert.deepEqual(first.value?.value, { step: "paid" });
});
