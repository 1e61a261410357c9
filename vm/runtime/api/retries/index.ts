// The rules of `"retries": "requests"`. `docs/decisions/0127-resending-requests.md` explains the design.
//
// `steps` and `tries` run the function, `requests` matches what it sends, `resends` gets each request an answer, and `states`
// records what is known about its effect. `timeouts` keeps a timeout from ending the function.
// `replay`, `draws`, `credentials` and `sharing` serve only a function that runs again.

import { available } from "../rules.ts";
import { transientRequest } from "./failures.ts";
import { innerStep, mayHaveActed } from "./journal.ts";
import type { Try } from "./records.ts";
import { request } from "./requests.ts";
import { outcomeOf } from "./states.ts";
import { abandon, execute } from "./steps.ts";
import { progressOf } from "./storage.ts";

available.retries = {
  execute,
  request,
  innerStep,
  mayHaveActed,
  abandon,
  progressOf,
  isLibraryKey({ step, frame }, key) {
    const requests = step ? step.journal!.requests : frame.unanswered;
    return frame.cancelledKeys?.has(key) || requests?.findLast(it => it.libraryKey === key) !== undefined;
  },
  hasFailedRequest({ attempt }) {
    const current = attempt as Try | undefined;
    if (!current) return false;
    return (current.last && outcomeOf(current.last)?.failure === "refusal") || transientRequest(current) !== undefined;
  },
};
