// Makes the requests of a step. A repeated one gets its recorded answer, or is resent with its first key.

import { canRecall } from "troupe:retries";
import { onAbort } from "../aborts.ts";
import { copyOf, quoteRequest, textOf } from "../contents.ts";
import { isCancellation, mark } from "../errors.ts";
import { requireDecision, takeRevival } from "../operator.ts";
import type { Decision } from "../operator.ts";
import { KEY_LIFETIME, inherited, option } from "../options.ts";
import type { Message, Outgoing, Step } from "../records.ts";
import { saveWrite } from "../results.ts";
import { isKeySpent } from "../statuses.ts";
import { scheduler, scopeOfWrites } from "../tasks.ts";
import { addRequest, expectedWrites, isUnsettled, limitReads, reportGuess, retriedByPackage, takeEarlier } from "./log.ts";
import { describeRequest, record, recordDecision } from "./outcomes.ts";
import type { Listener, Log, Request } from "./records.ts";

/** The most that is stored of a streamed response. A retry sends the request of a longer one again, with its key. */
const PARTS_BYTES_MAX = 1 << 20;
const TOKEN_LENGTH_MIN = 8;
const ONE_ATTEMPT = { attempts: 1 };

/** Returns the message of an HTTP request: the first one's URL, body and key if it is resent, and the new headers. */
function httpMessage(step: Step, request: Request, message: Message): Message {
  const first = (request.doubtSince === undefined ? undefined : request.first) as Message | undefined;
  const { keyHeader, libraryKey } = request;
  if (!first && keyHeader === undefined) return message;
  const headers = { ...(message.headers as Message) };
  if (first) {
    for (const name of ["content-type", keyHeader]) {
      const value = name && (first.headers as Message | undefined)?.[name];
      if (name && value === undefined) delete headers[name];
      else if (name) headers[name] = value;
    }
    return { ...message, url: first.url, body: first.body, base64: first.base64, headers };
  }
  const generation = inherited(step, it => it.generation || undefined);
  // Unlike a package's random key, the one that the node adds is the same after a restore.
  if (libraryKey !== undefined && keyHeader!.toLowerCase() === "idempotency-key") delete headers[keyHeader!];
  else if (libraryKey === undefined && generation) headers[keyHeader!] = `${headers[keyHeader!]}-r${generation}`;
  return { ...message, headers };
}

function messageFor(step: Step, request: Request, { message }: Outgoing): unknown {
  if (request.type === "worker") return message;
  if (request.type === "http") {
    const credential = ((message as Message).headers as Message | undefined)?.authorization;
    const token = typeof credential === "string" ? credential.slice(credential.indexOf(" ") + 1) : "";
    request.token = token.length >= TOKEN_LENGTH_MIN ? token : undefined;
    const sent = httpMessage(step, request, message as Message);
    if (!request.isRead) request.first = typeof sent.body === "object" ? copyOf(sent) : sent;
    return sent;
  }
  if (request.doubtSince !== undefined && request.first !== undefined) return JSON.parse(request.first as string);
  request.first = textOf(message);
  return message;
}

function receivePart(request: Request, part: unknown): void {
  if (request.type === "http") {
    const parts = (request.parts ??= { all: [], bytes: 0 });
    for (const chunk of (part as { chunks?: unknown[] }).chunks ?? []) {
      parts.bytes += typeof chunk === "string" ? chunk.length : ((chunk as { base64?: string }).base64?.length ?? 0);
    }
    if (parts.bytes > PARTS_BYTES_MAX) parts.all = undefined;
    parts.all?.push(part);
  }
  request.listener?.progress?.(part);
}

function link(call: Promise<unknown>, listener: Listener): void {
  runtime.linkCall(call, listener.promise);
  if (listener.alias) runtime.linkCall(call, listener.alias);
}

function send(step: Step, request: Request, outgoing: Outgoing, listener: Listener): void {
  const { timeout, priority } = outgoing.options;
  const isResent = request.doubtSince !== undefined;
  const options: Message = { key: request.key, step: step.name || undefined, isUndo: inherited(step, it => it.isUndo), timeout };
  if (request.type !== "worker") {
    request.isSentOnce = !request.isRead && option(step, "idempotent") === false;
    Object.assign(options, { isResent, priority, once: request.isSentOnce, sends: request.sends });
    request.sends = (request.sends ?? 0) + 1;
    // The step retries, so the shard must not.
    if (request.type === "service") options.retry = ONE_ATTEMPT;
    if (listener.progress) options.progress = (part: unknown): void => receivePart(request, part);
  }
  const message = messageFor(step, request, outgoing);
  const call = request.isRead ? outgoing.send(message, options) : runtime.runIn(scopeOfWrites(step), () => outgoing.send(message, options));
  request.state = "open";
  request.doubtSince ??= Date.now();
  request.parts = request.outcome = undefined;
  request.call = call;
  request.listener = listener;
  step.caller.frame.hasRequests = true;
  if (canRecall && request.type === "http" && !request.isRead && !isResent) {
    onAbort(listener.alias ?? listener.promise, reason => (request.call === call ? recall(step, request, reason) : runtime.abortCall(request.call!, reason)));
  }
  if (!request.isRead && !isResent) saveWrite(step);
  link(call, listener);
  call.then(
    value => request.call === call && receive(step, request, [value, false, isResent]),
    error => request.call === call && receive(step, request, [error, true, isResent]),
  );
}

/** Aborts the first attempt of a write. It is in doubt until the node reports that it was never sent. */
function recall(step: Step, request: Request, reason: unknown): void {
  const { call, sends } = request;
  const noteReceipt = (receipt: unknown): void => {
    request.receipt = undefined;
    if ((receipt as Message | null)?.sent !== false || request.sends !== sends || request.state !== "unknown") return;
    request.state = "unsent";
    request.doubtSince = undefined;
    settle(request);
  };
  scheduler("recall", call!);
  request.receipt = call!.then(noteReceipt, noteReceipt);
  receive(step, request, [reason, true, false]);
}

function receive(step: Step, request: Request, [value, isThrown, isResent]: [unknown, boolean, boolean]): void {
  const { listener } = request;
  request.call = request.listener = undefined;
  if (isThrown && isCancellation(value) && (value as Message).value === undefined && request.type === "worker") {
    request.state = "unknown";
    return listener?.reject(value);
  }
  const { failure } = record(request, value, isThrown, isResent);
  if (takeRevival() && failure === "refusal") request.isRevived = true;
  if (isThrown && failure) mark(value, failure, step.caller.frame);
  if (request.state === "answered") settle(request);
  if (request.isRead && step.log) limitReads(step.log, request);
  if (listener) deliver(step, request, listener);
}

/**
 * Makes the step try again, with a key for which the receiver has stored no refusal. Call it once the try has ended: a library that got this
 * error would retry by itself, with the contents that the old code gave it.
 */
export function withdrawRefusal(request: Request): Error {
  settle(request);
  request.isRevived = false;
  const error = Object.assign(new Error("the request is repeated after a resume"), { passing: true });
  request.key += "\0";
  request.state = "unsent";
  request.outcome = { value: mark(error, "transient"), isThrown: true, failure: "transient" };
  return error;
}

export function settle(request: Request): void {
  request.first = undefined;
  if (request.isReported) scheduler("resolveReport", request.key);
  request.isReported &&= false;
}

function deliver({ log }: Step, request: Request, listener: Listener): void {
  const { value, isThrown } = request.outcome!;
  if (log && request.usedIn === log.tries) {
    log.last = request;
    if (isUnsettled(request) && !log.unsettled?.includes(request)) log.unsettled = [...(log.unsettled ?? []).filter(isUnsettled), request];
  }
  // The script may change its copy, and a retry must see what the receiver has said.
  if (isThrown) listener.reject(value);
  else listener.resolve(request.type === "http" && typeof (value as Message | null)?.body !== "object" ? value : copyOf(value));
}

/** Returns why a write that may have taken effect cannot simply be sent again. */
function obstacleTo(step: Step, request: Request): string | undefined {
  if (request.isRead || request.doubtSince === undefined) return undefined;
  if (request.obstacle) return request.obstacle;
  if (request.type === "worker") return "a call to a worker is never sent twice";
  if (option(step, "idempotent") === false) return "the step has `idempotent: false`";
  const isExpired = Date.now() - request.doubtSince >= (option(step, "keyLifetime") ?? KEY_LIFETIME);
  return isExpired ? "its idempotency key may have expired" : undefined;
}

export function applyDecision(request: Request, decision: Decision, message: unknown): void {
  request.differsFrom = undefined;
  if (request.call) {
    // A worker will reply to the call that it has.
    if (request.type === "worker" && decision.action === "resend") return;
    runtime.abortCall(request.call, new Error("an operator has decided about the request"));
    request.call = request.listener = undefined;
  }
  if (decision.action === "resend") {
    // The operator has established that it had no effect.
    if (!decision.keepKey && isKeySpent(request.outcome)) {
      settle(request);
      request.key += "\0";
    }
    request.state = "unsent";
    request.isReleased = request.doubtSince !== undefined;
    request.doubtSince = request.obstacle = undefined;
  } else {
    recordDecision(request, decision, message);
    settle(request);
  }
}

async function askOperator(step: Step, request: Request, outgoing: Outgoing, listener: Listener, [code, problem]: string[]): Promise<void> {
  applyDecision(request, await requireDecision(step, code, problem), outgoing.message);
  proceed(step, request, outgoing, listener);
}

async function proceedAfterReceipt(step: Step, request: Request, outgoing: Outgoing, listener: Listener): Promise<void> {
  await request.receipt;
  proceed(step, request, outgoing, listener);
}

/** Takes a new or repeated request one stage further. */
function proceed(step: Step, request: Request, outgoing: Outgoing, listener: Listener): void {
  if (request.state === "open" || (request.state === "answered" && (!request.parts || request.parts.all))) {
    request.listener = listener;
    if (request.call) link(request.call, listener);
    // `fetch` expects the parts after this call has returned.
    const parts = [...(request.parts?.all ?? [])];
    return void Promise.resolve().then(() => {
      parts.forEach(part => listener.progress?.(part));
      if (request.state === "answered" && request.listener === listener) deliver(step, request, listener);
    });
  }
  if (request.state === "answered") request.doubtSince = step.log?.startedAt;
  const obstacle = obstacleTo(step, request);
  if (obstacle === undefined && !request.differsFrom) return send(step, request, outgoing, listener);
  if (request.receipt) return void proceedAfterReceipt(step, request, outgoing, listener).catch(listener.reject);
  const problem = request.differsFrom
    ? ["E0364", `is about to send ${quoteRequest(request)}, which may repeat the ${describeRequest(request.differsFrom)} of an earlier try`]
    : ["E0362", `may or may not have performed ${describeRequest(request)}, and ${obstacle}`];
  askOperator(step, request, outgoing, listener, problem).catch(listener.reject);
}

function addNew(step: Step, log: Log, outgoing: Outgoing): Request {
  const request = addRequest(log, outgoing);
  const doubtSince = request.isRead ? undefined : inherited(step, it => it.doubtSince);
  if (doubtSince !== undefined) Object.assign(request, { doubtSince, obstacle: "an earlier execution or its undo was stopped midway" });
  return request;
}

/** Handles a write that equals none of those which the try was expected to repeat. */
async function diverge(step: Step, log: Log, outgoing: Outgoing, listener: Listener): Promise<void> {
  // Concurrent code gets its recorded answers in another order, and may yet repeat them.
  await runtime.api.until(() => true);
  const isInEffect = (other: Request): boolean => other.state !== "unsent" && other.outcome?.failure !== "refusal";
  const differsFrom = expectedWrites(log, outgoing.kind).find(isInEffect);
  proceed(step, Object.assign(addNew(step, log, outgoing), { differsFrom }), outgoing, listener);
}

/** Returns the promise of the answer. `alias` is another promise that should stand for the call. */
export function request(step: Step, outgoing: Outgoing, alias?: Promise<unknown>): Promise<unknown> {
  const log = step.log!;
  const listener: Listener = Promise.withResolvers();
  listener.progress = outgoing.options.progress;
  listener.alias = alias;
  const matched = takeEarlier(log, outgoing);
  const retried = matched ? undefined : retriedByPackage(log, outgoing);
  retried?.listener?.resolve(listener.promise);
  const earlier = matched ?? retried;
  if (!earlier && !outgoing.isRead && log.earlier && expectedWrites(log, outgoing.kind).length > 0) {
    diverge(step, log, outgoing, listener).catch(listener.reject);
  } else {
    if (earlier && !earlier.isRead) reportGuess(step, earlier, outgoing);
    // A package retries with the key that it has generated in this try.
    if (earlier?.libraryKey) earlier.libraryKey = outgoing.libraryKey ?? earlier.libraryKey;
    proceed(step, earlier ?? addNew(step, log, outgoing), outgoing, listener);
  }
  return listener.promise;
}
