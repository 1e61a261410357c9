// Defines the places in which a program can stand. The compiler treats the variables of each differently.

/**
 * @typedef {object} Position
 * @property {string} name
 * @property {number} share Its part of all programs, in tenths.
 * @property {boolean} [isStandard]
 * @property {boolean} [isTopLevel] The body runs at deploy time, where it must not throw.
 * @property {boolean} [canAwait]
 * @property {boolean} [assignsConstants] In a script, such an assignment is the compile error E0105.
 * @property {"completed" | "cancelled"} status The status with which its worker ends.
 * @property {string} directory The location of its files, relative to the entry file.
 * @property {string} specifier The same for an import.
 * @property {(body: string) => string} file
 * @property {string} worker The entry file after its imports, given the array `programs`. It sends each log in order.
 */

export const PROBE_FUNCTIONS = "{ log, note, fuel, turn, later, pause }";

// A run is suspended if its turn ends with an engine error that no `catch` has received, as after a `finally` that
// waits or throws. Only a cancelled run continues as Node.js does, so the workflow cancels itself first.
const workflowWorker = run => `
  import { cancel, emit, instanceKey, sleep, workflow } from "troupe";
  import { ${run} } from "generated/driver.mjs";
  export const Batch = workflow(async () => {
    try {
      cancel(Batch, instanceKey());
      await sleep("1d");
    } catch {
      await sleep(1);
      for (const program of programs) emit(await ${run}(program, () => sleep(1)));
    }
  });`;

// The compiler silently falls back to a standard program. Only in a restricted one do functions lack `bind`.
const TREE_WORKER = `
  import { runRestricted } from "./probe.mjs";
  const run = program => (program.bind === undefined ? runRestricted(program) : ["compiled as a standard program"]);
  export const Batch = act((self, { outbox, config }) =>
    sequence(programs.map(program => send(outbox, readState(config, () => run(program))))));`;

const local = { directory: ".", specifier: "." };

/** @type {Position[]} */
export const POSITIONS = [
  {
    name: "function",
    share: 5,
    isStandard: true,
    canAwait: true,
    ...local,
    file: body => `export default async function (${PROBE_FUNCTIONS}) {\n${body}}`,
    worker: workflowWorker("runFunction"),
    status: "cancelled",
  },
  {
    name: "module",
    share: 1,
    isStandard: true,
    isTopLevel: true,
    canAwait: true,
    ...local,
    file: body => `import { createProbe } from "./probe.mjs";
      const probe = createProbe(), ${PROBE_FUNCTIONS} = probe;
      export default probe;\n${body}`,
    worker: workflowWorker("runClosures"),
    status: "cancelled",
  },
  {
    name: "package",
    share: 2,
    isStandard: true,
    isTopLevel: true,
    assignsConstants: true,
    directory: "node_modules/generated",
    specifier: "generated",
    file: body => `"use strict";
      module.exports = require("./probe.mjs").createProbe();
      const ${PROBE_FUNCTIONS} = module.exports;\n${body}`,
    worker: workflowWorker("runClosures"),
    status: "cancelled",
  },
  {
    name: "restricted",
    share: 2,
    ...local,
    file: body => `export default function (${PROBE_FUNCTIONS}) {\n${body}}`,
    worker: TREE_WORKER,
    status: "completed",
  },
];
