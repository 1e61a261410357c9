// Classifies a request of the script from facts about the earlier ones. It changes nothing: `requests.ts` acts on the result.

export const CHANGED_ADVICE = "compute changing values before the step, or give each write a step of its own";
export const QUEUE_ADVICE = "if steps share a queue, write `queue.add(() => step(…))`";
const LOOP_ADVICE = "remove the retry loop, because the step resends its requests, or give each write a step of its own";

/** An earlier request of the same kind, for which the script has stopped waiting. */
export interface Predecessor<Request> {
  request: Request;
  wait: "missed" | "aborted" | "cancelled" | "withdrawn";
  isEqual: boolean;
  /** `rejected` means that its credentials may only have expired. */
  effect: "none" | "rejected" | "possible";
  isOfSameStep: boolean;
}

export interface Facts<Request> {
  isInStep: boolean;
  /** Whether a repetition would do no harm: it is a read, fetches a token, or its step has `rerun`. */
  isHarmless: boolean;
  predecessors: Predecessor<Request>[];
  /** The equal request of an earlier try. */
  recorded?: Request;
  /** An equal write of this try that has succeeded before another request failed. */
  completed?: Request;
}

export type Match<Request> =
  /** `continue` takes over a request that the script has given up on, and `repeat` one of an earlier try. */
  | { action: "continue" | "repeat"; earlier: Request }
  /** The function runs again once the earlier write has an answer, and so shows whether it wants both. */
  | { action: "settle"; earlier: Request }
  | { action: "ask"; earlier: Request; advice: string }
  | { action: "send" };

export function match<Request>({ isInStep, isHarmless, predecessors, recorded, completed }: Facts<Request>): Match<Request> {
  const equal = predecessors.filter(it => it.isEqual);
  // The script may have replaced one that was never performed, whereas one in doubt must be settled in any case.
  const retried = equal.find(it => it.effect === "possible") ?? equal[0];
  if (retried) return { action: "continue", earlier: retried.request };
  if (recorded) return { action: "repeat", earlier: recorded };
  if (isHarmless) return { action: "send" };
  const unsettled = predecessors.find(it => (it.wait === "missed" || it.wait === "aborted") && it.effect !== "none");
  if (unsettled && !isInStep) return { action: "ask", earlier: unsettled.request, advice: "put the request and its retries into a step" };
  if (unsettled && !unsettled.isOfSameStep) return { action: "ask", earlier: unsettled.request, advice: QUEUE_ADVICE };
  const aborted = unsettled?.wait === "aborted" ? unsettled : predecessors.find(it => it.wait === "cancelled" && it.effect === "possible");
  if (aborted) return { action: "ask", earlier: aborted.request, advice: "give each write a step of its own" };
  if (unsettled) return { action: "settle", earlier: unsettled.request };
  return completed ? { action: "ask", earlier: completed, advice: LOOP_ADVICE } : { action: "send" };
}
