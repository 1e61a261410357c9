// Runs the function of a step. It runs again only if resending a request cannot help.

import { answered, noteEscape } from "../answers.ts";
import { FinalError, cancellation, coded, dismiss, isCancellation, mark, messageOf } from "../errors.ts";
import { commitDecision, labelOf, requireDecision, resumes, suspend } from "../operator.ts";
import { ownKindOf } from "../options.ts";
import type { Step, Task } from "../records.ts";
import { execute } from "../rules.ts";
import { scheduler } from "../tasks.ts";
import { timeOut } from "./attempts.ts";
import { attemptsOf, backOff, delayOf } from "./backoff.ts";
import { undoing } from "./cancellations.ts";
import { passedInnerRequest, passedRequest } from "./causes.ts";
import { describeRepetition, keepChanges, noteChanges, undoChanges } from "./changes.ts";
import { forgetPooled } from "./draws.ts";
import { hasUnansweredWrite } from "./effects.ts";
import { ignoredFailure, judgeEnding, transientRequest } from "./failures.ts";
import type { Verdict } from "./failures.ts";
import { isRepeatable, needsConsent } from "./hosts.ts";
import { describeFailure, describeRequest } from "./identity.ts";
import { beginTry } from "./journal.ts";
import { attach, cutOff, elsewhere, newListener } from "./listeners.ts";
import { CHANGED_ADVICE, QUEUE_ADVICE } from "./matching.ts";
import type { Ending, Journal, Request, Try } from "./records.ts";
import { countText, describeExpiry, isDeclined, isLastingConflict, pursue } from "./resends.ts";
import { addStray, noteInterruption, noteRetry } from "./sharing.ts";
import { applyDecision, hasSucceeded, isInDoubt, outcomeOf, recall, reportDoubt } from "./states.ts";
import { withdrawTimeout } from "./timeouts.ts";
import { missedIn } from "./waits.ts";

/** The most tries that follow each other without counting as failures. */
const RESTARTS_MAX = 16;
/** A running step keeps the options with which it began. */
const GIVE_UP_ADVICE = "; to let the script handle the failure, resume this run with `--fail REASON`, and add `otherwise` for later ones";
const DOUBT_ADVICE = "; it may have been performed, so use `--fail REASON` only if the receiver confirms that it was not";

function adviceFor(step: Step, request: Request | undefined): string {
  if (hasUnansweredWrite(step)) return DOUBT_ADVICE;
  return step.isUndo || (request && isDeclined(request)) ? "" : GIVE_UP_ADVICE;
}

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

/** Returns the requests for which a step or its inner steps wait. */
function awaitedRequests({ journal }: Step): Request[] {
  const inner = [...(journal?.steps?.values() ?? [])].flatMap(awaitedRequests);
  return [...(journal?.requests.filter(request => request.listener) ?? []), ...inner];
}

/**
 * Applies the option `timeout`. The function keeps running while its requests are resent, because another try would only get the
 * same answers, and wait for the same ones.
 */
async function limitTime(current: Try, ended: Promise<Ending>, timeout: number): Promise<Ending> {
  const { step, journal } = current;
  for (let delay = 0; ; ) {
    const ending = await Promise.race([ended, runtime.runIn(current.scope!, () => runtime.api.sleep(delay + timeout))]);
    if (ending) return ending;
    const error = coded(new Error(`the step has no result after ${timeout} ms`), "E0317");
    const awaited = awaitedRequests(step);
    const failures = current.waiting.reduce((most, request) => Math.max(most, request.failures), 0) + journal.failures + 1;
    const isStreaming = current.waiting.some(({ state }) => state.is === "open" && state.parts);
    if (failures < attemptsOf(step)) awaited.forEach(timeOut);
    if (isStreaming || step.options.rerun || failures >= attemptsOf(step)) {
      current.isAbandoned = true;
      noteInterruption(current);
      return { by: "failure", error };
    }
    delay = delayOf(step, undefined, ++journal.failures);
  }
}

/** Asks about each inner step that an earlier try has interrupted, and that the function has left out. */
async function settleLeftOutSteps({ step, journal, number }: Try): Promise<void> {
  for (const inner of journal.steps?.values() ?? []) {
    if (inner.usedIn === number || inner.state !== "interrupted" || inner.fallback) continue;
    const decision = await requireDecision(step, "E0364", `has run again without finishing ${labelOf(inner)} (${CHANGED_ADVICE})`);
    await commitDecision();
    // The journal of an earlier execution has no functions.
    if (decision.action === "resend" && inner.caller) await execute(inner);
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

/** Notes that the end of another step has cancelled work for which a try has waited. */
function noteCancelledTask(current: Try): void {
  const { journal, number } = current;
  const missed = missedIn(current);
  const finished = journal.requests.filter(it => it.usedIn === number && it.state.is === "answered" && !missed.includes(it));
  journal.cancelledTask = { tryNumber: number, finished: new Set(finished.map(it => it.key)) };
  if (elsewhere.cutOff) addStray(elsewhere.cutOff);
}

/** Describes work that was never sent, and that the function has since forgotten. */
function describeForgotten({ withheld, cancelledTask, requests, steps }: Journal): string | undefined {
  // Its message may hold another write's nonce.
  if (withheld) return `${withheld.quote}, which was not sent and cannot be resent (${CHANGED_ADVICE})`;
  if (!cancelledTask || steps) return undefined;
  const hasProgressed = requests.some(it => it.usedIn > cancelledTask.tryNumber && !cancelledTask.finished.has(it.key));
  return hasProgressed ? undefined : `a task that the end of another step has cancelled (${QUEUE_ADVICE})`;
}

async function settleForgotten({ step, journal }: Try): Promise<void> {
  const forgotten = describeForgotten(journal);
  if (forgotten === undefined) return;
  const problem = `has run again without repeating ${forgotten}`;
  let decision = await requireDecision(step, "E0364", problem);
  while (decision.action === "resend") decision = await requireDecision(step, "E0364", problem);
  journal.withheld = undefined;
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
}

/** Cancels what a failed try has left running. If the function has thrown, `finally` blocks can still make requests. */
async function cancelTry(current: Try): Promise<void> {
  current.timerFiredAt = undefined;
  current.hasLostTimer = scheduler("hasPackageTimer", current.scope!);
  await runtime.cancelScope(current.scope!);
  abandonTry(current);
}

function abandonTry(current: Try): void {
  current.isAbandoned = true;
  const error = cancellation("the try of this step has ended");
  for (const request of current.waiting.slice()) cutOff(request.listener!, error);
}

/** Suspends the run until an operator lets the step try again, or ends it. Returns the step's result if the operator gives it. */
async function awaitResume({ step, journal }: Try, request: Request | undefined, error: unknown): Promise<[unknown] | undefined> {
  const reason = request && outcomeOf(request)?.failure ? describeFailure(request) : messageOf(error) + (request ? `, and waits for ${request.kind}` : "");
  const advice = adviceFor(step, request);
  const decision = await suspend(step, "E0361", `has failed ${countText(journal.failures)}: ${reason}${advice}`);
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

/** Suspends the run for a step that has no request to decide about. Returns the step's result if the operator gives it. */
async function askAboutResult({ step }: Try, problem: string): Promise<[unknown] | undefined> {
  const decision = await suspend(step, "E0361", `${problem}; to continue without it, use \`troupe resume\` with \`--answer JSON\` or \`--fail REASON\``);
  await commitDecision();
  if (decision?.action === "fail") throw new FinalError(decision.message);
  return decision?.action === "answer" ? [decision.value] : undefined;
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

function mayGiveUp(step: Step): boolean {
  return step.options.otherwise !== undefined || (step.options.retry?.isLimited === true && !step.mustFinish && !hasUnansweredWrite(step));
}

/** Returns why the function must keep waiting for a request whose failure it received in this turn. An empty reason needs no operator. */
function reasonToStay(current: Try, request: Request, verdict: Verdict): string | undefined {
  const { step, journal, changedAt } = current;
  if (isLastingConflict(request) && request.failures < attemptsOf(step)) return "";
  const isUsedUp = verdict === "transient" && request.failures + journal.failures >= attemptsOf(step);
  if ((needsConsent(request) && !step.options.otherwise) || (isUsedUp && !mayGiveUp(step))) return describeFailure(request) + adviceFor(step, request);
  // No turn can be rolled back while a run is being cancelled.
  if (verdict === "declined" || (verdict === "bug" && (step.isUndo || step.mustFinish))) return describeFailure(request);
  return verdict === "restart" && changedAt ? describeExpiry(request, changedAt) : undefined;
}

/** Keeps the function waiting at its request, where the alternative is to run it again. Returns only if that is not possible. */
function stayAtRequest(current: Try, verdict: Verdict, error: unknown): void {
  if (verdict === "refusal") {
    current.last = passedRequest(current, error) ?? current.last;
    const inner = passedInnerRequest(current, error);
    if (inner) noteEscape(inner, error, !ownKindOf(current.step, error));
  }
  const { step, last } = current;
  if (!last) return;
  const reason = answered() === last ? reasonToStay(current, last, verdict) : undefined;
  if (reason !== undefined) scheduler("withdrawReply", reason);
  if (verdict !== "refusal" && verdict !== "bug") return;
  const hasPolled = hasSucceeded(last) && step.options.retry?.isLimited;
  noteEscape(last, error, verdict === "refusal" && !hasPolled && !ownKindOf(step, error));
}

/** With `retry`, an author expects the function to run again, as in a loop, after a failure that no resend can repair. */
function isOwnRetry(current: Try): boolean {
  const failed = transientRequest(current);
  return current.step.options.retry !== undefined && (!failed || failed.isStreamed === true);
}

/** Asks before a try that would change older data a second time. Returns the step's result if the operator gives it. */
async function confirmRerun(step: Step, journal: Journal): Promise<[unknown] | undefined> {
  const resend = step.partialRetry ? "runs it without keeping the changes before its refused write" : "runs it";
  const problem = `must run its function again, which would ${describeRepetition(journal.changedAt!)} (\`--resend\` ${resend}, and \`--answer\` gives its result; for later runs, return results instead, or give the step \`retry\` if a repetition after a broken stream is harmless)`;
  const decision = await requireDecision(step, "E0364", problem);
  journal.changedAt = undefined;
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
  if (decision.action === "answer") return [decision.value];
  if (step.partialRetry) {
    step.repetition = { retry: step.partialRetry, changes: undefined, resumes, isPartial: true };
    scheduler("repeatStep", step.partialRetry);
  }
  step.partialRetry = undefined;
  return undefined;
}

/** Waits until the next try is due. Returns a result that an operator gives instead, or throws the error that ends the step. */
async function recover(current: Try, verdict: Verdict, error: unknown): Promise<[unknown] | undefined> {
  const { step, journal } = current;
  const { frame } = step.caller;
  // The operator may have removed the cause of a bug, such as a wrong secret, so the step tries once more.
  const isResumed = current.resumes !== resumes && !current.changedAt;
  if (verdict === "bug" && !isResumed) throw mark(error, verdict, frame);
  // An SDK wraps the error of `fetch`.
  if (isCancellation(error) || isCancellation((error as Error | undefined)?.cause)) noteCancelledTask(current);
  noteRetry(current);
  const request = verdict === "declined" ? current.last : (transientRequest(current) ?? current.waiting.find(isInDoubt) ?? current.waiting[0]);
  // The request has counted the failure that the function has seen, but not a timeout. Cancelling the try may end its attempt.
  const isCounted = request?.failures && outcomeOf(request)?.failure;
  dismiss(error);
  await cancelTry(current);
  if (verdict === "refusal") throw mark(error, verdict, frame);
  if (verdict === "restart" || verdict === "bug") return undefined;
  if (verdict === "stuck") return await askAboutResult(current, `cannot finish: ${messageOf(error)}`);
  journal.failures += (request?.failures ?? 0) + (isCounted ? 0 : 1);
  journal.isRenewed = false;
  if (verdict === "spent") scheduler("report", "ambiguous", labelOf(step), `it has used its fallback after a write: ${messageOf(error)}`);
  const isSpent = verdict === "spent" || (step.options.otherwise && request && isInDoubt(request) && !request.hasConsent && !isRepeatable(request));
  if (verdict !== "declined" && !isSpent && journal.failures < attemptsOf(step)) {
    step.hasBackedOff = true;
    await backOff(step, request, error, delayOf(step, request, journal.failures));
    return undefined;
  }
  if (verdict === "declined" || !mayGiveUp(step)) return await awaitResume(current, request, error);
  await withdrawAll(journal);
  throw mark(isCancellation(error) ? new Error(messageOf(error)) : error, "transient", frame);
}

/** Tries until the function returns. It throws a refusal, a bug, a cancellation, or the error that `otherwise` takes. */
export async function runTries(step: Step, journal: Journal): Promise<unknown> {
  const { caller, options } = step;
  for (let restarts = 0, followsUndo = false; ; ) {
    const decided = journal.changedAt && (await confirmRerun(step, journal));
    if (decided) return decided[0];
    const current = beginTry(step, journal);
    if (followsUndo) current.followsUndo = true;
    if (elsewhere.failed) current.earlierFailure = elsewhere.failed;
    const task: Task = { frame: caller.frame, names: { id: journal.id }, step, attempt: current, saga: caller.saga, outer: caller };
    current.scope = scheduler("beginTask", task, current.replay ? "try" : "plain", current.number);
    if (step.isUndo || (options.undo && current.replay)) undoing.add(current);
    try {
      const ended = callFunction(current);
      const ending = await (options.timeout === undefined ? ended : limitTime(current, ended, options.timeout));
      current.drawsLeft = 0;
      current.end = undefined;
      const error = ending.by !== "return" ? ending.error : (current.unhandled || step.isUndo) && ignoredFailure(current);
      if (ending.by === "return" && !error) {
        if (!current.replay) return ending.value;
        await settleLeftOut(current);
        if (!options.rerun) await settleForgotten(current);
        if (!options.rerun) await settleLeftOutSteps(current);
        scheduler("endTask", current.scope);
        return ending.value;
      }
      scheduler("endTask", current.scope, error);
      const verdict = judgeEnding(current, ending, error);
      if (verdict === "transient" && ending.by !== "failure") withdrawTimeout(current);
      if (verdict !== "refusal") noteChanges(current, verdict === "restart");
      stayAtRequest(current, verdict, error);
      const mayRepeat = verdict === "transient" && ending.by === "throw" && isOwnRetry(current);
      // A function that polls may keep its cursor in a package.
      if (mayRepeat && !transientRequest(current)) current.changedAt = undefined;
      restarts = verdict === "restart" ? restarts + 1 : 0;
      const given = await recover(current, restarts > RESTARTS_MAX ? "transient" : verdict, error);
      if (given) return given[0];
      followsUndo = await undoChanges(current);
      forgetPooled(current);
      if (mayRepeat && (current.changedAt || current.hasUndoLog)) current.changedAt = undefined;
    } catch (error) {
      if (current.end && isCancellation(error)) noteInterruption(current);
      abandonTry(current);
      throw error;
    } finally {
      if (current.hasUndoLog || current.changedAt !== null) keepChanges(current);
      if (undoing.size > 0) undoing.delete(current);
    }
  }
}
