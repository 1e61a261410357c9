// Resends a request, with the same bytes and the same key, while the script keeps waiting for its answer.

import { locate, restoreClass } from "../errors.ts";
import { commitDecision, requireDecision, resumes, suspend, takeRevival } from "../operator.ts";
import type { Decision } from "../operator.ts";
import { KEY_LIFETIME, option } from "../options.ts";
import type { Message } from "../records.ts";
import { DECLINED } from "../statuses.ts";
import { scheduler, sleepUntil } from "../tasks.ts";
import { sendAttempt } from "./attempts.ts";
import { attemptsOf, backOff, delayOf } from "./backoff.ts";
import { hold, release } from "./clock.ts";
import { isRejected, mayHaveExpired, noteRejection, renewCredentials } from "./credentials.ts";
import { describeFailure, describeRequest, quote } from "./identity.ts";
import { cutOff, deliver, endTry, tryOf } from "./listeners.ts";
import { replayParts } from "./parts.ts";
import type { Listener, Request, Try } from "./records.ts";
import { ORPHAN_RISK, QUEUE_ADVICE, mayBeOrphaned } from "./sharing.ts";
import { applyDecision, hasSucceeded, outcomeOf, recall, reopen } from "./states.ts";
import type { Open } from "./states.ts";

/** What follows a failed attempt. */
type Reaction = "deliver" | "resend" | "back off" | "suspend" | "rerun";

function expiryOf(request: Request, since: number): number {
  return since + (option(request.step, "keyLifetime") ?? KEY_LIFETIME);
}

/** Returns why a write that may have taken effect cannot simply be sent again. */
function obstacleTo(request: Request): string | undefined {
  const { state, step } = request;
  if (state.is !== "unknown") return undefined;
  if (request.type === "worker") return "a call to a worker is never sent twice";
  if (option(step, "idempotent") === false) return "the step has `idempotent: false`";
  if (step.options.rerun || request.isForToken) return undefined;
  // New credentials may get a definite answer.
  if (state.obstacle && !request.isRenewed) return state.obstacle;
  return Date.now() >= expiryOf(request, state.since) ? "its idempotency key may have expired" : undefined;
}

/** Returns whether the node has declined a request for a reason that an operator can remove. */
export function isDeclined(request: Request): boolean {
  const outcome = outcomeOf(request);
  return outcome?.failure === "bug" && DECLINED.test(String((outcome.value as Message | undefined)?.code));
}

export function countText(attempts: number): string {
  return attempts === 1 ? "once" : `${attempts} times`;
}

function reactionTo(listener: Listener, request: Request, attempt: Open, isResumed: boolean): Reaction {
  const current = tryOf(listener);
  const { state, step } = request;
  const { failure, status } = outcomeOf(request)!;
  if (current && isRejected(request)) noteRejection(current.journal, request);
  // A client may renew its token after 401 or 403, but would take 400 for a refusal.
  if (current && mayHaveExpired(current, request)) return status === 400 ? "rerun" : "deliver";
  if (failure === "refusal") return "deliver";
  if (failure === "bug") {
    // The operator may have corrected a secret or a setting.
    if (!current && isResumed) return "resend";
    return state.is === "unknown" || (!current && isDeclined(request)) ? "suspend" : "deliver";
  }
  if (current) current.journal.isRenewed &&= isRejected(request);
  if (attempt.isRecalled) return "resend";
  // The script has read a part of this response, and two responses cannot be joined.
  if (attempt.parts || (current && step.options.rerun)) return "deliver";
  if (state.is === "unknown" && state.obstacle && obstacleTo(request)) return "resend";
  request.failures++;
  // Nothing may wait for a read that has outlived its step, such as the loser of `Promise.any`.
  const mayFail = current || (request.isRead && listener.current);
  if (request.failures + (current?.journal.failures ?? 0) >= attemptsOf(step)) return mayFail ? "deliver" : "suspend";
  // Nothing is gained by waiting before an operator is asked.
  return obstacleTo(request) ? "resend" : "back off";
}

async function awaitDecision(listener: Listener, request: Request, decided: Promise<Decision | undefined>, since: number): Promise<void> {
  const decision = await decided;
  hold(listener, since, Date.now());
  request.failures = 0;
  if (decision) applyDecision(request, decision);
  if (decision && decision.action !== "resend") await commitDecision();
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

/** Handles the end of an attempt. Returns a promise if the next one must wait. */
function afterAttempt(listener: Listener, request: Request, attempt: Open, isResumed: boolean): Promise<void> | void {
  const outcome = outcomeOf(request);
  const isRevived = takeRevival();
  const { current } = listener;
  if (current?.replay && !attempt.isRecalled) current.replay.hasNewAnswer = true;
  if (current && request.sends > 1) noteProgress(current, request, attempt);
  // The listener has got none of the parts of a recalled attempt.
  if (!outcome?.failure) return outcome && !attempt.isRecalled ? deliver(listener, request) : undefined;
  request.isRenewed &&= false;
  if (isRevived && outcome.failure === "refusal") return revive(listener, request);
  switch (reactionTo(listener, request, attempt, isResumed)) {
    case "deliver":
      locate(outcome.value);
      restoreClass(outcome.value);
      return deliver(listener, request);
    case "back off":
      return awaitBackoff(listener, request, attempt.startedAt);
    case "suspend": {
      const problem = `has failed ${countText(Math.max(request.failures, 1))}: ${describeFailure(request)}`;
      return awaitDecision(listener, request, suspend(request.step, "E0361", problem), attempt.startedAt);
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
      const obstacle = obstacleTo(request);
      if (obstacle) {
        const problem = `may or may not have performed ${describeRequest(request)}, and ${obstacle}`;
        await awaitDecision(listener, request, requireDecision(request.step, "E0362", problem), Date.now());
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
