// The service `Work`. service.py is the same in Python.

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { trace } from "@opentelemetry/api";
import { serve, service } from "@troupe/sdk";
import { holdPoint, report, setUpTracing } from "./common.mjs";

const FLOOD_CHUNK = "x".repeat(16 * 1024);
const badValue = kind => (kind === "oversized" ? "x".repeat(9 * 2 ** 20) : { amount: 1n });

const failed = new Set();

const Work = service("Work", {
  async step({ run, step, digits }, ctx) {
    report("step", { run, step, key: ctx.key });
    trace.getTracer("work").startSpan("database").end();
    if (step === 3) await holdPoint();
    return `${digits}${step}`;
  },
  async tokens(count, ctx) {
    const execution = randomUUID();
    report("tokens", { execution, key: ctx.key });
    for (let index = 0; index < count; index++) {
      if (index === count - 100) await holdPoint();
      await ctx.emit({ execution, index });
      await sleep(1);
    }
    return execution;
  },
  async flood(count, ctx) {
    for (let index = 0; index < count; index++) {
      if (index === 1) await holdPoint();
      await ctx.emit(FLOOD_CHUNK);
      report("emitted");
    }
    return count;
  },
  async record({ id, cents }, ctx) {
    report("record", { id, key: ctx.key });
    await holdPoint();
    await sleep(20);
    return cents;
  },
  failOnce(id) {
    report("failOnce", { id });
    if (failed.has(id)) return "paid";
    failed.add(id);
    throw new Error("the bank is down");
  },
  answer: kind => badValue(kind),
  chunk: (kind, ctx) => ctx.emit(badValue(kind)),
});

await setUpTracing();
await serve([Work], { concurrency: 4 });
