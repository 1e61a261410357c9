// Runs the function of a step. It runs again only if resending a request cannot help.

import { FinalError, coded, dismiss, isCancellation, mark, messageOf } from "../errors.ts";
import { commitDecision, requireDecision, resumes, suspend } from "../operator.ts";
import type { Step, Task } from "../records.ts";
import { scheduler } from "../tasks.ts";
import { timeOut } from "./attempts.ts";
import { attemptsOf, backOff, delayOf } from "./backoff.ts";
import { ignoredFailure, judgeThrow, transientRequest } from "./failures.ts";
import type { Verdict } from "./failures.ts";
import { describeFailure, describeRequest } from "./identity.ts";
import { beginTry, replaying } from "./journal.ts";
import { attach, cutOff, elsewhere, newListener } from "./listeners.ts";
import type { Ending, Journal, Request, Try } from "./records.ts";
import { CHANGED_ADVICE, QUEUE_ADVICE } from "./requests.ts";
import { countText, pursue } from "./resends.ts";
import { applyDecision, hasSucceeded, isInDoubt, outcomeOf, recall, reportDoubt } from "./states.ts";

/** The most tries that follow each other without counting as failures. */
const RESTARTS_MAX = 16;

function callFunction(current: Try): Promise<Ending> {
  const { step, journal } = current;
  const { promise, resolve } = Promise.withResolvers<Ending>();
  const body = step.body as (context?: { key: string }) => unknown;
  current.end = resolve;
  try {
    const result = runtime.runIn(current.scope!, step.options.rerun ? () => body({ key: scheduler("keyText", journal.id) }) : body);
    const work = Promise.resolve(result);
    current.work = work;
    work.then(
      value => resolve({ by: "return", value }),
      error => resolve({ by: "throw", error }),
    );
  } catch (error) {
    resolve({ by: "throw", error });
  }
  return promise;
}

/** Applies the option `timeout`. While the function only waits for answers, its requests are resent, and it keeps running. */
async function limitTime(current: Try, ended: Promise<Ending>, timeout: number): Promise<Ending> {
  const { step, journal, waiting } = current;
  for (;;) {
    const ending = await Promise.race([ended, runtime.runIn(current.scope!, () => runtime.api.sleep(timeout))]);
    if (ending) return ending;
    const isStreaming = waiting.some(({ state }) => state.is === "open" && state.parts);
    const failures = waiting.reduce((most, request) => Math.max(most, request.failures), 0) + journal.failures + 1;
    waiting.forEach(timeOut);
    if (waiting.length === 0 || isStreaming || step.options.rerun || failures >= attemptsOf(step)) {
      current.isAbandoned = true;
      return { by: "failure", error: coded(new Error(`the step has no result after ${timeout} ms`), "E0317") };
    }
    journal.failures++;
  }
}

/** Asks about each unanswered write of an earlier try that the function has left out, as one does that empties a list. */
async function settleLeftOut({ step, replay }: Try): Promise<void> {
  for (const request of replay!.expected) {
    if (request.state.is === "answered" || request.isOptional) continue;
    const decision = await requireDecision(step, "E0364", `has run again without repeating ${describeRequest(request)} (${CHANGED_ADVICE})`);
    if (hasSucceeded(request)) continue;
    // The journal of an earlier execution has no messages.
    if (decision.action === "resend" && !request.outgoing) continue;
    applyDecision(request, decision);
    await commitDecision();
    if (decision.action !== "resend") continue;
    const listener = newListener(undefined, { ...request.outgoing!, options: { ...request.outgoing!.options, progress: undefined } });
    attach(listener, request);
    await Promise.all([pursue(listener, request), listener.promise]);
    if (!hasSucceeded(request)) throw new FinalError(describeFailure(request));
  }
}

/** Cancels what a failed try has left running. If the function has thrown, `finally` blocks can still make requests. */
async function cancelTry(current: Try): Promise<void> {
  current.timerFiredAt = undefined;
  await runtime.cancelScope(current.scope!);
  abandonTry(current);
}

function abandonTry(current: Try): void {
  current.isAbandoned = true;
  const error = Object.assign(new Error("the try of this step has ended"), { code: "E-cancelled" });
  for (const request of current.waiting.slice()) cutOff(request.listener!, error);
}

/** Suspends the run until an operator lets the step try again, or ends it. Returns the step's result if the operator gives it. */
async function awaitResume({ step, journal }: Try, request: Request | undefined, error: unknown): Promise<[unknown] | undefined> {
  const reason = request && outcomeOf(request)?.failure ? describeFailure(request) : messageOf(error) + (request ? `, and waits for ${request.kind}` : "");
  const decision = await suspend(step, "E0361", `has failed ${countText(journal.failures)}: ${reason}`);
  journal.failures = 0;
  if (!decision) return undefined;
  if (decision.action === "answer" && !request) return [decision.value];
  // A reply may have arrived in the meantime.
  if (request && !hasSucceeded(request)) applyDecision(request, decision);
  if (decision.action === "answer") journal.lastWrite = ++journal.events;
  if (decision.action !== "resend") await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message, { cause: error });
  return undefined;
}

/** Asks before another try if the cancelled work that the function has awaited had a write in flight. */
async function confirmRerun({ step }: Try): Promise<[unknown] | undefined> {
  const decision = await requireDecision(step, "E0364", `has awaited a write of another step, which has failed (${QUEUE_ADVICE})`);
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
  return decision.action === "answer" ? [decision.value] : undefined;
}

/** Waits until no request can leave a queue any more, and each is known to have been sent or not. */
async function withdrawAll({ requests }: Journal): Promise<void> {
  const open = requests.filter(({ state, type }) => state.is === "open" && type !== "worker");
  for (const request of open) {
    recall(request);
    reportDoubt(request);
  }
  await Promise.all(open.map(({ state }) => state.is === "open" && state.end));
}

/** Waits until the next try is due. Returns a result that an operator gives instead, or throws the error that ends the step. */
async function recover(current: Try, verdict: Verdict, error: unknown): Promise<[unknown] | undefined> {
  const { step, journal } = current;
  const { frame } = step.caller;
  // The operator may have removed the cause of a bug, such as a wrong secret, so the step tries once more.
  const isResumed = current.resumes !== resumes;
  if (verdict === "bug" && !isResumed) throw mark(error, verdict, frame);
  const isCutOff = isCancellation(error) && elsewhere.cutOffAt === Date.now();
  const request = verdict === "declined" ? current.last : (transientRequest(current) ?? current.waiting.find(isInDoubt) ?? current.waiting[0]);
  dismiss(error);
  await cancelTry(current);
  if (verdict === "refusal") throw mark(error, verdict, frame);
  if (isCutOff) return await confirmRerun(current);
  if (verdict === "restart" || verdict === "bug") return undefined;
  journal.failures += Math.max(request?.failures ?? 0, 1);
  if (verdict !== "declined" && journal.failures < attemptsOf(step)) {
    step.hasBackedOff = true;
    await backOff(step, request, error, delayOf(step, request, journal.failures));
    return undefined;
  }
  if (verdict === "declined" || !step.options.otherwise) return await awaitResume(current, request, error);
  await withdrawAll(journal);
  throw mark(isCancellation(error) ? new Error(messageOf(error)) : error, verdict, frame);
}

/** Tries until the function returns. It throws a refusal, a bug, a cancellation, or the error that `otherwise` takes. */
export async function runTries(step: Step, journal: Journal): Promise<unknown> {
  const { caller, options } = step;
  for (let restarts = 0; ; ) {
    const current = beginTry(step, journal);
    const task: Task = { frame: caller.frame, names: { id: journal.id }, step, attempt: current, saga: caller.saga, outer: caller };
    current.scope = scheduler("beginTask", task, current.replay ? "try" : "plain", current.number);
    try {
      const ended = callFunction(current);
      const ending = await (options.timeout === undefined ? ended : limitTime(current, ended, options.timeout));
      current.drawsLeft = 0;
      if (current.replay) replaying.delete(current);
      const error = ending.by !== "return" ? ending.error : (current.unhandled || step.isUndo) && ignoredFailure(current);
      if (ending.by === "return" && !error) {
        if (current.replay) await settleLeftOut(current);
        if (current.replay) scheduler("endTask", current.scope);
        return ending.value;
      }
      scheduler("endTask", current.scope, error);
      const verdict = ending.by === "failure" ? "transient" : ending.by === "restart" ? "restart" : judgeThrow(current, error);
      restarts = verdict === "restart" ? restarts + 1 : 0;
      const given = await recover(current, restarts > RESTARTS_MAX ? "transient" : verdict, error);
      if (given) return given[0];
    } catch (error) {
      replaying.delete(current);
      abandonTry(current);
      throw error;
    }
  }
}
