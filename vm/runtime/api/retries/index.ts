// Retries a step by resending its failed requests. `docs/decisions/0127-resending-requests.md` explains the design.
//
// `steps` and `tries` run the function, `requests` matches what it sends, `resends` gets each request an answer, and `states`
// records what is known about its effect. `timeouts` keeps a timeout from ending the function.
// `replay`, `draws`, `credentials` and `sharing` serve only a function that runs again.

export { hasFailedRequest } from "./failures.ts";
export { innerStep, mayHaveActed } from "./journal.ts";
export { isLibraryKey, request } from "./requests.ts";
export { execute } from "./steps.ts";
