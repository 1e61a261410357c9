// Matches the requests of a try with those of earlier tries, and hands out recorded answers in their original order.

import { labelOf } from "../operator.ts";
import type { Outgoing } from "../records.ts";
import { quiescence, scheduler } from "../tasks.ts";
import { findRenewed } from "./credentials.ts";
import { identify, identityOf, reidentify } from "./identity.ts";
import { remove } from "./journal.ts";
import type { Replay, Request, Try } from "./records.ts";
import { hasSucceeded, isInDoubt, outcomeOf } from "./states.ts";

async function drain(replay: Replay): Promise<void> {
  while (replay.queue.length > 0) {
    await quiescence();
    replay.queue.pop()!.resolve();
  }
}

/** Waits until the function has handled the recorded answers before a position. Concurrent code then takes the same path again. */
export function awaitPosition(current: Try, position: number): Promise<void> {
  const replay = current.replay!;
  const { promise, resolve } = Promise.withResolvers<void>();
  const at = replay.queue.findIndex(other => other.position <= position);
  replay.queue.splice(at < 0 ? replay.queue.length : at, 0, { position, resolve });
  // Only the cancellation of the try rejects it.
  if (replay.queue.length === 1) runtime.runIn(current.scope!, () => drain(replay)).catch(() => {});
  return promise;
}

/** A function that skips the first of two equal writes looks like one that repeats it, and would make one too few. */
function reportEqualWrites({ step, journal }: Try, { kind, isForToken, isIssuer }: Request): void {
  if (journal.hasEqualWrites || isForToken || isIssuer) return;
  journal.hasEqualWrites = true;
  scheduler("report", "ambiguous", labelOf(step), `it has run again, and matched equal writes to ${kind} by position; give each a step of its own`);
}

/** Returns the request of an earlier try that equals a new one, and marks it as repeated. */
export function takeEqual(current: Try, replay: Replay, outgoing: Outgoing): Request | undefined {
  const identity = identify(outgoing);
  const candidates = replay.earlier.get(identity.contents);
  const isEqual = (it: Request): boolean => [identityOf(it).credentials, ...(it.hadCredentials ?? [])].includes(identity.credentials);
  const found = candidates?.find(isEqual) ?? (candidates && findRenewed(current.journal, candidates, outgoing));
  if (!found) return undefined;
  remove(candidates, found);
  reidentify(found, identity);
  found.usedIn = current.number;
  if (found.isRead) return found;
  if (hasSucceeded(found) && candidates!.some(it => it.position > found.answeredAt! && isEqual(it))) reportEqualWrites(current, found);
  replay.expected.delete(found);
  // It may instead be an earlier write of the same contents, whose token the client has replaced since.
  if (candidates!.some(it => it.position < found.position)) return found;
  replay.reached.set(found.kind, Math.max(found.position, replay.reached.get(found.kind) ?? 0));
  return found;
}

/** Returns the write of an earlier try of which a new one may be a changed copy. */
export function conflictOf({ journal, number }: Try, replay: Replay, outgoing: Outgoing): Request | undefined {
  const { kind } = outgoing;
  const expected = [...replay.expected];
  const equal = replay.earlier.get(identify(outgoing).contents) ?? [];
  // A function that has repeated a write which followed this one's answer skips what it has finished.
  const isSkipped = (it: Request): boolean => hasSucceeded(it) && it.answeredAt! < (replay.reached.get(kind) ?? 0) && !equal.includes(it);
  const similar = expected.filter(it => it.kind === kind && !isSkipped(it));
  if (similar.length > 0) return similar.find(it => !hasSucceeded(it)) ?? similar[0];
  // The values that were repeated for an earlier request, such as a login, may also have been in a write that was refused.
  const isLeftOut = (it: Request): boolean => it.kind === kind && it.usedIn < number && it.position > (replay.reached.get(kind) ?? 0);
  const refused = [...replay.redrawn.values()].some(Boolean) && journal.requests.find(it => isLeftOut(it) && outcomeOf(it)?.failure === "refusal");
  if (refused) return refused;
  // With only recorded answers, the same code makes no other write. After a rejection, it may first fetch a token.
  return replay.hasNewAnswer || journal.rejected ? undefined : expected.find(it => !it.isOptional && (isInDoubt(it) || (hasSucceeded(it) && replay.reached.size === 0)));
}

/** Returns a write that an earlier try has made after this one had failed: perhaps in its place, or to reverse one before it. */
export function substituteOf({ journal, replay }: Try, { isPassedOver, state, kind, position }: Request): Request | undefined {
  if (!isPassedOver || state.is === "answered") return undefined;
  const kindsBefore = new Set(journal.requests.filter(it => it.position < position && !it.isRead && !it.isForToken).map(it => it.kind));
  if (state.is !== "unsent" && kindsBefore.size === 0) return undefined;
  // The script's own retry repeats the requests before this one, such as a login.
  const isReaction = (it: Request): boolean => it.isOptional === true && (it.kind === kind || !kindsBefore.has(it.kind));
  return [...replay!.expected].find(it => it.position > position && isReaction(it) && (hasSucceeded(it) || isInDoubt(it)));
}
