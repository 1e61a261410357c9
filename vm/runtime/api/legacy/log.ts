// The log of a step: finds the request of an earlier try that a new one repeats.

import { digestOf, fullText, headersOf, isShortened, lastingHeaders } from "../contents.ts";
import { labelOf, resumes } from "../operator.ts";
import type { Message, Outgoing, Step } from "../records.ts";
import { rulesOf } from "../rules.ts";
import { countUse, earnTurn, scheduler } from "../tasks.ts";
import { isSame } from "./contents.ts";
import type { Log, Request } from "./records.ts";

/** The most that a step stores of the answers to its reads. A retry sends further ones again. */
const READ_BYTES_MAX = 2 << 20;
const BYTES_PER_READ = 256;
/** The number of recorded writes that are compared with one that equals none. */
const CANDIDATES_MAX = 32;
/** The part of the credentials of AWS that changes at each attempt. */
const SIGNATURE = /Signature=\w+/;

export function isUnsettled({ isRead, state }: Request): boolean {
  return !isRead && (state === "unknown" || state === "unsent");
}

export function hasSucceeded({ isRead, state, outcome }: Request): boolean {
  return !isRead && state === "answered" && !outcome?.failure;
}

export function beginTry(step: Step): Log {
  const log = (step.log ??= { id: `${step.id}\0${step.generation}`, startedAt: Date.now(), tries: 0, resumes, requests: [], kept: 0, cursor: 0, reads: 0, readBytes: 0 });
  if (log.tries++ === 0) return log;
  const isReplayable = (request: Request, at: number): boolean =>
    !request.isRead || (at < log.kept && request.state === "answered" && (!request.parts || request.parts.all !== undefined));
  log.requests = log.requests.filter(isReplayable);
  log.kept = log.requests.length;
  log.earlier = new Map();
  log.readBytes = 0;
  log.requests.forEach((request, position) => {
    request.position = position;
    log.readBytes += request.isRead ? sizeOf(request) : 0;
    const label = request.kind + request.text;
    const equal = log.earlier!.get(label);
    if (equal) equal.push(request);
    else log.earlier!.set(label, [request]);
  });
  log.resumes = resumes;
  log.cursor = 0;
  log.last = log.unsettled = undefined;
  if (log.uuids) log.uuids.count = 0;
  return log;
}

function sizeOf({ outcome, parts, type }: Request): number {
  const { body, base64 } = (outcome?.value ?? {}) as Message;
  const content = type === "http" ? (base64 ?? body) : undefined;
  return BYTES_PER_READ + (parts?.bytes ?? 0) + (typeof content === "string" ? content.length : 0);
}

/** Drops a read that has just been answered if the step has no room for it. */
export function limitReads(log: Log, read: Request): void {
  const size = sizeOf(read);
  if (log.readBytes + size <= READ_BYTES_MAX) log.readBytes += size;
  else discard(log, read);
}

export function discard(log: Log, request: Request): void {
  const at = log.requests.lastIndexOf(request);
  if (at < 0) return;
  log.requests.splice(at, 1);
  if (at < log.kept) log.kept--;
}

export function addRequest(log: Log, outgoing: Outgoing): Request {
  const { type, kind, text, isRead, keyHeader, libraryKey } = outgoing;
  const slot = isRead ? log.reads++ : `${kind}\0${countUse(log, kind)}`;
  const key = `${log.id}\0${slot}`;
  const position = log.requests.length;
  const request: Request = { type, kind, text, isRead, keyHeader, libraryKey, key, position, state: "unsent", firstTry: log.tries, usedIn: log.tries };
  log.requests.push(request);
  if (isRead) return request;
  log.kept = log.requests.length;
  if (type === "http") request.headers = headersOf(outgoing);
  if (isShortened(outgoing)) request.digest = digestOf(fullText(outgoing));
  return request;
}

function differenceOf(request: Request, outgoing: Outgoing): string | undefined {
  if (request.text !== outgoing.text || (request.digest && request.digest !== digestOf(fullText(outgoing)))) return "contents";
  if (!request.headers) return undefined;
  const before = lastingHeaders(request.headers);
  const after = lastingHeaders(headersOf(outgoing));
  if (before.others !== after.others) return "headers";
  return before.credentials.replace(SIGNATURE, "") === after.credentials.replace(SIGNATURE, "") ? undefined : "credentials";
}

/** Reports a write that counts as a repetition of one that it does not equal. */
export function reportGuess(step: Step, request: Request, outgoing: Outgoing): void {
  const difference = !request.isGuessed && differenceOf(request, outgoing);
  if (!difference) return;
  request.isGuessed = true;
  const advice = 'add `"retries": "requests"` to the manifest';
  scheduler("report", "ambiguous", labelOf(step), `${request.kind} was taken to repeat a request with other ${difference}; ${advice}`);
}

/** Returns the writes of earlier tries that this one should still repeat, if it takes the same path. */
export function expectedWrites(log: Log, kind: string): Request[] {
  const expected: Request[] = [];
  for (let at = log.cursor; log.earlier && at < log.requests.length && expected.length < CANDIDATES_MAX; at++) {
    const request = log.requests[at];
    if (request.usedIn < log.tries && request.kind === kind && !request.isRead) expected.push(request);
  }
  return expected;
}

/** Returns the earlier request that a new one repeats, and marks it as used by this try. */
export function takeEarlier(log: Log, { kind, text, isRead }: Outgoing): Request | undefined {
  const equal = log.earlier?.get(kind + text);
  let found = equal?.find(request => request.usedIn < log.tries);
  if (!found && !isRead && (log.earlier || log.unsettled)) {
    const isRepeated = (request: Request): boolean => request.kind === kind && isSame(request.text, text, log);
    const isSkipped = (request: Request): boolean => request.usedIn < log.tries && request.position < log.cursor && !request.isRead;
    found =
      log.unsettled?.find(request => isUnsettled(request) && isRepeated(request)) ??
      expectedWrites(log, kind).find(isRepeated) ??
      log.requests.slice(Math.max(0, log.cursor - CANDIDATES_MAX), log.cursor).filter(isSkipped).find(isRepeated);
  }
  if (!found) return undefined;
  if (equal?.[0] === found) equal.shift();
  earnTurn();
  found.usedIn = log.tries;
  log.cursor = Math.max(log.cursor, found.position + 1);
  return found;
}

/** Returns the write of this try that a package sends again with its own key, as it does after a cancellation has ended its wait. */
export function retriedByPackage(log: Log, outgoing: Outgoing): Request | undefined {
  if (outgoing.libraryKey === undefined || outgoing.isRead) return undefined;
  const found = log.requests.findLast(it => it.libraryKey === outgoing.libraryKey);
  const isInEffect = found && (found.state === "open" || hasSucceeded(found));
  return isInEffect && found.usedIn === log.tries && found.kind === outgoing.kind && !differenceOf(found, outgoing) ? found : undefined;
}

/** Returns the earlier request whose answer holds the token with which `request` was sent. */
export function sourceOfToken(log: Log, request: Request): Request | undefined {
  const token = request.token;
  const holdsToken = ({ outcome, type }: Request): boolean => {
    const body = type === "http" ? (outcome?.value as Message | undefined)?.body : outcome?.value;
    return JSON.stringify(body ?? null, (_, value) => (typeof value === "bigint" ? null : value)).includes(token!);
  };
  return token ? log.requests.find(other => other !== request && other.state === "answered" && holdsToken(other)) : undefined;
}

/** Calls a function for the requests of a step, and of its inner steps that have not ended. */
export function forEachRequest(step: Step, visit: (request: Request, owner: Step) => void): void {
  step.log?.requests.forEach(request => visit(request, step));
  step.log?.steps?.forEach(inner => forEachRequest(inner, visit));
}

/** Returns whether a step may have had an effect that no inner step undoes. */
export function mayHaveActed({ log, doubtSince }: Step): boolean {
  if (!log) return false;
  const isInEffect = (request: Request): boolean => hasSucceeded(request) || (!request.isRead && request.doubtSince !== undefined);
  const isInnerInEffect = (inner: Step): boolean =>
    !inner.options.undo && (inner.state === "completed" ? !inner.hasNoEffect : rulesOf(inner).mayHaveActed(inner));
  return doubtSince !== undefined || log.requests.some(isInEffect) || [...(log.steps?.values() ?? [])].some(isInnerInEffect);
}

export function reportUnknown(step: Step, request: Request): void {
  if (request.isRead || request.isReported || request.doubtSince === undefined || (request.type === "worker" && request.state === "open")) return;
  request.isReported = true;
  scheduler("report", "open-call", labelOf(step), `${request.kind} may have taken effect`, request.key);
}
