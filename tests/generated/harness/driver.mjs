// Runs a standard program and the closures that it leaves behind, in either engine.

import { createProbe } from "./probe.mjs";

/** @import { Probe } from "./probe.mjs" */

/** @type {(probe: Probe, action: (probe: Probe) => unknown) => Promise<void>} */
async function attempt(probe, action) {
  try {
    probe.log(await action(probe));
  } catch (error) {
    probe.log(error);
  }
}

/** @type {(probe: Probe, wait: () => unknown) => Promise<string[]>} Calls the closures, and returns the whole log. */
export async function runClosures(probe, wait) {
  probe.enableWaits(wait);
  if (probe.hasClosure()) await wait();
  while (probe.hasClosure()) await attempt(probe, probe.callClosure);
  return probe.lines;
}

/** @type {(program: (probe: Probe) => unknown, wait: () => unknown) => Promise<string[]>} */
export async function runFunction(program, wait) {
  const probe = createProbe();
  probe.enableWaits(wait);
  await attempt(probe, program);
  return runClosures(probe, wait);
}
