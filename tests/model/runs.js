// Runs workflows against scripted answers.

import { serve } from "./mocks.js";

export const SILENT = undefined;
export const paths = requests => requests.map(({ path }) => path);
export const effects = (requests, prefix) => new Set(requests.filter(({ path }) => path.startsWith(prefix)).map(({ key }) => key)).size;
export const endOf = ({ status, error }) => (error ? `${status}: ${error.code} ${error.message}` : status);

/** Starts a workflow whose requests get the answers in order, and then 200. */
export async function run(Workflow, input, answers, duration = "2h") {
  const worker = new Workflow({ input });
  const requests = await serve(worker, (_, count) => (count <= answers.length ? answers[count - 1] : 200));
  await worker.advance(duration);
  return { worker, requests };
}

/** Lets a step's function run again although it has changed older data. */
export async function allowChanges(worker) {
  expect(worker.error.message).toContain("would repeat its change");
  await worker.resume({ resend: true });
  await worker.advance("1h");
}
