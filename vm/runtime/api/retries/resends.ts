// Resends a request, with the same bytes and the same key, while the script keeps waiting for its answer.

import type { Attempt } from "../answers.ts";
import { locate, restoreClass } from "../errors.ts";
import { DECISION_ADVICE, commitDecision, requireDecision, resumes, suspend, takeRevival } from "../operator.ts";
import type { Decision, Declaration } from "../operator.ts";
import { option } from "../options.ts";
import type { Message } from "../records.ts";
import { DECLINED, asksForRetry, isDefinite } from "../statuses.ts";
import { scheduler, sleepUntil } from "../tasks.ts";
import { sendAttempt } from "./attempts.ts";
import { attemptsOf, backOff, delayOf } from "./backoff.ts";
import { describeRepetition } from "./changes.ts";
import { hold, release } from "./clock.ts";
import { isRejected, mayHaveExpired, noteRejection, renewCredentials } from "./credentials.ts";
import { mayHaveActed } from "./effects.ts";
import { addDeclarations, declarationOfHost, keyLifetimeOf, needsConsent, undeclaredHostOf } from "./hosts.ts";
import { describeFailure, describeRequest, identityOf, quote } from "./identity.ts";
import { remove } from "./journal.ts";
import { cutOff, deliver, endTry, tryOf } from "./listeners.ts";
import { QUEUE_ADVICE } from "./matching.ts";
import { replayParts } from "./parts.ts";
import type { Listener, Open, Request, Try } from "./records.ts";
import { ORPHAN_RISK, mayBeOrphaned } from "./sharing.ts";
import { applyDecision, hasSucceeded, isLost, outcomeOf, recall, reopen } from "./states.ts";

/** After this many failures, or 15 seconds, status 409 no longer just means that the first attempt is still running. */
const CONFLICTS_MAX = 4;

/** What follows a failed attempt. */
type Reaction = "deliver" | "resend" | "back off" | "suspend" | "rerun";

function expiryOf(request: Request, since: number): number {
  return since + keyLifetimeOf(request);
}

/** Returns why a write that may have taken effect cannot simply be sent again. */
function obstacleTo(request: Request): string | undefined {
  const { state, step } = request;
  if (state.is !== "unknown") return undefined;
  if (request.type === "worker") return "a call to a worker is never sent twice";
  if (option(step, "idempotent") === false) return "the step has `idempotent: false`";
  if (request.isForToken) return undefined;
  const expiry = Date.now() >= expiryOf(request, state.since) ? "its idempotency key may have expired" : undefined;
  if (step.options.rerun) return expiry;
  if (needsConsent(request)) {
    const host = undeclaredHostOf(request);
    if (host === undefined) return "the manifest does not allow a repetition";
    return `${host} may ignore idempotency keys (if a repetition is safe, add \`${declarationOfHost(host, true)}\` to the manifest and deploy)`;
  }
  // New credentials may get a definite answer.
  if (state.obstacle && !request.isRenewed) return state.obstacle;
  return expiry;
}

/** Returns whether the node has declined a request for a reason that an operator can remove. */
export function isDeclined(request: Request): boolean {
  const outcome = outcomeOf(request);
  return outcome?.failure === "bug" && DECLINED.test(String((outcome.value as Message | undefined)?.code));
}

/** Returns whether a resend keeps getting 409, which may prove that the first attempt has succeeded. */
export function isLastingConflict(request: Request): boolean {
  const outcome = outcomeOf(request);
  return request.state.is === "unknown" && outcome?.status === 409 && request.failures > CONFLICTS_MAX && !asksForRetry(outcome.value as Message);
}

export function countText(attempts: number): string {
  return attempts === 1 ? "once" : `${attempts} times`;
}

function reactionTo(listener: Listener, request: Request, attempt: Open, isResumed: boolean): Reaction {
  const current = tryOf(listener);
  const { state, step } = request;
  const { failure, status } = outcomeOf(request)!;
  // The operator may have corrected a secret or a setting.
  if (failure === "bug" && isResumed) return "resend";
  if (current && isRejected(request)) {
    if (current.followsUndo && current.journal.rejected?.has(identityOf(request).credentials)) current.needsLibraryChanges = true;
    noteRejection(current.journal, request);
  }
  // A client may renew its token after 401 or 403, but would take 400 for a refusal.
  if (current && mayHaveExpired(current, request)) return status !== 400 ? "deliver" : current.changedAt ? "suspend" : "rerun";
  if (failure === "refusal") return "deliver";
  if (failure === "bug") return state.is === "unknown" || (!current && isDeclined(request)) ? "suspend" : "deliver";
  if (current) current.journal.isRenewed &&= isRejected(request);
  if (attempt.isRecalled || isLost(outcomeOf(request))) return "resend";
  // The script has read a part of this response, and two responses cannot be joined.
  if (attempt.parts || (current && step.options.rerun)) return "deliver";
  if (state.is === "unknown" && state.obstacle && obstacleTo(request)) return "resend";
  request.failures++;
  // The function sees it only so that its SDK can retry, or so that it can recognise its own write.
  if (current && ((needsConsent(request) && option(step, "idempotent") !== false) || isLastingConflict(request))) return "deliver";
  // Nothing may wait for a read that has outlived its step, such as the loser of `Promise.any`.
  const mayFail = current ? step.options.retry?.isLimited || step.options.otherwise : request.isRead && listener.current;
  if (request.failures + (current?.journal.failures ?? 0) >= attemptsOf(step)) return mayFail ? "deliver" : "suspend";
  // Nothing is gained by waiting before an operator is asked.
  return obstacleTo(request) ? "resend" : "back off";
}

async function awaitDecision(listener: Listener, request: Request, decided: Promise<Decision | Declaration | undefined>, since: number): Promise<void> {
  const decision = await decided;
  hold(listener, since, Date.now());
  request.failures = 0;
  noteDecision(listener, request, decision);
  if (decision?.action === "answer" || decision?.action === "fail") await commitDecision();
}

function noteDecision({ current }: Listener, request: Request, decision: Decision | Declaration | undefined): void {
  if (current) current.journal.failures = 0;
  if (decision?.action === "declare") addDeclarations(decision.hosts);
  else if (decision) applyDecision(request, decision);
}

/** Suspends the run for a failure. `problem` names the function's changes if only it can make new credentials. */
async function askAboutFailure({ current }: Listener, request: Request, problem: string): Promise<Decision | undefined> {
  const decision = await suspend(request.step, "E0361", `has failed ${countText(Math.max(request.failures, 1))}: ${problem}`);
  if (current && decision?.action === "resend" && isRejected(request)) current.changedAt = undefined;
  return decision;
}

/** Describes a rejection after which a function must not simply run again. */
export function describeExpiry(request: Request, changedAt: string): string {
  return `${describeFailure(request)}; a resume sends it again, and \`--resend\` lets the function make new credentials and ${describeRepetition(changedAt)}`;
}

/** Unlike `requireDecision`, this returns after any resume, because a deploy may have removed the obstacle. */
function askAboutDoubt(request: Request, obstacle: string): Promise<Decision | undefined> {
  const problem = `may or may not have performed ${describeRequest(request)}, and ${obstacle}; ${DECISION_ADVICE}`;
  const undeclaredHost = needsConsent(request) ? undeclaredHostOf(request) : undefined;
  return suspend(request.step, "E0362", problem, undeclaredHost === undefined ? undefined : { undeclaredHost });
}

export function askBeforeSending(listener: Listener, request: Request, reason: string): Promise<void> {
  return awaitDecision(listener, request, requireDecision(request.step, "E0364", `is about to send ${quote(request)}, ${reason}`), Date.now());
}

export async function awaitBackoff(listener: Listener, request: Request, since: number): Promise<void> {
  const { current } = listener;
  const delay = delayOf(request.step, request, request.failures + (current?.journal.failures ?? 0));
  const { promise, resolve } = Promise.withResolvers<void>();
  listener.wake = resolve;
  hold(listener, since, Date.now() + delay);
  await backOff(request.step, request, undefined, delay, promise);
  listener.wake = undefined;
  // A pause or an outage of the cluster can prolong a backoff, and an abort or an operator can shorten it.
  hold(listener, since, Date.now());
  release(current);
}

/** Waits for the rest of the backoff after a timeout, unless the attempt has got a response in the meantime. */
async function endPause(listener: Listener, request: Request, attempt: Open): Promise<void> {
  if (!attempt.isRecalled || request.state.is === "answered") listener.wake?.();
  await listener.pause;
}

/** A resend may wait in a queue, and must not leave it after the receiver has forgotten the key. */
async function awaitResend(request: Request, attempt: Open, since: number): Promise<void> {
  const expiry = expiryOf(request, since);
  if (expiry > Date.now()) {
    await Promise.race([attempt.end, sleepUntil(expiry)]);
    if (request.state === attempt && !attempt.parts) recall(request);
  }
  await attempt.end;
}

/** Repeats the request on whose refusal the run had failed. The function runs again, so that deployed code can change the request. */
function revive(listener: Listener, request: Request): void {
  const current = tryOf(listener);
  reopen(request);
  if (request.draws) request.draws.fresh = "all";
  if (current) endTry(current, "restart", "the request is repeated after a resume");
}

/** Gives the listener the recorded answer. If a streamed one was not kept, the request must be sent again. */
function replayAnswer(listener: Listener, request: Request): void {
  const parts = request.state.is === "answered" ? request.state.parts : undefined;
  if (parts && !parts.all) return reopen(request);
  if (parts) replayParts(parts, part => listener.outgoing.options.progress?.(part));
  deliver(listener, request);
}

/** Gives a step its attempts back once a write that had failed has succeeded. */
function noteProgress({ journal }: Try, request: Request, { before }: Open): void {
  if (request.isIssuer || !hasSucceeded(request)) return;
  if (request.isRenewed) journal.isRenewed = false;
  if (!request.isRead && !request.step.options.rerun && before.outcome?.failure) journal.failures = 0;
}

/** Continues a run that had stopped at an answer. The function gets it again only if it is the success of a write. */
function afterResume(listener: Listener, request: Request, attempt: Open, decision: Decision | undefined): Promise<void> | void {
  const current = tryOf(listener);
  const isRefused = outcomeOf(request)!.failure === "refusal";
  if (decision) return awaitDecision(listener, request, Promise.resolve(decision), attempt.startedAt);
  if (!request.isRead && hasSucceeded(request)) return deliver(listener, request);
  hold(listener, attempt.startedAt, Date.now());
  // The deployed code may make another request, and running the function again costs nothing yet.
  if (isRefused && current && !current.changedAt && !mayHaveActed(request.step)) return revive(listener, request);
  request.isResumed = isRefused;
  reopen(request);
}

/** Withholds a failure from the function, which could not handle it in a discarded turn. */
function afterWithdrawal(listener: Listener, request: Request, attempt: Open, problem: string): Promise<void> | void {
  if (problem === "") return awaitBackoff(listener, request, attempt.startedAt);
  // `pursue` requests the operator's decision.
  if (obstacleTo(request)) return undefined;
  return awaitDecision(listener, request, askAboutFailure(listener, request, problem), attempt.startedAt);
}

runtime.replyWithdrawn = function replyWithdrawn({ request }: Attempt, problem: string): void {
  request!.withdrawal = problem;
};

/** Handles the end of an attempt. Returns a promise if the next one must wait. */
function afterAttempt(listener: Listener, request: Request, attempt: Open, isResumed: boolean): Promise<void> | void {
  const outcome = outcomeOf(request);
  const isRevived = takeRevival();
  const { current } = listener;
  if (current?.replay && !attempt.isRecalled) current.replay.hasNewAnswer = true;
  if (current && request.sends > 1) noteProgress(current, request, attempt);
  const { resume, withdrawal } = request;
  if (resume || withdrawal !== undefined) {
    request.resume = request.withdrawal = undefined;
    if (resume && outcome) return afterResume(listener, request, attempt, resume.decision);
  }
  // The listener has got none of the parts of a recalled attempt.
  if (!outcome?.failure) return outcome && !attempt.isRecalled ? deliver(listener, request) : undefined;
  request.isRenewed &&= false;
  // If the same bytes are refused again, the fix may be in the code.
  const isRefusedAgain = request.isResumed && current && !current.changedAt && !isDefinite(outcome.value as Message, request.step);
  request.isResumed &&= false;
  if ((isRevived || isRefusedAgain) && outcome.failure === "refusal") return revive(listener, request);
  switch (reactionTo(listener, request, attempt, isResumed)) {
    case "deliver":
      if (withdrawal !== undefined) return afterWithdrawal(listener, request, attempt, withdrawal);
      locate(outcome.value);
      restoreClass(outcome.value);
      deliver(listener, request);
      // The function may return the result of the first attempt.
      if (isLastingConflict(request)) remove(current?.unhandled, request);
      return;
    case "back off":
      return awaitBackoff(listener, request, attempt.startedAt);
    case "suspend": {
      const problem = current?.changedAt && isRejected(request) ? describeExpiry(request, current.changedAt) : describeFailure(request);
      return awaitDecision(listener, request, askAboutFailure(listener, request, problem), attempt.startedAt);
    }
    case "rerun":
      endTry(current!, "restart", describeFailure(request));
      return renewCredentials(current!.journal, request);
    case "resend":
  }
}

/** Makes attempts until the listener has its answer, or no longer waits. A cancellation of the calling code interrupts it. */
export async function pursue(listener: Listener, request: Request): Promise<void> {
  let hasWaited = false;
  try {
    while (!listener.isDetached && !listener.current?.isAbandoned) {
      if (request.state.is === "answered") {
        replayAnswer(listener, request);
        continue;
      }
      const obstacle = request.state.is === "unknown" ? obstacleTo(request) : undefined;
      if (obstacle) {
        await awaitDecision(listener, request, askAboutDoubt(request, obstacle), Date.now());
        continue;
      }
      if (request.sends > 0 && request.state.is !== "open" && mayBeOrphaned(listener)) {
        listener.earlierOrphanings = undefined;
        await askBeforeSending(listener, request, `${ORPHAN_RISK} (${QUEUE_ADVICE})`);
        continue;
      }
      if (request.state.is !== "open") sendAttempt(request);
      // This listener has missed the start of the response.
      else if (request.state.parts) recall(request);
      const attempt = request.state as Open;
      const resumesBefore = resumes;
      runtime.linkCall(attempt.call, listener.promise);
      await (attempt.before.is === "unknown" ? awaitResend(request, attempt, attempt.before.since) : attempt.end);
      if (listener.pause) await endPause(listener, request, attempt);
      const wait = listener.isDetached ? undefined : afterAttempt(listener, request, attempt, resumesBefore !== resumes);
      if (!wait) continue;
      hasWaited = true;
      await wait;
    }
  } catch (error) {
    cutOff(listener, error);
  } finally {
    if (hasWaited || listener.pause) scheduler("endRetries");
  }
}
