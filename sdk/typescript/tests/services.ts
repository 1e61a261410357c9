// The services that the workers of the tests call.

import { once } from "node:events";
import { FinalError, RetryableError, service, validate } from "@troupe/sdk";
import type { Context } from "@troupe/sdk";
import { z } from "zod";

export const Payment = service("Payment", {
  async charge(input: { cents: number }, ctx) {
    if (input.cents > 1000) throw new FinalError("declined", { status: 402, body: { limit: 1000 } });
    return { receipt: ctx.key, at: new Date() };
  },
  refund(_receipt: string, _reason: string, _ctx: Context) {},
});

/** Lets a test observe and control the handlers of `Probe`. */
export const probe = { addresses: [] as string[], started: 0, aborted: 0, gate: Promise.resolve() };

const cycle: { self?: unknown } = {};
cycle.self = cycle;
const unserializable = { bigint: { n: 1n }, nan: { n: NaN }, map: { n: new Map() }, cycle, large: "x".repeat(9 << 20) };

export const Probe = service("Probe", {
  flaky(_: void, { attempt }) {
    if (attempt === 1) throw new RetryableError("busy", { retryAfterMs: 10 });
    if (attempt === 2) throw new Error("a bug that the test expects");
    return attempt;
  },
  conflict(_: void, { attempt }) {
    // Without the mark of a final error, a 409 in response to a retry would be retried.
    throw attempt === 1 ? new RetryableError("busy") : new FinalError("taken", { status: attempt === 2 ? 409 : 400 });
  },
  bad: (kind: keyof typeof unserializable) => unserializable[kind],
  text: () => "a\ud83d",
  deep: (depth: number) => JSON.parse("[".repeat(depth) + "]".repeat(depth)),
  checked: validate(z.object({ n: z.string().transform(Number) }), input => input.n + 1),
  async stream(count: number, { emit }) {
    for (let n = 0; n < count; n++) {
      await emit(n);
      if (n === count / 2) await probe.gate;
    }
    return count;
  },
  report(_: void, ctx) {
    for (let percent = 1; percent <= 100; percent++) ctx.progress({ percent });
  },
  async hang(_: void, { signal }) {
    probe.started++;
    await once(signal, "abort");
    probe.aborted++;
  },
  later(_: void, ctx) {
    const address = ctx.defer<{ approved: boolean }>();
    probe.addresses.push(address);
    return address;
  },
});
