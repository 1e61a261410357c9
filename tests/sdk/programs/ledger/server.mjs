// A web server that also hosts the service: server.mjs [PROCESSES]. With a number, it uses the cluster module.

import cluster from "node:cluster";
import * as troupe from "@troupe/sdk";
import { defineBank } from "./bank.cjs";
import { listen } from "./operations.cjs";

const processes = Number(process.argv[2] ?? 0);
const client = troupe.connect();
await client.worker("Wallet", process.env.STARTUP_KEY).describe();

if (cluster.isPrimary && processes > 0) {
  for (let count = 0; count < processes; count++) cluster.fork();
  cluster.on("exit", () => process.exit(1));
} else {
  await troupe.startHost([defineBank(troupe)]);
  listen(client);
}
