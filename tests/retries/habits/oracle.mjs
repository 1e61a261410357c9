// Runs programs in this process without faults, which gives the outcomes that their authors have meant.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { runToEnd } from "./plain-api.mjs";
import { moduleOf } from "./programs.mjs";

/** @type {(programs: import("./programs.mjs").Program[], set: string, project: string) => Promise<import("./verdicts.mjs").Outcome[]>} */
export async function intendedOutcomes(programs, set, project) {
  const load = name => import(pathToFileURL(join(project, name)));
  const api = new URL("plain-api.mjs", import.meta.url).href;
  writeFileSync(join(project, "package.json"), '{ "type": "module" }');
  writeFileSync(join(project, "intended.js"), moduleOf(programs, { api, clients: `./${set}.js` }));
  const [workflows, { Receivers }] = await Promise.all([load("intended.js"), load("receivers.js")]);
  const outcomes = [];
  for (const { seed } of programs) {
    const receivers = new Receivers({});
    globalThis.fetch = async (url, { body }) => Response.json(receivers.receive({ url: String(url), body }, undefined, 0).body);
    outcomes.push({ ...(await runToEnd(workflows[`Main${seed}`])), ledger: receivers.ledger });
  }
  return outcomes;
}
