// Decides whether a request of the script is new, repeats an equal one, or must not be sent.

import { copyOf, digestOf, isForToken, quoteRequest, textOf, withText } from "../contents.ts";
import { cancellation } from "../errors.ts";
import { labelOf } from "../operator.ts";
import { NO_OPTIONS } from "../options.ts";
import type { Message, Outgoing, Step, Task } from "../records.ts";
import { nextRequestId, quiescence, scheduler } from "../tasks.ts";
import { timeOut } from "./attempts.ts";
import { isRejected, mayHaveExpired } from "./credentials.ts";
import { forgetPooled, hasForeignNonce, replan, takeDraws } from "./draws.ts";
import { describeFailure, describeRequest, identityOf } from "./identity.ts";
import { addRequest, newRequest, remove } from "./journal.ts";
import { attach, cutOff, endTry, newListener } from "./listeners.ts";
import { completedBeforeFailure, continueOwnRetry, dependsOnRaces, mayHavePredecessors, mustStayCancelled, predecessorsOf } from "./own-retries.ts";
import type { Predecessors } from "./own-retries.ts";
import type { Draws, Listener, Request, Try } from "./records.ts";
import { awaitPosition, conflictOf, substituteOf, takeEqual } from "./replay.ts";
import { askBeforeSending, pursue } from "./resends.ts";
import { QUEUE_ADVICE, needsCheck, riskOf, watchWrite } from "./sharing.ts";
import { hasSucceeded, isInDoubt, keepFailure, reportDoubt, resolveReport } from "./states.ts";

export const CHANGED_ADVICE = "compute changing values before the step, or give each write a step of its own";
const OTHER_VALUES = "the function runs again with other times and random values";

/** A write that a new one may repeat although it differs. */
interface Conflict {
  earlier: Request;
  advice: string;
}

/** The script may change its objects before a resend. */
function freezeMessage(outgoing: Outgoing): void {
  const { type, message } = outgoing;
  if (type === "http" && (message as Message).standard) return;
  outgoing.message = copyOf(message);
  // A service gets the JSON of what cannot be copied.
  if (type === "service" && outgoing.message === message && textOf(message)) outgoing.message = JSON.parse(textOf(message));
}

function addAlone(caller: Task, listener: Listener): Request {
  const { outgoing, promise } = listener;
  const id = nextRequestId(caller.names, `${outgoing.kind}\0${digestOf(withText(outgoing).text)}`);
  const step = { name: "", id, generation: 0, options: NO_OPTIONS, caller, state: "running", promise } as Step;
  // The key is that of the first request of a step.
  const slot = outgoing.isRead ? 0 : `${outgoing.kind}\0${0}`;
  const request = newRequest(step, `${id}\0${0}\0${slot}`, outgoing);
  if (!outgoing.isRead) (caller.frame.unanswered ??= []).push(request);
  return request;
}

/** The decision is about the new write, which replaces the earlier one. */
async function askAboutConflict(listener: Listener, request: Request, { earlier, advice }: Conflict): Promise<void> {
  await askBeforeSending(listener, request, `which may repeat the earlier ${describeRequest(earlier)} (${advice})`);
  if (earlier.state.is === "unsent") scheduler("report", "ambiguous", labelOf(earlier.step), `${earlier.kind} was replaced before it was performed`);
  resolveReport(earlier);
  earlier.isOptional = earlier.isReported = true;
  remove(earlier.step.caller.frame.unanswered, earlier);
  listener.current?.replay?.expected.delete(earlier);
}

/** Checks a write that equals no earlier one. It may end the try instead of returning a conflict. */
function checkNewWrite(listener: Listener, { givenUp, cancelled }: Predecessors): Conflict | undefined {
  const { current, outgoing } = listener;
  if (current?.step.options.rerun || isForToken(outgoing)) return undefined;
  const unsettled = givenUp.find(it => isInDoubt(it) || hasSucceeded(it) || (current && mayHaveExpired(current, it)));
  if (unsettled && !current) return { earlier: unsettled, advice: "put the request and its retries into a step" };
  if (unsettled && unsettled.step !== current!.step) return { earlier: unsettled, advice: QUEUE_ADVICE };
  const aborted = unsettled?.isAborted ? unsettled : cancelled.find(it => !it.listener && !it.isWithdrawn && (isInDoubt(it) || hasSucceeded(it)));
  if (aborted) return { earlier: aborted, advice: "give each write a step of its own" };
  if (unsettled) {
    // It may be the script's own retry. Once the first write has an answer, the function will show whether it wants both.
    timeOut(unsettled);
    endTry(current!, "failure", describeFailure(unsettled));
    return undefined;
  }
  const completed = completedBeforeFailure(listener);
  if (completed) return { earlier: completed, advice: "remove the retry loop, because the step resends its requests, or give each write a step of its own" };
  for (const failed of current?.missed ?? []) failed.isPassedOver = true;
  if (current?.replay) {
    const earlier = conflictOf(current, current.replay, outgoing);
    if (earlier) forgetPooled(current, current.replay, earlier);
    if (replan(current, current.replay, earlier !== undefined)) endTry(current, "restart", OTHER_VALUES);
    if (earlier) return { earlier, advice: CHANGED_ADVICE };
  }
  return undefined;
}

async function repeatRecorded(listener: Listener, request: Request, draws: Draws | undefined): Promise<void> {
  const current = listener.current!;
  const replay = current.replay!;
  if (hasForeignNonce(current, replay, request) && replan(current, replay, false)) endTry(current, "restart", OTHER_VALUES);
  if (!request.isRead && !request.isIssuer) replay.lenders.clear();
  replay.redrawn.set(request, draws);
  request.libraryKey = listener.outgoing.libraryKey;
  attach(listener, request);
  const substitute = request.isRead ? undefined : substituteOf(current, request);
  // The script has sent the same write with other credentials, and will do so again.
  if (substitute && isRejected(request) && identityOf(substitute).contents === identityOf(request).contents) keepFailure(request);
  if (request.state.is === "answered") await awaitPosition(current, request.answeredAt ?? request.position);
  if (substitute && request.state.is !== "answered" && !current.isAbandoned) {
    await awaitPosition(current, Infinity);
    // Concurrent code has repeated it by now.
    if (replay.expected.has(substitute)) await askAboutConflict(listener, request, { earlier: substitute, advice: CHANGED_ADVICE });
  }
  await pursue(listener, request);
}

/** Sends a request that equals no earlier one. If it may repeat one nevertheless, an operator decides first. */
async function sendNew(caller: Task, listener: Listener, predecessors: Predecessors, draws: Draws | undefined): Promise<void> {
  const { current, outgoing } = listener;
  // Concurrent code may yet repeat the expected writes.
  const canWait = !outgoing.isRead && !outgoing.options.isOneWay;
  if (canWait && needsCheck(listener)) await (current?.replay ? awaitPosition(current, Infinity) : quiescence());
  if (listener.isDetached) return;
  const conflict = outgoing.isRead ? undefined : checkNewWrite(listener, predecessors);
  if (current?.isAbandoned) {
    if (!outgoing.isRead && !isForToken(outgoing)) current.journal.withheld = { kind: outgoing.kind, quote: quoteRequest(withText(outgoing)) };
    // The cancellation of the try ends this wait.
    return void (await listener.promise);
  }
  const risk = canWait && !current?.step.options.rerun && !isForToken(outgoing) && riskOf(listener);
  const request = current ? addRequest(current, outgoing, draws) : addAlone(caller, listener);
  attach(listener, request);
  if (conflict || risk) {
    // A cancellation must not let a later try send it without a decision.
    remove(current?.journal.requests, request);
    if (conflict) reportDoubt(conflict.earlier);
    await (conflict ? askAboutConflict(listener, request, conflict) : askBeforeSending(listener, request, `${risk} (${QUEUE_ADVICE})`));
    current?.journal.requests.push(request);
  }
  if (canWait) watchWrite(listener);
  await pursue(listener, request);
}

/** Handles a request that follows a failure, a timeout or an earlier try. */
async function match(caller: Task, listener: Listener, draws: Draws | undefined): Promise<void> {
  const { current, outgoing } = listener;
  if (current?.journal.withheld?.kind === outgoing.kind) current.journal.withheld = undefined;
  if (mustStayCancelled(caller.frame, listener)) throw cancellation("the request was cancelled");
  if (dependsOnRaces(caller.frame, listener)) await quiescence();
  if (listener.isDetached) return;
  const predecessors = predecessorsOf(caller.frame, listener);
  if (predecessors.retried) return await continueOwnRetry(listener, predecessors.retried);
  const recorded = current?.replay && takeEqual(current, current.replay, outgoing);
  await (recorded ? repeatRecorded(listener, recorded, draws) : sendNew(caller, listener, predecessors, draws));
}

/** Returns whether a package has generated this idempotency key for an earlier request. */
export function isLibraryKey({ step, frame }: Task, key: string): boolean {
  const requests = step ? step.journal!.requests : frame.unanswered;
  return frame.cancelledKeys?.has(key) || requests?.findLast(it => it.libraryKey === key) !== undefined;
}

/** Makes a request inside or outside a step, and returns the promise of its answer. */
export function request(caller: Task, outgoing: Outgoing): Promise<unknown> {
  const current = caller.step && (caller.attempt as Try);
  freezeMessage(outgoing);
  const listener = newListener(current, outgoing);
  const draws = current && takeDraws(current);
  if (current?.replay || mayHavePredecessors(caller.frame, listener) || needsCheck(listener)) {
    if (current) current.unhandled = undefined;
    match(caller, listener, draws).catch(error => cutOff(listener, error));
  } else {
    const added = current ? addRequest(current, outgoing, draws) : addAlone(caller, listener);
    attach(listener, added);
    if (!outgoing.isRead) watchWrite(listener);
    void pursue(listener, added);
  }
  return listener.promise;
}
