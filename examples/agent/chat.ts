// Gives the agent a task, shows its work and asks for approvals. Run it again with the same key to continue.

import { createInterface } from "node:readline";
import { connect, NotDelivered, TroupeError } from "@troupe/sdk";
import logUpdate from "log-update";
import type * as workers from "./agent.ts";
import { Draft } from "./draft.ts";

const [key, task] = process.argv.slice(2);
if (!key) {
  console.error("usage: npm run chat KEY [TASK]");
  process.exit(2);
}

const agent = connect<typeof workers>().worker("Agent", key);
const input = createInterface({ input: process.stdin, terminal: false });
let asking: string | undefined;

// The output continues while a question is open, because someone else can answer it, or it can expire.
input.on("line", line => {
  const approved = /^y(es)?$/i.test(line.trim());
  if (asking) agent.with({ existing: true }).handlers.decide({ id: asking, approved }).catch(report);
  asking = undefined;
});

try {
  const run = await (task ? agent.start({ task }) : agent.attach());
  if (task && !run.created) console.error(`${key} already has a task; showing that one`);
  const draft = new Draft();
  for await (const { value } of run.output()) {
    const update = value as workers.Update;
    draft.apply(update);
    if (process.stdout.isTTY && draft.text) logUpdate(draft.text);
    else if (process.stdout.isTTY) logUpdate.clear();
    asking = update.type === "approval" ? update.id : undefined;
    if (update.type === "message" && update.text) console.log(update.text);
    if (update.type === "approval") console.log(`  Allow ${update.tool} ${update.input}? [y/N]`);
    if (update.type === "tool") console.log(`  ${update.tool}: ${update.result}`);
  }
  await run.result();
} catch (error) {
  report(error);
} finally {
  input.close();
}

function report(error: unknown): void {
  if (!(error instanceof TroupeError)) throw error;
  console.error(error instanceof NotDelivered ? "the request is no longer open" : error.message);
  process.exitCode = 1;
}
