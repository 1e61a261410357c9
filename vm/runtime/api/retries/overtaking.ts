// Tells whether other code of the script has changed data since a try began. `vm/src/tasks/turn/changes/overtaking.rs` records that.
//
// Each try has a *mark*, an empty object of which only the age matters. A try itself would keep its functions alive.

import { scheduler } from "../tasks.ts";
import type { Try } from "./records.ts";

interface Marks {
  /** The mark of the youngest try, while any step is running. */
  latest?: object;
  /** The mark of the try that has made the last change, if any has. */
  writer?: object;
  /** The value of `latest` at that change, and at the last change by other code. */
  written?: object;
  writtenByOthers?: object;
}

const marks: Marks = { latest: undefined, writer: undefined, written: undefined, writtenByOthers: undefined };
runtime.marks = marks;

export function newMark(): object {
  return (marks.latest = {});
}

export function noteLastStepEnded(): void {
  marks.latest = undefined;
}

export function isOvertaken({ mark }: Try): boolean {
  const written = marks.writer === mark ? marks.writtenByOthers : marks.written;
  return written !== undefined && (written === mark || scheduler("isOlder", mark, written));
}
