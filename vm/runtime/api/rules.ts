// Lets a try execute an inner step, without an import cycle between `retries/tries.ts` and `retries/steps.ts`.
//
// Keep this file's name and the path `available.retries.execute`. Stored programs reach that function by no other, so a migration
// needs it to move a run that waits inside a step.

import type { Step } from "./records.ts";

export const available = {} as { retries: { execute(step: Step): Promise<unknown> } };

export function execute(step: Step): Promise<unknown> {
  return available.retries.execute(step);
}
