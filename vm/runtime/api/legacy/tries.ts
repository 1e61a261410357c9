// Runs the function of a step again and again, until it has a result, is refused, or must stop.

import { FinalError, coded, dismiss, isCancellation, kindOf, locate, mark, messageOf } from "../errors.ts";
import { endUse } from "../names.ts";
import { commitDecision, labelOf, resumes, suspend } from "../operator.ts";
import { DEFAULT_RETRY, ownKindOf } from "../options.ts";
import type { ErrorKind, Step, Task } from "../records.ts";
import { save } from "../results.ts";
import { GONE } from "../statuses.ts";
import { scheduler } from "../tasks.ts";
import { backOff } from "./backoff.ts";
import { beginTry, discard, forEachRequest, hasSucceeded, isUnsettled, mayHaveActed, reportUnknown, sourceOfToken } from "./log.ts";
import { describeFailure, doubtRefusal, isDeclined } from "./outcomes.ts";
import type { Log } from "./records.ts";
import { applyDecision, withdrawRefusal } from "./requests.ts";

async function within(step: Step, timeout: number): Promise<unknown> {
  const { requests } = step.log!;
  const inherited = requests.flatMap(({ type, call, isSentOnce }) => (call && type === "http" && !isSentOnce ? [call] : []));
  const work = (async (): Promise<[unknown]> => [await step.body()])();
  const result = await Promise.race([work, runtime.api.sleep(timeout)]);
  if (result) return result[0];
  const error = mark(coded(new Error(`the step has no result after ${timeout} ms`), "E0317"), "transient");
  // A slow write gets a second try to finish. After that, its connection may be dead, so the next try resends it.
  for (const request of requests) {
    if (!request.call || !inherited.includes(request.call)) continue;
    request.listener = undefined;
    runtime.abortCall(request.call, error);
  }
  throw error;
}

/** Throws if the function has returned although its last request has failed, as `fetch` lets it. */
function checkLastRequest(step: Step, log: Log): void {
  const { last } = log;
  const { failure, status } = last?.outcome ?? {};
  if (!last || !failure) return;
  if (last.isRevived) throw withdrawRefusal(last);
  const mustRepeat = failure === "transient" && (isUnsettled(last) || (step.name === "" && last.isRead));
  const hasNotUndone = step.isUndo && !last.isRead && !GONE.includes(status!);
  // The code after the step may have suspended the run over this answer, and the operator has since fixed a setting or a secret.
  const mayBeFixed = failure === "bug" && log.resumes !== resumes;
  const mustStop = step.name === "" && isDeclined(last);
  if (mustRepeat || hasNotUndone || mayBeFixed || mustStop) throw mark(new Error(describeFailure(last)), failure);
}

/** Decides the kind of an error by the last request, unless it has one. */
function classify(step: Step, log: Log, error: unknown): ErrorKind {
  const { last } = log;
  const own = last?.outcome?.isDecided ? undefined : ownKindOf(step, error);
  if (own === "transient" && last?.state === "answered" && (last.type !== "worker" || last.outcome!.failure)) {
    // The receiver may have stored a refusal under the key.
    if (last.outcome!.failure) last.key += "\0";
    last.state = "unsent";
  }
  if (own) return own;
  const marked = kindOf(error, step.caller.frame);
  // Unless an undo is at stake, a `catch` around the step must still see the error.
  const { saga } = step.caller;
  if (last && !marked && (saga?.hasUndos || saga?.outermost?.hasUndos)) doubtRefusal(last);
  const kind = marked ?? last?.outcome?.failure ?? "bug";
  if (kind !== "bug") return kind;
  // A token that an earlier try has fetched may have expired since.
  const source = last?.outcome?.failure === "bug" && sourceOfToken(log, last);
  if (!source) return "bug";
  const isOld = source.firstTry < log.tries;
  // An HTTP write keeps its key unless its token may have expired, because it may have done more than issue a token.
  if (!isOld && source.type === "http" && !source.isRead) source.state = "unsent";
  else discard(log, source);
  return isOld ? "transient" : "bug";
}

/** Suspends the run until an operator lets the step try again, or ends it. Returns the step's result if the operator gives it. */
async function awaitResume(step: Step, log: Log, error: unknown, attempts: number): Promise<[unknown] | undefined> {
  const failed = log.last?.outcome?.failure ? log.last : undefined;
  // After a timeout, the request that a decision is about has no outcome.
  const request = failed ?? log.requests.find(it => it.state === "open" || isUnsettled(it));
  const reason = failed ? describeFailure(failed) : messageOf(error) + (request ? `, and waits for ${request.kind}` : "");
  const decision = await suspend(step, "E0361", `has failed ${attempts === 1 ? "once" : `${attempts} times`}: ${reason}`);
  if (decision?.action === "answer" && !request) return [decision.value];
  // A reply may have arrived in the meantime.
  if (decision && request && !hasSucceeded(request)) applyDecision(request, decision, request.first ?? { raw: true });
  if (decision?.action === "answer") log.kept = log.requests.length;
  if (decision && decision.action !== "resend") await commitDecision();
  if (decision?.action === "fail") throw new FinalError(decision.message, { cause: error });
  return undefined;
}

/** Tries until the function returns. It throws a refusal, a bug, a cancellation, or the error that `otherwise` takes. */
async function tryUntilSettled(step: Step): Promise<unknown> {
  const { options, caller } = step;
  for (let failures = 1; ; failures++) {
    const log = beginTry(step);
    const attempt = { isAbandoned: false };
    const task: Task = { frame: caller.frame, names: { id: log.id }, step, attempt, saga: caller.saga, outer: caller };
    const scope = scheduler("beginTask", task, log.tries > 1 ? "try" : "plain", log.tries);
    try {
      const value = await runtime.runIn(scope, options.timeout === undefined ? step.body : () => within(step, options.timeout!));
      checkLastRequest(step, log);
      if (log.tries > 1) scheduler("endTask", scope);
      return value;
    } catch (thrown) {
      attempt.isAbandoned = true;
      if (isCancellation(thrown)) throw thrown;
      scheduler("endTask", scope, thrown);
      if (log.last?.isRevived) dismiss(thrown);
      const error = log.last?.isRevived ? withdrawRefusal(log.last) : thrown;
      const classified = classify(step, log, error);
      // A declined request stops at its step, like one without attempts left, so that no `finally` block runs before the resume.
      const needsOperator = classified === "bug" && isDeclined(log.last);
      const kind = needsOperator ? "transient" : classified;
      // The operator may have removed the cause of a bug, such as a wrong secret, so the step tries once more.
      const isResumed = log.resumes !== resumes;
      if (kind === "bug" && !isResumed) throw mark(error, kind, caller.frame);
      dismiss(error);
      // The `finally` blocks of the work that the try has left running may still make requests.
      attempt.isAbandoned = false;
      await runtime.cancelScope(scope).finally(() => (attempt.isAbandoned = true));
      if (kind === "refusal") throw mark(error, kind, caller.frame);
      if (isResumed) failures = 0;
      else if (!needsOperator && failures < (options.retry ?? DEFAULT_RETRY).attempts) await backOff(step, log, error, failures);
      else if (!needsOperator && options.otherwise) throw mark(error, kind, caller.frame);
      else {
        const given = await awaitResume(step, log, error, failures);
        if (given) return given[0];
        failures = 0;
      }
    }
  }
}

function complete(step: Step, log: Log, value: unknown): void {
  let writes = 0;
  let refused = 0;
  let hasRepeated = false;
  for (const request of log.requests) {
    hasRepeated ||= request.usedIn === log.tries;
    if (request.isRead) continue;
    writes++;
    if (request.doubtSince === undefined && !hasSucceeded(request)) refused++;
    if (request.state === "unknown") reportUnknown(step, request);
    if (hasRepeated && request.usedIn < log.tries && hasSucceeded(request)) {
      scheduler("report", "ambiguous", labelOf(step), `${request.kind} had succeeded, and a later try has left it out`);
    }
  }
  log.steps?.forEach(inner => forEachRequest(inner, (request, owner) => reportUnknown(owner, request)));
  endUse(step, writes > 0 || log.steps !== undefined);
  step.hasNoEffect = writes > 0 && refused === writes && !mayHaveActed(step);
  step.state = "completed";
  step.value = value;
  if (step.hasNoEffect) step.generation++;
}

function refuse(step: Step, log: Log, error: unknown): void {
  endUse(step, true);
  const source = log.last && sourceOfToken(log, log.last);
  if (source) discard(log, source);
  forEachRequest(step, (request, owner) => reportUnknown(owner, request));
  step.doubtSince = undefined;
  // A duplicate continues with the log, so that it repeats only what was refused.
  if (!mayHaveActed(step)) step.log = undefined;
  else if (step.options.undo || step.options.key !== undefined) {
    scheduler("report", "not-undone", labelOf(step), "it was refused after an earlier write; give each write a step of its own");
  }
  step.state = "refused";
  step.value = error;
  step.generation++;
}

/** Keeps the log, so that an enclosing step or an undo can continue the step. */
function interrupt(step: Step, error: unknown): void {
  step.state = "interrupted";
  endUse(step, true);
  if (isCancellation(error) && (step.caller.step || step.options.undo)) return;
  forEachRequest(step, (request, owner) => {
    if (owner.options.undo && owner !== step) return;
    if (request.call && isCancellation(error)) runtime.abortCall(request.call, error);
    reportUnknown(owner, request);
  });
}

/** Runs a new step, or continues an interrupted one. */
export async function execute(step: Step): Promise<unknown> {
  const scope = (step.scope = scheduler("beginTask", undefined, step.name === "" || step.isUndo ? "plain" : "step", step.name));
  step.state = "running";
  try {
    const value = await runtime.runIn(scope, () => tryUntilSettled(step));
    complete(step, step.log!, value);
    scheduler("endTask", scope);
    return value;
  } catch (error) {
    locate(error);
    if (kindOf(error, step.caller.frame) === "refusal") refuse(step, step.log!, error);
    else interrupt(step, error);
    scheduler("endTask", scope, error);
    throw error;
  } finally {
    if (step.hasBackedOff) scheduler("endRetries");
    save(step);
    step.hasLongLog &&= false;
    const state = step.state as Step["state"];
    if (state === "completed") step.log = undefined;
    if (state !== "interrupted") step.scope = step.shield = step.promise = step.doubtSince = undefined;
  }
}
