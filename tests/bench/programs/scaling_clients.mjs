// The clients of scaling.py, which sends a command on each line of input.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@troupe/sdk";

const ACTORS = 500;
const WARM_UP_MS = 3000;

let calls = 0;

/** Returns the calls per second that `clients` concurrent callers complete. */
async function measure({ urls, leaderRouting, clients, seconds }) {
  // As in a fleet of backends, each node is the first choice of one process.
  const processes = urls.map((_, first) => connect({ urls: [...urls.slice(first), ...urls.slice(0, first)], leaderRouting }));
  let isRunning = true;
  let completed = 0;
  const callers = Array.from({ length: clients }, async (_, number) => {
    while (isRunning) {
      await processes[number % urls.length].worker("Counter", calls++ % ACTORS).call({ type: "add", args: [] });
      completed++;
    }
  });
  await sleep(WARM_UP_MS);
  const [before, started] = [completed, performance.now()];
  await sleep(seconds * 1000);
  const rate = (completed - before) / ((performance.now() - started) / 1000);
  isRunning = false;
  await Promise.all(callers);
  processes.forEach(client => client.close());
  return rate;
}

/** Returns the calls that the actors have counted, minus those that were made. */
async function surplus({ urls }) {
  const client = connect({ urls });
  const totals = Array.from({ length: ACTORS }, (_, key) => client.worker("Counter", key).call({ type: "total", args: [] }));
  const counted = (await Promise.all(totals)).reduce((sum, total) => sum + total);
  client.close();
  return counted - calls;
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  console.log(JSON.stringify(await { measure, surplus }[request.command](request)));
}
