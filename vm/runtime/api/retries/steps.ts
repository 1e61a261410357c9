// Executes a step, and records how it has ended.

import { isGuess, keyOfGuess, needsFix, stopAtAnswer } from "../answers.ts";
import { unfinished, watchFailure } from "../ends.ts";
import { FinalError, dismiss, isCalledBug, isCancellation, kindOf, locate, messageOf, suspendTurn } from "../errors.ts";
import { commitDecision, labelOf, suspend } from "../operator.ts";
import type { Step } from "../records.ts";
import { save } from "../results.ts";
import { available } from "../rules.ts";
import { convertLog, hasLoggedEffect, reportLoggedWrites } from "../stored.ts";
import { scheduler } from "../tasks.ts";
import { noteInnerAnswer } from "./causes.ts";
import { issuerOf } from "./credentials.ts";
import { endsOtherSagas, mayHaveActed, sagaToUndo } from "./effects.ts";
import { describeFailure } from "./identity.ts";
import { newJournal } from "./journal.ts";
import { hasLostRace as hasRequestLostRace } from "./listeners.ts";
import type { Journal, Request } from "./records.ts";
import { forgetWrites, hasLostRace, noteFailedRoute, noteFailedStep, noteWrite } from "./repeats.ts";
import { noteEnd, noteStart } from "./sharing.ts";
import { applyDecision, hasSucceeded, isRefusedOrRejected, outcomeOf, recall, reopen, reportDoubt } from "./states.ts";
import { restore } from "./storage.ts";
import { runTries } from "./tries.ts";
import { isMissed } from "./waits.ts";

function abandonInner({ steps }: Journal): void {
  // The saga settles a step that has an undo.
  steps?.forEach(inner => inner.state !== "running" && !inner.options.undo && abandon(inner));
}

/** Withdraws the requests of a step that has given up, so that none leaves a queue later, and reports those in doubt. */
function abandon(step: Step): void {
  convertLog(step);
  const { journal } = step;
  if (!journal) return;
  for (const request of journal.requests) {
    recall(request);
    reportDoubt(request);
  }
  reportLoggedWrites(step, journal);
  abandonInner(journal);
}

/** Reports a write of a completed step whose outcome the result does not reflect. */
function checkWrite(step: Step, journal: Journal, request: Request): void {
  const isLeftOut = request.usedIn < journal.tries;
  // A request for which the script still waits continues without its step.
  if (request.listener && !request.outgoing!.options.isOneWay) (step.caller.frame.unanswered ??= []).push(request);
  if (request.listener || request.isForToken || (isLeftOut && step.options.rerun)) return;
  if (request.state.is === "unsent" && outcomeOf(request)?.failure === "transient" && !request.isOptional) {
    scheduler("report", "ambiguous", labelOf(step), `it has completed although ${request.kind} was not performed`);
  } else if (isLeftOut && hasSucceeded(request)) {
    scheduler("report", "ambiguous", labelOf(step), `${request.kind} had succeeded, and a later try has left it out`);
  }
  recall(request);
  reportDoubt(request);
}

/** A function can also report an outage by its result, as with `catch(() => null)` or a response with status 503. */
function noteReturnedFailure({ caller }: Step, { requests }: Journal): void {
  const isGivenUp = (it: Request): boolean => (it.listener ? hasRequestLostRace(it.listener) : isMissed(it) && !isMissed(it, "aborted"));
  const failed = requests.findLast(it => it.state.is !== "answered" && isGivenUp(it));
  if (failed) noteFailedRoute(caller.frame, failed.kind);
}

function complete(step: Step, journal: Journal, value: unknown): void {
  let hasWrites = false;
  let hasEffect = false;
  let hasUnanswered = false;
  const isLate = hasLostRace(step);
  for (const request of journal.requests) {
    if (request.listener && !request.outgoing!.options.isOneWay) unfinished?.add(request.listener);
    if (request.state.is !== "answered") hasUnanswered = true;
    if (request.isRead) continue;
    hasWrites = true;
    const isDone = hasSucceeded(request);
    hasEffect ||= isDone || request.listener !== undefined;
    if (!isDone || journal.tries > 1) checkWrite(step, journal, request);
    if (!isLate && request.hash !== undefined) noteWrite(request, isDone, false);
  }
  journal.missedReads?.forEach(read => scheduler("report", "ambiguous", labelOf(step), `${read} had no answer, and a later try has left it out`));
  if (journal.loggedWrites) reportLoggedWrites(step, journal);
  if (journal.steps) abandonInner(journal);
  journal.changedAt &&= undefined;
  step.hasNoEffect = hasWrites && !hasEffect && !mayHaveActed(step);
  step.state = "completed";
  step.value = value;
  if (step.hasNoEffect) step.generation++;
  if (isLate) noteFailedStep(step, journal.requests);
  else if (hasUnanswered) noteReturnedFailure(step, journal);
  if (step.caller.step) noteInnerAnswer(step, journal);
}

function hasReachedWrite({ journal, state }: Step): boolean {
  if (!journal) return state === "completed" || state === "refused";
  return journal.requests.some(request => !request.isRead && !request.isForToken) || [...(journal.steps?.values() ?? [])].some(hasReachedWrite);
}

function refuse(step: Step, journal: Journal, error: unknown): void {
  abandon(step);
  // An operator decides about an earlier execution only at the writes of this one, so a refusal before them settles nothing.
  if (hasReachedWrite(step) && !hasLoggedEffect(journal)) step.doubtSince = undefined;
  const refused = journal.requests.findLast(request => outcomeOf(request)?.failure === "refusal");
  const issuer = refused && issuerOf(journal, refused.outgoing);
  const withoutLogin = { ...step, journal: { ...journal, requests: journal.requests.filter(request => request !== issuer) } };
  if ((step.options.undo || step.options.key !== undefined) && mayHaveActed(withoutLogin)) {
    scheduler("report", "not-undone", labelOf(step), "it was refused after an earlier write; give each write a step of its own");
  }
  // A duplicate continues with the journal, so that it repeats only what was refused.
  if (!mayHaveActed(step)) step.journal = undefined;
  step.state = "refused";
  step.value = error;
  step.generation++;
}

/** Keeps the journal, so that an enclosing step or an undo can continue the step. */
function interrupt(step: Step, error: unknown): void {
  step.state = "interrupted";
  const mayContinue = isCancellation(error) && (step.caller.step?.journal || step.options.undo);
  if (!mayContinue) abandon(step);
}

/**
 * A `finally` block that waits would otherwise carry the error into a turn that a resume cannot repeat. Returns the request at which it was thrown if
 * the step's own function has already done that.
 */
function stopIfUncaught({ caller, journal }: Step, error: unknown): Request | undefined {
  scheduler("suspendIfUncaught", error);
  const saga = sagaToUndo(caller.saga);
  const isAtRisk = saga ? saga.work !== undefined : scheduler("callerHasUndos");
  if (!(isAtRisk || caller.names.work) || !(isGuess(error, caller) || needsFix(error, caller))) return undefined;
  if (!(isAtRisk && scheduler("isUncaught", saga?.work ?? caller.frame.work)) && !endsOtherSagas(caller)) return undefined;
  if (stopAtAnswer(error, caller)) return undefined;
  const key = keyOfGuess(error, caller);
  return journal!.requests.find(it => it.key === key && (isRefusedOrRejected(it) || hasSucceeded(it)));
}

function isPerformed(request: Request): boolean {
  return !request.isRead && hasSucceeded(request);
}

function describeCause(request: Request): string {
  return hasSucceeded(request) ? `the answer of ${request.kind}` : describeFailure(request);
}

function describeResume(request: Request): string {
  return `a resume runs its function again${isPerformed(request) ? " with the same answer, `--resend` sends the request again" : ""}`;
}

/** Requests a decision on such an answer instead of undoing a saga. Returns the step's error, unless its function must run again. */
async function askAboutRefusal(step: Step, request: Request, error: unknown): Promise<unknown> {
  const problem = `has thrown after ${describeCause(request)}: ${messageOf(error)}; ${describeResume(request)}, and \`--fail REASON\` makes it final`;
  try {
    const decision = await suspend(step, "E0361", problem);
    await commitDecision();
    if (decision?.action === "fail") return new FinalError(decision.message);
    if (decision && (decision.action === "answer" || isPerformed(request))) applyDecision(request, decision);
    else if (!isPerformed(request)) reopen(request);
    return undefined;
  } catch (cancellation) {
    return cancellation;
  }
}

/** Runs a new step, or continues an interrupted one. */
export async function execute(step: Step): Promise<unknown> {
  convertLog(step);
  const scope = (step.scope = scheduler("beginTask", undefined, step.isUndo ? "plain" : "step", step.name));
  const journal = (step.journal ??= step.storedJournal ? restore(step, step.storedJournal) : newJournal(step));
  journal.failures = 0;
  step.state = "running";
  noteStart(step, journal);
  if (journal.tries > 0) forgetWrites(step);
  unfinished?.add(step);
  try {
    const value = await runtime.runIn(scope, () => runTries(step, journal));
    complete(step, journal, value);
    scheduler("endTask", scope);
    return value;
  } catch (thrown) {
    locate(thrown);
    const refused = step.caller.step ? undefined : stopIfUncaught(step, thrown);
    const error = refused ? await askAboutRefusal(step, refused, thrown) : thrown;
    if (refused && error === undefined) {
      scheduler("endTask", scope, thrown);
      return await execute(step);
    }
    if (step.isUndo && isCalledBug(error)) suspendTurn(error);
    if (!unfinished && !step.caller.step && !step.isUndo && !isCancellation(error)) runtime.runIn(undefined as never, () => watchFailure(step, error)).catch(dismiss);
    noteFailedStep(step, journal.requests);
    // The function around it now reacts to this error, and decides as code outside steps does.
    if (step.caller.step?.journal) step.caller.step.journal.innerAnswer = undefined;
    if (kindOf(error, step.caller.frame) === "refusal") refuse(step, journal, error);
    else interrupt(step, error);
    scheduler("endTask", scope, error);
    throw error;
  } finally {
    noteEnd(step, journal);
    unfinished?.delete(step);
    if (step.hasBackedOff) scheduler("endRetries");
    if (step.options.key !== undefined || step.caller.frame.progress) save(step);
    step.hasLongLog &&= false;
    const state = step.state as Step["state"];
    if (state === "completed") step.journal = undefined;
    if (state !== "interrupted") step.scope = step.shield = step.promise = step.doubtSince = undefined;
  }
}

available.retries = { execute };
