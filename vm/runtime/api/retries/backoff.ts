// Waits before a resend or another try. Meanwhile, an operator sees the failed request as a call, and can retry, answer or fail it.

import { messageOf } from "../errors.ts";
import { commitDecision, labelOf } from "../operator.ts";
import type { Decision } from "../operator.ts";
import { DEFAULT_RETRY, backoffOf } from "../options.ts";
import type { Message, Step } from "../records.ts";
import { scheduler } from "../tasks.ts";
import { describeFailure } from "./identity.ts";
import type { Request } from "./records.ts";
import { applyDecision, applyReply, outcomeOf } from "./states.ts";

const REASON_LENGTH_MAX = 500;

export function attemptsOf({ options }: Step): number {
  return (options.retry ?? DEFAULT_RETRY).attempts;
}

export function delayOf(step: Step, request: Request | undefined, failures: number): number {
  return Math.ceil(Math.max(backoffOf(step, failures), (request && outcomeOf(request)?.retryAfter) ?? 0));
}

/** Returns the error that describes a backoff. `vm/src/tasks/backoffs.rs` reads its properties. */
function describeBackoff(step: Step, request: Request | undefined, error: unknown, delay: number): Error {
  const reason = request ? describeFailure(request) : messageOf(error);
  const cause = (request && outcomeOf(request)?.value) ?? error;
  return Object.assign(new Error(`${labelOf(step)}: ${reason.slice(0, REASON_LENGTH_MAX)}`), {
    code: (cause as Message | undefined)?.code ?? "E-service-error",
    key: request?.type === "worker" ? undefined : request?.key,
    service: request?.type === "http" ? "Http" : request?.kind.split(".", 1)[0],
    attempts: request?.sends,
    failedAt: Date.now(),
    delay,
  });
}

/** `wake` ends the wait early. */
export async function backOff(step: Step, request: Request | undefined, error: unknown, delay: number, wake?: Promise<void>): Promise<void> {
  const wait = scheduler("backOff", describeBackoff(step, request, error, delay), step.promise, step.source ?? step.body);
  const decision = (await (wake ? Promise.race([wait, wake]) : wait)) as Decision | undefined;
  if (!request || request.state.is === "answered" || (decision?.action !== "answer" && decision?.action !== "fail")) return;
  if (request.state.is === "open" || (decision.action === "fail" && request.type === "http")) applyDecision(request, decision);
  else if (decision.action === "answer") applyReply(request, decision.value, false);
  else applyReply(request, Object.assign(new Error(decision.message), { code: "E-service-error", passing: false }), true);
  // A later try must not read again what the operator has answered.
  if (step.journal) step.journal.lastWrite = ++step.journal.events;
  await commitDecision();
}
