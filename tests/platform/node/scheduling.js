// Timers, `process`, asynchronous context and diagnostics channels.

import { AsyncLocalStorage, AsyncResource } from "node:async_hooks";
import diagnostics from "node:diagnostics_channel";
import { performance } from "node:perf_hooks";
import imported from "node:process";
import { setInterval as ticks, setTimeout as delay } from "node:timers/promises";

const storage = new AsyncLocalStorage();

async function timers() {
  const log = [];
  const cleared = setTimeout(() => log.push("cleared"), 1).unref();
  clearTimeout(cleared);
  clearImmediate(setImmediate(() => log.push("cleared")));
  await new Promise(resolve => {
    setImmediate(resolve);
    // troupe-ignore W0041: the order is not compared
    process.nextTick((...args) => log.push(args), 1, 2);
  });
  await new Promise(resolve => {
    const timer = setTimeout(() => (log.push("fired") < 3 ? timer.refresh() : resolve()), 1);
  });
  for await (const tick of ticks(1, "tick")) if (log.push(tick) > 4) break;
  const controller = new AbortController();
  const waiting = delay(60_000, 0, { signal: controller.signal }).catch(error => [error.name, error.code, error.cause]);
  controller.abort("enough");
  return [log, cleared.hasRef(), await waiting];
}

function contexts(pause) {
  return Promise.all(["a", "b"].map(name => storage.run(name, async () => {
    const bound = AsyncResource.bind(() => storage.getStore());
    await pause();
    const inTimer = await new Promise(resolve => setTimeout(() => resolve(storage.getStore()), 1));
    // troupe-ignore W0041: the order is not compared
    const inTick = await new Promise(resolve => process.nextTick(() => resolve(storage.getStore())));
    return [storage.getStore(), inTimer, inTick, storage.run("inner", bound), storage.exit(() => storage.getStore())];
  })));
}

async function traces(pause) {
  const log = [];
  const tracing = diagnostics.tracingChannel("sample");
  const phases = ["start", "end", "asyncStart", "asyncEnd", "error"];
  tracing.subscribe(Object.fromEntries(phases.map(phase => [phase, trace => log.push([phase, { ...trace }])])));
  tracing.start.bindStore(storage, trace => trace.id);
  log.push(await tracing.tracePromise(() => pause().then(() => storage.getStore()), { id: 7 }));
  await tracing.tracePromise(() => Promise.reject("no"), {}).catch(() => {});
  return [log, diagnostics.hasSubscribers("tracing:sample:end"), diagnostics.hasSubscribers("other")];
}

export async function work(pause) {
  const [start, before] = [process.hrtime(), performance.now()];
  const warned = new Promise(resolve => process.once("warning", ({ name, code }) => resolve([name, code])));
  process.emitWarning("careful", { type: "SampleWarning", code: "S1" });
  return {
    timers: await timers(),
    contexts: [await contexts(pause), storage.getStore()],
    traces: await traces(pause),
    process: [imported === process, globalThis.process === process, await warned, typeof process.cwd()],
    clock: [process.hrtime(start).some(part => part > 0), performance.now() > before],
  };
}
