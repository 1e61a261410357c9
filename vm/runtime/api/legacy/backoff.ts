// Waits between two tries of a step. Meanwhile, an operator sees the failed request as a call, and can retry, answer or fail it.

import { mark, messageOf } from "../errors.ts";
import { commitDecision, labelOf } from "../operator.ts";
import type { Decision } from "../operator.ts";
import { backoffOf } from "../options.ts";
import type { Message, Step } from "../records.ts";
import { scheduler } from "../tasks.ts";
import { describeFailure, record } from "./outcomes.ts";
import type { Log, Request } from "./records.ts";
import { applyDecision, settle } from "./requests.ts";

const REASON_LENGTH_MAX = 500;

function delayOf(step: Step, log: Log, failures: number): number {
  const delay = backoffOf(step, failures);
  // Nothing is gained by waiting before an operator is asked.
  return log.last?.obstacle ? 0 : Math.max(delay, log.last?.outcome?.retryAfter ?? 0);
}

/** Returns the error that describes a backoff. `vm/src/tasks/backoffs.rs` reads its properties. */
function describe(step: Step, request: Request | undefined, error: unknown): Error {
  const cause = request ? request.outcome!.value : error;
  const reason = request?.type === "http" ? describeFailure(request) : `${request ? `${request.kind}: ` : ""}${messageOf(cause)}`;
  return Object.assign(new Error(`${labelOf(step)}: ${reason.slice(0, REASON_LENGTH_MAX)}`), {
    code: (cause as Message | undefined)?.code ?? "E-service-error",
    key: request?.key,
    service: request?.type === "http" ? "Http" : request?.kind.split(".", 1)[0],
    failedAt: Date.now(),
  });
}

export async function backOff(step: Step, log: Log, error: unknown, failures: number): Promise<void> {
  const request = log.last?.outcome?.failure && log.last.state !== "answered" && log.last.type !== "worker" ? log.last : undefined;
  const failure = Object.assign(describe(step, request, error), { attempts: request?.sends, delay: delayOf(step, log, failures) });
  step.hasBackedOff = true;
  const decision = (await scheduler("backOff", failure, step.promise, step.source ?? step.body)) as Decision | undefined;
  if (decision?.action === "answer") {
    request!.parts = undefined;
    record(request!, decision.value, false, request!.doubtSince !== undefined);
    if (request!.state === "answered") settle(request!);
    log.kept = log.requests.length;
    await commitDecision();
  } else if (decision?.action === "fail") {
    applyDecision(request!, decision, { raw: true });
    await commitDecision();
    // The script must not be able to tell this from the failure of a call in flight.
    throw mark(Object.assign(new Error(decision.message), { code: "E-service-error", passing: false }), "refusal");
  }
}
