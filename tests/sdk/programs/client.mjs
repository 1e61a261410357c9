// The client's side of each scenario: client.mjs COMMAND KEY [ARGUMENT…]. client.py is the same in Python.

import { setTimeout as sleep } from "node:timers/promises";
import { trace } from "@opentelemetry/api";
import { TroupeError, connect, service, startHost } from "@troupe/sdk";
import { holdPoint, isHeld, report, setUpTracing } from "./common.mjs";

const client = connect();

async function order(key) {
  const run = await client.worker("Order", key).start();
  const result = await run.result();
  const repeat = await client.worker("Order", key).start();
  const starts = [run, repeat].map(({ id, created }) => ({ id, created }));
  report("done", { starts, results: [result, await repeat.result()] });
}

async function traced(key) {
  const provider = await setUpTracing();
  await trace.getTracer("shop").startActiveSpan("checkout", async span => {
    await (await client.worker("Order", key).start()).result();
    span.end();
    report("done", { trace: span.spanContext().traceId });
  });
  await provider.shutdown();
}

async function stream(key, count) {
  const run = await client.worker("Relay", key).start({ handler: "tokens", count: Number(count) });
  let [attempt, chunks] = [0, []];
  for await (const { value } of run.output()) {
    // A new attempt replaces the chunks of the abandoned one.
    if (value.attempt !== attempt) [attempt, chunks] = [value.attempt, []];
    report("batch", { attempt, offset: value.offset, expected: chunks.length });
    chunks.push(...value.chunks);
  }
  report("done", { chunks, result: await run.result() });
}

async function sink(key, count) {
  const run = await client.worker("Sink", key).start({ count: Number(count) });
  report("done", await run.result());
}

/** Opens several streams of one output and stalls them all. Once released, reads one to its end. */
async function stall(key, count, readers) {
  const run = await client.worker("Relay", key).start({ handler: "flood", count: Number(count) });
  const streams = Array.from({ length: Number(readers) }, () => run.output()[Symbol.asyncIterator]());
  const [first] = await Promise.all(streams.map(each => each.next()));
  await holdPoint();
  await Promise.all(streams.slice(1).map(each => each.return()));
  let received = first.value.value.chunks.length;
  for await (const { value } of streams[0]) received += value.chunks.length;
  report("done", { received });
}

/** Makes deposits to several accounts for as long as the driver holds this program, and keeps its own ledger. */
async function ledger(key, accounts) {
  await Promise.all(Array.from({ length: Number(accounts) }, async (_, number) => {
    const account = client.worker("Account", `${key}-${number}`);
    let expected = 0;
    for (let cents = 1; isHeld(); cents++) {
      const [id, started] = [`${account.key}-${cents}`, performance.now()];
      const balance = await account.handlers.deposit(id, cents);
      expected += cents;
      report("deposit", { account: number, id, balance, expected, seconds: (performance.now() - started) / 1000 });
    }
    report("closing", { balance: await account.query("balance"), expected });
  }));
  report("done");
}

async function errors(key, closedUrl, foreignUrl) {
  const deposit = (options, value = 1) => connect({ retryForMs: 200, ...options }).worker("Account", key).send(value);
  const host = (options, name = "Work") => startHost(service(name, () => null), { retryForMs: 200, ...options });
  const cases = {
    "malformed URL": () => deposit({ url: "localhost:7070" }),
    "closed port": () => deposit({ url: closedUrl }),
    "other server": () => deposit({ url: foreignUrl }),
    "wrong token": () => deposit({ token: "wrong" }),
    "missing token file": () => deposit({ tokenFile: "missing.token" }),
    "unknown worker": () => client.worker("Acount", key).start(),
    "unknown handler": () => client.worker("Account", key).handlers.deposti(1),
    "oversized message": () => client.worker("Account", key).send("x".repeat(9 * 2 ** 20)),
    "unserializable message": () => deposit({}, { amount: 1n }),
    "host: closed port": () => host({ url: closedUrl }),
    "host: other server": () => host({ url: foreignUrl }),
    "host: wrong token": () => host({ token: "wrong" }),
    "host: no permission": () => host({}, "Payroll"),
  };
  for (const [name, attempt] of Object.entries(cases)) {
    try {
      await attempt();
    } catch (error) {
      if (!(error instanceof TroupeError)) throw error;
      report("error", { name, code: error.code, message: error.message });
    }
  }
  report("done");
}

async function probe(key, ...calls) {
  for (const name of calls) {
    const [kind, handler] = name.split(" ");
    const run = await client.worker("Probe", `${key}-${name}`).start({ handler, kind });
    report("error", { name, ...await run.result() });
  }
  report("done");
}

async function refusal(promise) {
  const error = await promise.then(() => undefined, thrown => thrown);
  return { code: error?.code, issues: error?.issues ?? [] };
}

async function workflows(key) {
  const parcel = client.workflow("Parcel", key);
  const early = await parcel.remote.ship.submit("DHL-1");
  const unstarted = await refusal(parcel.result());
  const runs = [await parcel.start({ cents: 5, note: "" }), await parcel.start({ note: "", cents: 5 })];
  const output = [];
  for await (const { value } of runs[0].output()) output.push(value);
  const wallet = client.actor("Wallet", key);
  const add = () => wallet.remoteWith({ idempotencyKey: key }).add({ cents: 2 });
  report("done", {
    unstarted,
    created: runs.map(run => run.created),
    runs: new Set(runs.map(run => run.id)).size,
    early: await early.reply(),
    output,
    result: await parcel.result(),
    conflict: await refusal(parcel.start({ cents: 6 })),
    input: await refusal(client.workflow("Parcel", `${key}-invalid`).start({ cents: 0 })),
    corrected: (await client.workflow("Parcel", `${key}-invalid`).start({ cents: 1 })).created,
    argument: await refusal(wallet.remote.add({ cents: 0 })),
    balances: [await add(), await add(), await wallet.remote.add({ cents: 3 }), await wallet.query("balance")],
  });
}

async function decisions(key) {
  const outcomes = {};
  const all = { resend: { resend: true }, answer: { answer: { id: 7 } }, null: { answer: null }, fail: { fail: "not needed" } };
  for (const [name, decision] of Object.entries(all)) {
    const payout = client.workflow("Payout", `${key}-${name}`);
    const run = await payout.start(name);
    while ((await run.status()) !== "suspended") await sleep(20);
    await payout.resume(decision);
    outcomes[name] = await payout.result().catch(error => error.message);
  }
  const both = await refusal(client.workflow("Payout", key).resume({ resend: true, fail: "no" }));
  report("done", { outcomes, both });
}

const [command, ...parameters] = process.argv.slice(2);
await { order, traced, stream, sink, stall, ledger, errors, probe, workflows, decisions }[command](...parameters);
