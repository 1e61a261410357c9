// Lets a step handle the abort of a `fetch`, whose request may have no open call, or one that must be recalled.

const HANDLER = Symbol("abort");

type Abortable = Promise<unknown> & { [HANDLER]?: (reason: unknown) => void };

const abortCall = runtime.abortCall;

runtime.abortCall = function abortRequest(promise: Abortable | undefined, reason: unknown): void {
  if (promise?.[HANDLER]) promise[HANDLER](reason);
  else if (promise) abortCall(promise, reason);
};

export function onAbort(promise: Abortable, handler: (reason: unknown) => void): void {
  promise[HANDLER] = handler;
}
