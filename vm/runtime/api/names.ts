// Gives each execution of a step its id.

import type { Step } from "./records.ts";
import { countUse, instanceId } from "./tasks.ts";

/** Sets the id of a step that the script has just called. */
export function identify(step: Step): void {
  const { name, options: { key, formerly }, caller: { names } } = step;
  step.id = key === undefined ? `${names.id}\0${name}\0${countUse(names, name)}` : `${instanceId()}\0${formerly ?? name}\0${key}`;
}
