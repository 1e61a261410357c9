// How the page names and describes the calls of a run.
import type { Schemas } from "../../api/client";
import { previewJson } from "../../lib/json";

export type CallRequest = Schemas["CallRequestView"];
export type CallRecord = Omit<Schemas["CallRecordView"], "request"> & CallRequest;
export type CallPage = Omit<Schemas["CallRecordPage"], "calls"> & { calls: CallRecord[] };

/** Merges each call with its request. */
export function flattenCalls(page: Schemas["CallRecordPage"]): CallPage {
  return { ...page, calls: page.calls.map(({ request, ...call }) => Object.assign(call, request)) };
}

/** Returns the target and method, as in `Bank.charge`. */
export function callName({ target, method }: CallRequest): string {
  if (!method) return target;
  return target === "Http" ? method : `${target}.${method}`;
}

/** Returns the name and arguments, as in `Bank.charge("o-1", 500)`. */
export function describeCall(call: CallRequest): string {
  if (call.arguments === undefined) return callName(call);
  const values: unknown[] = call.method && Array.isArray(call.arguments) ? call.arguments : [call.arguments];
  return `${callName(call)}(${values.map((value) => previewJson(value, 80)).join(", ")})`;
}

/** Returns the `step` that made a call, and says if it is an undo. */
export function callRole({ step_name, is_undo }: CallRequest): string {
  if (!is_undo) return step_name ?? "";
  return step_name ? `undo of ${step_name}` : "undo";
}

/** Returns the outcome to show, in which a response with an error status is a failure. */
export function callOutcome({ outcome, error }: CallRecord): string {
  return error ? "failed" : outcome;
}
