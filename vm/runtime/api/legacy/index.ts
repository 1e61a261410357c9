// The rules of programs without `"retries": "requests"`: a retry runs the step's function again, and guesses which request
// repeats which.
//
// Stored runs wait in the async functions of this directory and hold its closures. A migration finds them by the name of their
// file, without `legacy/`, so they must keep their names, files and waits.

import { withText } from "../contents.ts";
import { available } from "../rules.ts";
import { requestAlone } from "./calls.ts";
import { forEachRequest, mayHaveActed, reportUnknown } from "./log.ts";
import { request } from "./requests.ts";
import { dataOf } from "./results.ts";
import { innerStep } from "./steps.ts";
import { execute } from "./tries.ts";

available.legacy = {
  execute,
  innerStep,
  mayHaveActed,
  request(caller, outgoing) {
    return caller.step ? request(caller.step, withText(outgoing)) : requestAlone(caller, withText(outgoing));
  },
  isLibraryKey({ step, frame }, key) {
    const steps = step ? [step] : (frame.aborted ?? []);
    return steps.some(({ log }) => log?.requests.findLast(it => it.libraryKey === key));
  },
  hasFailedRequest({ step }) {
    return (step?.log?.last?.outcome?.failure ?? "bug") !== "bug";
  },
  abandon(step) {
    forEachRequest(step, (unsettled, owner) => reportUnknown(owner, unsettled));
  },
  progressOf(step, isComplete) {
    return { log: dataOf(step), doubtSince: step.doubtSince ?? (isComplete ? undefined : step.log!.startedAt) };
  },
};
