// Sends one attempt of a request.

import type { Attempt } from "../answers.ts";
import { rememberCalledBug } from "../errors.ts";
import { fullText, headersOf } from "../contents.ts";
import { isRevived, resumes } from "../operator.ts";
import { inherited } from "../options.ts";
import type { Message, Outgoing } from "../records.ts";
import { saveWrite } from "../results.ts";
import { isInThisTurn, scheduler, scopeOfWrites } from "../tasks.ts";
import { deliverReport } from "./chunks.ts";
import { announceHost, isRepeatable } from "./hosts.ts";
import { hasUndos, updateShield } from "./effects.ts";
import { recordPart } from "./parts.ts";
import type { Batch } from "./parts.ts";
import type { Request } from "./records.ts";
import { beginAttempt, endAttempt, recall, reopen } from "./states.ts";

const ONE_ATTEMPT = { attempts: 1 };
const TIMED_OUT = { type: "error", message: "the response has timed out", passing: true };

/** Returns whether a signature or the contents refer to a key, which must then stay as it is. */
function isReferenced(outgoing: Outgoing, keyHeader: string, key: string): boolean {
  const signs = (value: unknown): boolean => String(value).toLowerCase().includes(keyHeader.toLowerCase());
  const headers = headersOf(outgoing)!;
  return Object.values(headers).some(signs) || Object.keys(headers).some(name => /signature/i.test(name)) || fullText(outgoing).includes(key);
}

/** Gives every attempt the same idempotency key, until an undo, a refusal or an operator renews it. */
function withKey(request: Request, keyHeader: string): unknown {
  const { message, libraryKey } = request.outgoing!;
  const headers = { ...headersOf(request.outgoing!) };
  if (libraryKey !== undefined && keyHeader.toLowerCase() === "idempotency-key") {
    // Unlike a package's random key, the one that the node adds is the same after a restore.
    delete headers[keyHeader];
  } else if (libraryKey !== undefined && !isReferenced(request.outgoing!, keyHeader, libraryKey)) {
    headers[keyHeader] = scheduler("keyText", request.key).replace(/(.{8})(.{4}).(.{3}).(.{3})/, "$1-$2-4$3-8$4-");
  } else {
    const generation = libraryKey === undefined && inherited(request.step, it => it.generation || undefined);
    request.firstKey ??= generation ? `${headers[keyHeader]}-r${generation}` : headers[keyHeader];
    let renewals = 0;
    while (request.key.at(-1 - renewals) === "\0") renewals++;
    headers[keyHeader] = renewals > 0 ? `${request.firstKey}-n${renewals}` : request.firstKey;
  }
  return { ...(message as Message), headers };
}

/** The retry of a dead letter sends the last reads of a completed step again, so their answers continue its repetition. */
function continueRepetition({ step }: Request): void {
  if (step.repetition?.resumes === resumes) scheduler("repeatStep", step.repetition.retry);
}

function receivePart(request: Request, part: unknown): void {
  const { state } = request;
  if (state.is !== "open") return;
  continueRepetition(request);
  if (request.type === "http") (state.call as Attempt).request = undefined;
  request.isStreamed = true;
  if (request.type === "http") recordPart((state.parts ??= { all: [], bytes: 0 }), part as Batch);
  const handler = state.isRecalled ? undefined : request.listener?.outgoing.options.progress;
  if (request.type === "service") deliverReport(request, part as Batch, handler);
  else handler?.(part);
}

function receive(request: Request, call: Promise<unknown>, value: unknown, isThrown: boolean): void {
  const { state, step } = request;
  // An operator has decided in the meantime.
  if (state.is !== "open" || state.call !== call) return;
  if (step.repetition) continueRepetition(request);
  // The script has closed the response before its end.
  if (state.parts && value === null) {
    state.parts.all = undefined;
    if (isInThisTurn(request.listener?.current?.timerFiredAt)) value = TIMED_OUT;
  }
  if (isThrown) rememberCalledBug(value);
  endAttempt(request, state, value, isThrown);
  // One resume covers all the replies that the run has held. Nothing may take the bug for a recorded refusal later either.
  if (isThrown && !isRevived && (state.resumes !== resumes || !request.listener) && scheduler("calledBug", value) === "rolled back") reopen(request);
  if (request.state.is === "unsent") updateShield(step, false);
  if (step.journal) request.answeredAt = ++step.journal.events;
}

export function sendAttempt(request: Request): void {
  const { step, type, isRead } = request;
  const outgoing = request.outgoing!;
  const { timeout, priority, progress } = outgoing.options;
  const isResent = request.state.is === "unknown";
  const isUndo = step.caller.step ? inherited(step, it => it.isUndo) : step.isUndo;
  const options: Message = { key: request.key, step: step.name || undefined, isUndo, timeout };
  if (type !== "worker") {
    const once = !isRead && !isRepeatable(request);
    if (once) announceHost(request);
    options.isResent = isResent;
    options.priority = priority;
    options.once = once;
    options.sends = request.sends;
    // The step retries, so the shard must not.
    if (type === "service") options.retry = ONE_ATTEMPT;
    if (progress) options.progress = (part: unknown): void => receivePart(request, part);
  } else if (!outgoing.options.isOneWay && hasUndos(step.caller)) {
    options.hasUndos = true;
  }
  const send = (): Promise<unknown> => outgoing.send(outgoing.keyHeader === undefined ? outgoing.message : withKey(request, outgoing.keyHeader), options);
  const call: Attempt = isRead || !step.scope ? send() : runtime.runIn(scopeOfWrites(step), send);
  const end = call.then(
    value => receive(request, call, value, false),
    error => receive(request, call, error, true),
  );
  call.request = request;
  beginAttempt(request, call, end);
  if (isRead) return;
  if (step.whole ?? step.caller.step) updateShield(step, true);
  if (step.repetition?.isPartial) step.repetition = undefined;
  const { frame } = step.caller;
  frame.hasRequests = true;
  frame.writes = (frame.writes ?? 0) + 1;
  if (!isResent && (step.options.key !== undefined || step.caller.step)) saveWrite(step);
}

/** Counts a timeout. A slow write gets a second one to finish. After that, its connection may be dead, so it is resent. */
export function timeOut(request: Request): void {
  const { state } = request;
  if (state.is !== "open") return;
  state.timeouts = (state.timeouts ?? 0) + 1;
  if (request.isRead || (state.timeouts > 1 && isRepeatable(request))) recall(request);
}
