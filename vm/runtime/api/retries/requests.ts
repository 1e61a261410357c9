// Takes each request of the script, and sends it, joins it to an equal one, or asks an operator about it.

import { answered } from "../answers.ts";
import { copyOf, digestOf, isForToken, quoteRequest, withText } from "../contents.ts";
import { cancellation } from "../errors.ts";
import { labelOf } from "../operator.ts";
import { NO_OPTIONS } from "../options.ts";
import type { Message, Outgoing, Step, Task } from "../records.ts";
import { nextRequestId, quiescence, scheduler } from "../tasks.ts";
import { timeOut } from "./attempts.ts";
import { isRejected, mayHaveExpired } from "./credentials.ts";
import { hasForeignNonce, noteUniqueValues, replan, takeDraws } from "./draws.ts";
import { isRepeatable, needsConsent } from "./hosts.ts";
import { describeFailure, describeRequest, identify, identityOf } from "./identity.ts";
import { addRequest, newRequest, remove } from "./journal.ts";
import { attach, cutOff, endTry, hasLostRace, newListener } from "./listeners.ts";
import { CHANGED_ADVICE, QUEUE_ADVICE, match } from "./matching.ts";
import type { Facts, Predecessor } from "./matching.ts";
import { completedBeforeFailure, continueOwnRetry, dependsOnRaces, isEqual, mayHavePredecessors, mustStayCancelled, predecessorsOf, withoutNew } from "./own-retries.ts";
import type { Draws, Listener, Request, Try } from "./records.ts";
import { continueDoubt, followsFailure, lateWrite, noteNewWrite, repetitionRisk } from "./repeats.ts";
import { awaitPosition, conflictOf, substituteOf, takeEqual } from "./replay.ts";
import { askBeforeSending, pursue } from "./resends.ts";
import { needsCheck, riskOf, watchWrite } from "./sharing.ts";
import { hasSucceeded, isInDoubt, keepFailure, reportDoubt, resolveReport } from "./states.ts";
import { isCutOff, isMissed, missedIn, waitOf } from "./waits.ts";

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
  if (type === "service" && outgoing.message === message && Object(message) === message) outgoing.message = scheduler("copyAsJson", message);
}

function addAlone(caller: Task, listener: Listener): Request {
  const { outgoing, promise } = listener;
  const id = nextRequestId(caller.names, `${outgoing.kind}\0${digestOf(withText(outgoing).text)}`);
  const step = { name: "", id, generation: 0, options: NO_OPTIONS, caller, state: "running", promise } as Step;
  // The key is that of the first request of a step.
  const slot = outgoing.isRead ? 0 : `${outgoing.kind}\0${0}`;
  const request = newRequest(step, `${id}\0${0}\0${slot}`, outgoing);
  if (outgoing.isRead) return request;
  (caller.frame.unanswered ??= []).push(request);
  noteNewWrite(request, outgoing);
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

function describePredecessor(listener: Listener, request: Request): Predecessor<Request> {
  const { current } = listener;
  const mayHaveActed = request.isRead ? request.state.is !== "unsent" : isInDoubt(request) || hasSucceeded(request);
  const wait = isCutOff(request) ? (waitOf(request).is as "cancelled" | "withdrawn") : isMissed(request, "aborted") ? "aborted" : "missed";
  const effect = mayHaveActed ? "possible" : current && mayHaveExpired(current, request) ? "rejected" : "none";
  return { request, wait, effect, isEqual: isEqual(listener, request), isOfSameStep: request.step === current?.step };
}

function factsOf(listener: Listener, predecessors: Request[]): Facts<Request> {
  const { current, outgoing } = listener;
  const isHarmless = outgoing.isRead || current?.step.options.rerun === true || isForToken(outgoing);
  return { isInStep: current !== undefined, isHarmless, predecessors: predecessors.map(it => describePredecessor(listener, it)) };
}

/** Checks a write that equals no earlier one, once all other code waits. It may end the try instead of returning a conflict. */
function checkNewWrite(listener: Listener, predecessors: Request[]): Conflict | undefined {
  const { current, outgoing } = listener;
  const facts = factsOf(listener, predecessors);
  if (facts.isHarmless) return undefined;
  const matched = match({ ...facts, completed: completedBeforeFailure(listener) });
  if (matched.action === "ask") return matched;
  if (matched.action === "settle") {
    timeOut(matched.earlier);
    endTry(current!, "failure", describeFailure(matched.earlier));
    return undefined;
  }
  for (const failed of missedIn(current)) failed.isPassedOver = true;
  if (current?.replay) {
    const earlier = conflictOf(current, current.replay, outgoing);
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

/** Another write, such as one to a second provider, would assume that a write in doubt has not happened. */
function doubtBefore(current: Try | undefined): string | undefined {
  if (!current || current.step.options.otherwise) return undefined;
  const isLate = (it: Request): boolean => isInDoubt(it) && !isRepeatable(it) && hasLostRace(it.listener!);
  const doubts = [...missedIn(current).filter(it => needsConsent(it) && !isMissed(it, "aborted")), ...(current.timerFiredAt === undefined ? [] : withoutNew(current.waiting).filter(isLate))];
  const doubt = doubts.find(it => !it.isReported);
  if (!doubt) return undefined;
  reportDoubt(doubt);
  return `although it may have performed ${describeRequest(doubt)}`;
}

/** Does the same in the turn of that write's failure, where the run can still stop at the write in doubt. */
function stayAtDoubt({ last, step }: Try, outgoing: Outgoing): void {
  if (!last || !needsConsent(last) || step.options.otherwise || answered() !== last || isForToken(outgoing)) return;
  if (identify(outgoing).contents !== identityOf(last).contents) scheduler("withdrawReply", describeFailure(last));
}

/** Sends a request that equals no earlier one. If it may repeat one nevertheless, an operator decides first. */
async function sendNew(caller: Task, listener: Listener, predecessors: Request[], draws: Draws | undefined): Promise<void> {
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
  const isChecked = canWait && !current?.step.options.rerun && !isForToken(outgoing);
  const queueRisk = isChecked && riskOf(listener);
  const late = isChecked ? lateWrite(caller.frame, current?.step, outgoing) : undefined;
  const request = current ? addRequest(current, outgoing, draws) : addAlone(caller, listener);
  const risk = queueRisk ? `${queueRisk} (${QUEUE_ADVICE})` : isChecked && !continueDoubt(request) && (doubtBefore(current) ?? repetitionRisk(request, late));
  attach(listener, request);
  if (conflict || risk) {
    // A cancellation must not let a later try send it without a decision.
    remove(current?.journal.requests, request);
    if (conflict) reportDoubt(conflict.earlier);
    await (conflict ? askAboutConflict(listener, request, conflict) : askBeforeSending(listener, request, risk as string));
    current?.journal.requests.push(request);
  }
  if (canWait) watchWrite(listener);
  await pursue(listener, request);
}

/** Handles a request that follows a failure, a timeout or an earlier try. */
async function compare(caller: Task, listener: Listener, draws: Draws | undefined): Promise<void> {
  const { current, outgoing } = listener;
  if (current?.journal.withheld?.kind === outgoing.kind) current.journal.withheld = undefined;
  if (mustStayCancelled(caller.frame, listener)) throw cancellation("the request was cancelled");
  if (dependsOnRaces(caller.frame, listener)) await quiescence();
  if (listener.isDetached) return;
  const predecessors = predecessorsOf(caller.frame, listener);
  const facts = factsOf(listener, predecessors);
  // A recorded request can be taken only once, so a retry of the script must not use one up.
  if (current?.replay && !facts.predecessors.some(it => it.isEqual)) facts.recorded = takeEqual(current, current.replay, outgoing);
  const matched = match(facts);
  if (matched.action === "continue") await continueOwnRetry(listener, matched.earlier);
  else if (matched.action === "repeat") await repeatRecorded(listener, matched.earlier, draws);
  else await sendNew(caller, listener, predecessors, draws);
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
  const isUntroubled = current?.givenUp === null && current.timerFiredAt === undefined && !caller.frame.cancelledKeys;
  if (!isUntroubled && current && !outgoing.isRead) stayAtDoubt(current, outgoing);
  const listener = newListener(current, outgoing);
  const draws = current?.drawn && takeDraws(current);
  if (draws) noteUniqueValues(current!, outgoing, draws);
  const mayRetry = (!isUntroubled || listener.outlived) && mayHavePredecessors(caller.frame, listener);
  if (current?.replay || mayRetry || (!outgoing.isRead && followsFailure(caller.frame)) || needsCheck(listener)) {
    if (current) current.unhandled = undefined;
    listener.isFromOwnCode = scheduler("isInOwnCode");
    compare(caller, listener, draws).catch(error => cutOff(listener, error));
  } else {
    const added = current ? addRequest(current, outgoing, draws) : addAlone(caller, listener);
    attach(listener, added);
    if (!outgoing.isRead) watchWrite(listener);
    void pursue(listener, added);
  }
  return listener.promise;
}
