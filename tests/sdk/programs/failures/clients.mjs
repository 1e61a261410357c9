// The clients and services of tests/operations/partial_failures.py, which sends a command on each line of input.

import http from "node:http";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, context, service, startHost } from "@troupe/sdk";

const CLIENTS = 6;
const ACCOUNTS = 10;
const MAIL_MS = 6000;
/** Enough computing that the nodes, and not this program, limit the rate of reports. */
const REPORT_ROUNDS = 100_000;

const urls = process.argv[2].split(",");
const client = connect({ urls, retryForMs: 120_000 });
/** The idempotency keys with which each order was charged. A second key would be a second payment. */
const charges = new Map();
const mails = [];
const failures = [];
let orders = 0;
let reports = 0;
let isRunning = true;
let lastCompletion = performance.now();
let period = { completed: 0, gapMs: 0, slowestMs: 0 };

const bank = service("Bank", {
  charge(number) {
    charges.set(number, new Set(charges.get(number)).add(context().key));
  },
});
const mail = service("Mail", {
  async send(number) {
    mails.push(number);
    await sleep(MAIL_MS);
  },
});

async function placeOrders() {
  while (isRunning) {
    const number = orders++;
    const started = performance.now();
    try {
      await (await client.workflow("Order", number).start(number)).result();
    } catch (error) {
      failures.push(`order ${number}: ${error.message}`);
    }
    const now = performance.now();
    period.completed++;
    period.gapMs = Math.max(period.gapMs, now - lastCompletion);
    period.slowestMs = Math.max(period.slowestMs, now - started);
    lastCompletion = now;
    await sleep(100);
  }
}

const agent = new http.Agent({ keepAlive: true });

/** Starts a report without retries, and counts the result. */
function startReport(counts) {
  const number = reports++;
  return new Promise(resolve => {
    const count = result => resolve(counts[result]++);
    const url = `${urls[number % urls.length]}/v1/workers/Report/instances`;
    const request = http.request(url, { method: "POST", agent }, response => {
      const isRefused = response.statusCode === 429 && response.headers["retry-after"] !== undefined;
      response.resume().on("end", () => count(response.statusCode < 300 ? "accepted" : isRefused ? "refused" : "unknown"));
    });
    request.on("error", () => count("unknown")).end(JSON.stringify({ key: String(number), config: REPORT_ROUNDS }));
  });
}

/** Runs a load of reports, and returns its counts and the seconds until its last response. */
async function measure(load) {
  const counts = { accepted: 0, refused: 0, unknown: 0 };
  const started = performance.now();
  await load(() => startReport(counts), () => (performance.now() - started) / 1000);
  return { ...counts, seconds: (performance.now() - started) / 1000 };
}

await startHost([bank, mail], { urls, log() {} });
const clients = Array.from({ length: CLIENTS }, placeOrders);

const commands = {
  /** Returns the figures since the previous call. */
  period() {
    const ended = { ...period, gapMs: Math.max(period.gapMs, performance.now() - lastCompletion) };
    period = { completed: 0, gapMs: 0, slowestMs: 0 };
    return ended;
  },
  completed: () => period.completed,
  mails: () => mails,
  peak: ({ seconds }) => measure((start, elapsed) => Promise.all(Array.from({ length: 24 }, async () => {
    while (elapsed() < seconds) await start();
  }))),
  flood: ({ seconds, rate }) => measure(async (start, elapsed) => {
    const sent = [];
    for (; elapsed() < seconds; await sleep(5)) {
      while (sent.length < elapsed() * rate) sent.push(start());
    }
    await Promise.all(sent);
  }),
  async finish() {
    isRunning = false;
    await Promise.all(clients);
    let booked = 0;
    for (let key = 0; key < ACCOUNTS; key++) booked += await client.worker("Account", key).call({ type: "total", args: [] });
    const payments = [...charges.values()].reduce((sum, keys) => sum + keys.size, 0);
    return { orders, charged: charges.size, payments, booked, failures };
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  console.log(JSON.stringify(await commands[request.command](request)));
}
process.exit();
