// Runs the client and the service in Jest's sandbox, as CommonJS and without any configuration.

const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const troupe = require("@troupe/sdk");
const { defineBank } = require("./bank.cjs");
const { listen } = require("./operations.cjs");

test("performs the driver's operations, and shuts down", async () => {
  const host = await troupe.startHost([defineBank(troupe)]);
  const client = troupe.connect();
  const server = listen(client);
  while (existsSync(process.env.HOLD_FILE)) await sleep(50);
  server.close();
  await expect(client.worker("Missing", "1").start()).rejects.toBeInstanceOf(troupe.TroupeError);
  await host.close();
  expect(host.isConnected).toBe(false);
}, 600_000);
