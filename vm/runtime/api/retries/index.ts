// Retries a step by resending its failed requests. `docs/decisions/0127-resending-requests.md` explains the design.
//
// `steps` and `tries` run the function, `requests` and `matching` compare what it sends, and `resends` gets each request an answer.
// `states` records the known effect of a request, and `listeners` how the script's wait for it has ended.
// `timeouts` keeps a timeout from ending the function, `hosts` determines which writes
// may be resent, and `repeats` stops a write that the script repeats after a failure.
// `replay`, `draws`, `credentials` and `sharing` serve only a function that runs again.

export { endsOtherSagas, hasEffects, hasOpenEffects, hasUndos, mayHaveActed } from "./effects.ts";
export { hasFailedRequest } from "./failures.ts";
export { innerStep } from "./journal.ts";
export { forgetWrites, noteCommand, noteFailedRoute, commandRisk } from "./repeats.ts";
export { isLibraryKey, request } from "./requests.ts";
export { execute } from "./steps.ts";
