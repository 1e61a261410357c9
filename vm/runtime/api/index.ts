// The module `troupe`. `docs/start/model.md` states its rules, and `vm/compiler/types` has its types.

import { scheduler } from "./tasks.ts";

export { call, cancel, emit, remote, resultOf, send, service, spawn, start } from "./calls.ts";
export { FinalError } from "./errors.ts";
export { clock, currentUser, queryOf, reactive, waitForValue } from "./live.ts";
export { saga } from "./sagas.ts";
export { schedule } from "./schedules.ts";
export { matchesSecret } from "./secrets.ts";
export { forEach, step } from "./steps.ts";
export { table } from "./tables.ts";
export { upgrade } from "./upgrade.ts";
export { actor, allMethodsFinished, workflow } from "./workers.ts";

const api = runtime.api as unknown as Record<string, unknown>;

export const race = api.race;
export const sleep = api.sleep;
export const state = api.state;
export const until = untilOrElse;

/** Calls an `otherwise` that is a function, as a step does. As a value, it would be truthy, and so look like success. */
function untilOrElse(test: unknown, options?: { otherwise?: unknown }): Promise<unknown> {
  const waited = (api.until as typeof untilOrElse)(test, options);
  const otherwise = options?.otherwise;
  return typeof otherwise === "function" ? waited.then(result => (result === otherwise ? otherwise() : result)) : waited;
}

export function deleteSelf(): void {
  scheduler("deleteSelf");
}

export function instanceKey(): string {
  const address = String(scheduler("address", "self"));
  return address.slice(address.indexOf("/") + 1);
}
