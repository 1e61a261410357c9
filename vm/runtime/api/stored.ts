// Reads the record of a step that a stored program has begun, if that program retried by running the function again. Such a `log`
// can be in the result of a keyed step, in a dead letter, and in the heap of a migrated run.
//
// A log does not identify its requests exactly, so no recorded answer is reused. An operator decides about each further write of the
// step, and one that is resent unchanged has its first key.
//
// It also reads the flags and lists in which stored programs record the waits for their requests.

import { withText } from "./contents.ts";
import { labelOf } from "./operator.ts";
import type { Outcome, Outgoing, Step } from "./records.ts";
import type { Draws, Journal, Request, Try, Wait } from "./retries/records.ts";
import { scheduler } from "./tasks.ts";

/** A date in ISO 8601, also in a URL, or the seconds or milliseconds since 1970. */
const TIME = /\d{4}-\d\d-\d\d(?:T(?:[\d:.]|%3A)+)?|(?<!\d)\d{10}(?:\d{3}|\.\d+)?(?!\d)/g;

interface LoggedRequest {
  kind: string;
  text: string;
  key: string;
  isRead: boolean;
  state: "open" | "answered" | "unsent" | "unknown";
  outcome?: Outcome;
  /** When it was first sent without a definite answer. */
  doubtSince?: number;
  isReported?: boolean;
}

interface Log extends Pick<Journal, "id" | "startedAt" | "tries" | "counts" | "reads" | "steps"> {
  requests: LoggedRequest[];
  /** The UUIDs that its tries have generated, and the number of those before the last inner step. */
  uuids?: { all: string[]; kept: number };
}

export interface WithLog {
  log?: Log;
}

export interface LoggedWrite extends Pick<LoggedRequest, "kind" | "text" | "key" | "isReported"> {
  effect: "none" | "done" | "unknown";
}

declare module "./retries/records.ts" {
  interface Journal {
    /** The writes that a stored program has made in this step, and that no try has reached since. */
    loggedWrites?: LoggedWrite[];
    /** The UUIDs that it has generated, in order. */
    loggedUuids?: (string | undefined)[];
  }

  interface Try {
    /** Its position in the journal's `loggedUuids`. */
    uuidCount?: number;
  }
}

function toLoggedWrite({ kind, text, key, state, outcome, doubtSince, isReported }: LoggedRequest): LoggedWrite {
  const hasSucceeded = state === "answered" && !outcome?.failure;
  const effect = hasSucceeded ? "done" : doubtSince === undefined ? "none" : "unknown";
  return { kind, text, key, isReported, effect };
}

/** Returns whether a write that no try has reached since may have had an effect. */
export function hasLoggedEffect({ loggedWrites }: Journal): boolean {
  return loggedWrites?.some(write => write.effect !== "none") === true;
}

/** Leaves a gap for each UUID that no receiver can have. */
function sharedUuids({ uuids, requests }: Log): Journal["loggedUuids"] {
  const isWritten = (uuid: string): boolean => requests.some(request => !request.isRead && request.text.includes(uuid));
  return uuids?.all.map((uuid, at) => (at < uuids.kept || isWritten(uuid) ? uuid : undefined));
}

function hasInnerEffect({ state, hasNoEffect, doubtSince }: Step): boolean {
  return state === "completed" ? !hasNoEffect : doubtSince !== undefined;
}

/** Gives a step a journal in place of the log that `holder` has, if any. Its inner steps keep their own records. */
export function convertLog(step: Step, holder: WithLog = step as WithLog): void {
  const { log } = holder;
  if (!log) return;
  holder.log = undefined;
  const { id, startedAt, tries, counts, reads, steps } = log;
  const loggedWrites = log.requests.filter(request => !request.isRead).map(toLoggedWrite);
  step.journal = { id, startedAt, tries, counts, reads, steps, loggedWrites, failures: 0, requests: [], events: 0, lastWrite: 0, readBytes: 0 };
  step.journal.loggedUuids = sharedUuids(log);
  const innerSteps = [...(steps?.values() ?? [])];
  innerSteps.forEach(inner => convertLog(inner));
  if (hasLoggedEffect(step.journal) || innerSteps.some(hasInnerEffect)) step.doubtSince ??= startedAt;
}

/**
 * Returns the logged write that a new one stands for: an equal one, or, if the try has read the clock, one with other times. Any
 * other write must not get its key, or the receiver would take it for a duplicate.
 */
export function takeLoggedWrite(journal: Journal, outgoing: Outgoing, draws: Draws | undefined): LoggedWrite | undefined {
  const { text } = withText(outgoing);
  const candidates = journal.loggedWrites!.filter(write => write.kind === outgoing.kind);
  const hasTimes = [draws, ...journal.requests.map(it => it.draws)].some(it => it?.sources.some(source => source.startsWith("clock")));
  const hasOtherTimes = (write: LoggedWrite): boolean => write.text.replace(TIME, "") === text.replace(TIME, "");
  const logged = candidates.find(write => write.text === text) ?? (hasTimes ? candidates.find(hasOtherTimes) : undefined);
  if (logged) journal.loggedWrites = journal.loggedWrites!.filter(write => write !== logged);
  return logged;
}

/** Repeats a UUID that a receiver may already have, because later requests and the result may name it. */
export function takeLoggedUuid(current: Try, source: string): string | undefined {
  if (!source.startsWith("uuid")) return undefined;
  const at = current.uuidCount ?? 0;
  current.uuidCount = at + 1;
  return current.journal.loggedUuids![at];
}

/** Reports the writes in doubt that a step has ended without reaching. */
export function reportLoggedWrites(step: Step, { loggedWrites = [] }: Journal): void {
  for (const write of loggedWrites) {
    if (write.effect !== "unknown" || write.isReported) continue;
    write.isReported = true;
    scheduler("report", "open-call", labelOf(step), `${write.kind} may have taken effect`, write.key);
  }
}

type FlaggedRequest = Request & { isAborted?: boolean; isUnseen?: boolean; isWithdrawn?: boolean };
type ListingTry = Try & { missed?: Request[]; retried?: Request[]; cancelled?: Request[] };

export function convertWait({ isAborted, isUnseen, isWithdrawn }: FlaggedRequest): Wait | undefined {
  if (isAborted || isUnseen) return { is: "missed", reason: isAborted ? "aborted" : "unseen" };
  return isWithdrawn ? { is: "withdrawn" } : undefined;
}

export function convertWaits(current: ListingTry): Request[] | undefined {
  if (!(current.missed ?? current.retried ?? current.cancelled)) return undefined;
  const { missed = [], retried = [], cancelled = [] } = current;
  for (const request of cancelled) request.wait ??= convertWait(request) ?? { is: "cancelled" };
  for (const request of missed) {
    const wait = convertWait(request);
    request.wait ??= wait?.is === "missed" ? wait : { is: "missed", reason: wait ? "withdrawn" : "failure" };
  }
  return (current.givenUp = [...new Set([...retried, ...cancelled, ...missed])]);
}
