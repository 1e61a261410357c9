// Keeps steps that share a queue from repeating each other's writes.
//
// A queue starts its next task from the code of the previous one, so one step's write can enter the journal of another. Such a
// write is *stray*: its answer does not reach the function in whose context it began. That is harmless until a function runs
// again or gives up, because its journal may then lack a write, and the queue may still hold its tasks.

import type { Step } from "../records.ts";
import { quiescence, scheduler } from "../tasks.ts";
import { noteLastStepEnded } from "./overtaking.ts";
import type { Journal, Listener, Request, Try } from "./records.ts";
import { isWithdrawn } from "./waits.ts";

export const ORPHAN_RISK = "perhaps for a step that has given up";
const STRAY_KINDS_MAX = 256;

interface Stray {
  at: number;
  /** The id of the journal that has the write, if any. */
  journal: string | undefined;
}

/** For each kind of request, the latest stray write, and the latest one in another journal. */
const strays = new Map<string, Stray[]>();
/** The journals of the running steps that have had a failed try. */
const retrying = new Set<Journal>();
let runningSteps = 0;
/** How often a step has given up while its task may have been in a queue. A time could not order the events of one turn. */
let orphanings = 0;
/** The writes of this turn, whose paths are complete only when all code waits. */
let unchecked: Listener[] | undefined;

export function noteStart(step: Step, journal: Journal): void {
  (step.caller.frame.running ??= new Map()).set(step, undefined);
  runningSteps++;
  journal.earlierOrphanings = orphanings;
  if (journal.tries > 0) retrying.add(journal);
}

export function noteRetry({ step, journal }: Try): void {
  if (!step.options.rerun) retrying.add(journal);
}

export function noteEnd(step: Step, journal: Journal): void {
  step.caller.frame.running?.delete(step);
  if (--runningSteps === 0) noteLastStepEnded();
  retrying.delete(journal);
}

function isStray({ current, outlived, promise }: Listener): boolean {
  return outlived !== undefined || (current !== undefined && scheduler("fateOf", promise, current.work) !== "awaited");
}

/** Records a write that another step may have asked for. */
export function addStray({ kind, step }: Request): void {
  const journal = step.journal?.id;
  const others = strays.get(kind)?.filter(other => other.journal !== journal) ?? [];
  // The kind that was used least recently is forgotten first.
  strays.delete(strays.has(kind) || strays.size < STRAY_KINDS_MAX ? kind : strays.keys().next().value!);
  strays.set(kind, [{ at: Date.now(), journal }, ...others.slice(0, 1)]);
}

function checkWrites(): void {
  for (const listener of unchecked!) {
    if (!listener.isDetached && isStray(listener)) addStray(listener.request!);
    else listener.earlierOrphanings = undefined;
  }
  unchecked = undefined;
}

/** Finds out by the end of this turn whether a new write is stray, if another step could have asked for it. */
export function watchWrite(listener: Listener): void {
  if (runningSteps <= (listener.current ? 1 : 0) || listener.request!.isForToken || listener.outgoing.options.isOneWay) return;
  if (!unchecked) runtime.runIn(undefined as never, quiescence).then(checkWrites, checkWrites);
  (unchecked ??= []).push(listener);
  listener.earlierOrphanings = orphanings;
}

function mayLackWrite({ id, startedAt }: Journal, kind: string): boolean {
  return strays.get(kind)?.some(({ at, journal }) => at >= startedAt && journal !== id) === true;
}

/** Notes that a try ends before its function. If that waits for nothing of its own, a queue may make or have made a write for it. */
export function noteInterruption({ step, journal, number }: Try): void {
  const hasOwnWait =
    journal.requests.some(({ usedIn, state }) => usedIn === number && state.is !== "answered") ||
    [...(journal.steps?.values() ?? [])].some(({ state }) => state === "running" || state === "interrupted");
  if (hasOwnWait || step.options.rerun) return;
  orphanings++;
  if ([...strays.keys()].some(kind => mayLackWrite(journal, kind))) step.doubtSince ??= Date.now();
}

/** Only code that was running at the time can continue the queue in which a step has left a task. */
function mayBeOrphan({ current, outlived }: Listener): boolean {
  return ((outlived ?? current)?.journal.earlierOrphanings ?? Infinity) < orphanings;
}

/** Returns whether the step that has asked for a stray write may have given up since, so that it must not be resent. */
export function mayBeOrphaned({ earlierOrphanings = Infinity }: Listener): boolean {
  return earlierOrphanings < orphanings;
}

/** Returns whether a write must wait until all other code does, and then pass `riskOf`. */
export function needsCheck(listener: Listener): boolean {
  return retrying.size > 0 || (orphanings > 0 && mayBeOrphan(listener));
}

function isWithin(step: Step | undefined, journal: Journal): boolean {
  return step !== undefined && (step.journal === journal || isWithin(step.caller.step, journal));
}

/** Returns why an operator must decide about a write that equals no earlier one of its step. */
export function riskOf(listener: Listener): string | undefined {
  const { current, outgoing } = listener;
  if (current?.replay && mayLackWrite(current.journal, outgoing.kind)) return "which another step may have sent for it";
  if (!needsCheck(listener) || !isStray(listener)) return undefined;
  if (mayBeOrphan(listener)) return ORPHAN_RISK;
  const mayHaveSent = (other: Journal): boolean =>
    mayLackWrite(other, outgoing.kind) || other.requests.some(it => it.kind === outgoing.kind && !isWithdrawn(it));
  const isRepeated = [...retrying].some(other => !isWithin(current?.step, other) && mayHaveSent(other));
  return isRepeated ? "perhaps for another step that has sent it before" : undefined;
}
