// Records the writes that a method without a caller makes outside steps, and repeats their results when its dead letter is retried.

import { copyOf, digestOf, fullText, isForToken, quoteRequest, withText } from "../contents.ts";
import { isCancellation } from "../errors.ts";
import { outcomeOfDecision } from "../operator.ts";
import { KEY_LIFETIME } from "../options.ts";
import type { Message, Outgoing, Task } from "../records.ts";
import { isServiceRefusal, meaningOf } from "../statuses.ts";
import { nextRequestId, scheduler, sleepUntil } from "../tasks.ts";
import { askAboutDoubles, findDoubles, watchChanges, watchIfRepeated } from "./doubles.ts";
import { beginEntry, endEntry, keepData, nextId, noteError, progressOf } from "./record.ts";
import type { Entry, MethodProgress } from "./records.ts";
import { NO_STEP, PASSED_OVER, askToRepeat, isPassedOver, isReversed, mayBeReversed, reach, replacedBy } from "./retries.ts";

/** Up to this length, a text is cheaper to keep than to hash. */
const SHORT_TEXT = 48;

/** A write outside steps, with the function that makes it. */
interface Write {
  progress: MethodProgress;
  caller: Task;
  outgoing: Outgoing;
  id: string;
  contents: string;
  perform: (caller: Task, outgoing: Outgoing) => Promise<unknown>;
}

/** Returns `open` if an attempt leaves the effect unknown. */
function stateAfter({ type }: Outgoing, value: unknown, isThrown: boolean, isResent: boolean): Entry["state"] {
  const answer = (value ?? {}) as Message;
  if (type === "http") {
    if (typeof answer.status !== "number") return "open";
    if (answer.status < 400) return "completed";
    return meaningOf(answer.status, isResent) === "refused" ? "failed" : "open";
  }
  if (!isThrown) return "completed";
  // `troupe unblock` has removed the call from its mailbox.
  if (answer.code === "E0380" && answer.status === 424) return "failed";
  return (type === "worker" ? answer.value !== undefined && !isCancellation(value) : isServiceRefusal(answer)) ? "failed" : "open";
}

/** Makes a write, and observes its attempts. */
function performRecorded({ progress, caller, outgoing, id, contents, perform }: Write): Promise<unknown> {
  const generation = progress.record.entries.get(id)?.generation;
  const entry = beginEntry(progress, id, outgoing.kind);
  if (!entry) return perform(caller, outgoing);
  entry.generation = generation;
  entry.contents = contents;
  if (outgoing.options.isOneWay) {
    endEntry(progress, entry, "completed", true);
    return perform(caller, outgoing);
  }
  const settle = (value: unknown, isThrown: boolean, isResent: boolean): void => {
    if (progress.retry?.originals) findDoubles(progress);
    const state = stateAfter(outgoing, value, isThrown, isResent);
    endEntry(progress, entry, state, state !== "failed");
    if (state === "failed") watchIfRepeated(progress, entry);
    if (isThrown) noteError(value, id);
    // The answer that ends a stream has no body.
    const isWhole = outgoing.type !== "http" || ((value as Message)?.body ?? (value as Message)?.base64) !== undefined;
    if (state === "completed" && isWhole) keepData(progress, entry, { result: [value] });
  };
  const send = (message: unknown, options: Message): Promise<unknown> => {
    const call = outgoing.send(message, generation ? { ...options, key: `${options.key}\0${generation}` } : options);
    const isResent = options.isResent === true;
    call.then(value => settle(value, false, isResent), error => settle(error, true, isResent));
    return call;
  };
  return perform(caller, { ...outgoing, send: send as Outgoing["send"] });
}

/** Counts a skipped write, so that the later ones keep their keys. */
function skip({ caller, outgoing }: Write): void {
  const { type, kind } = outgoing;
  nextRequestId(caller.names, type === "worker" ? kind : `${kind}\0${digestOf(withText(outgoing).text)}`);
}

/** Returns the code and the reason for which an operator must decide about a write. */
function obstacleTo({ progress, outgoing, contents }: Write, entry: Entry | undefined): [string, string] | undefined {
  const retry = progress.retry!;
  const replaced = replacedBy(retry, outgoing.kind);
  if (replaced) return ["E0364", `may repeat ${replaced.label} from before the message became a dead letter`];
  if (retry.leftOut?.has(entry!)) return ["E0364", "equals one from before the message became a dead letter, but comes at another point"];
  if (entry && isPassedOver(retry, entry)) return ["E0364", PASSED_OVER];
  if (entry?.hasEffect && entry.contents !== contents) return ["E0364", "may repeat one with other contents from before the message became a dead letter"];
  const since = entry ? (entry.hasEffect && !entry.data ? entry.since : undefined) : retry.unrecordedSince;
  if (since === undefined || (outgoing.type !== "worker" && Date.now() < since + KEY_LIFETIME)) return undefined;
  return ["E0362", "may have been performed before the message became a dead letter, and its receiver may not recognise a repetition"];
}

async function askAbout(write: Write, [code, reason]: [string, string]): Promise<unknown> {
  const { progress, outgoing, id, contents } = write;
  const given = await askToRepeat(NO_STEP, code, `is about to send ${quoteRequest(withText(outgoing))}, which ${reason}`);
  if (!given) return await performRecorded(write);
  const { value } = outcomeOfDecision(outgoing.type, { action: "answer", value: given[0] }, outgoing.message);
  const entry = beginEntry(progress, id, outgoing.kind);
  if (entry) {
    entry.contents = contents;
    endEntry(progress, entry, "completed", true);
    keepData(progress, entry, { result: [value] });
  }
  skip(write);
  return value;
}

async function repeatResult(write: Write, entry: Entry): Promise<unknown> {
  const retry = write.progress.retry!;
  if (mayBeReversed(retry, entry) && (await isReversed(retry, NO_STEP, entry))) {
    entry.generation = (entry.generation ?? 0) + 1;
    return await performRecorded(write);
  }
  skip(write);
  await sleepUntil(Date.now());
  watchChanges(retry);
  return copyOf(entry.data!.result![0]);
}

/** The script does not wait for a one-way message, so no operator can be asked about it. */
function sendOnce(write: Write, entry: Entry | undefined): Promise<unknown> {
  if (entry?.contents === write.contents && !write.progress.retry!.leftOut?.has(entry)) return Promise.resolve(skip(write));
  if (entry || write.progress.retry!.unrecordedSince !== undefined) {
    scheduler("report", "ambiguous", write.progress.retry!.label, `${write.outgoing.kind} may repeat a message from before the dead letter; send it in a step`);
  }
  return performRecorded(write);
}

function performAgain(write: Write, entry: Entry | undefined): Promise<unknown> {
  const obstacle = obstacleTo(write, entry);
  if (obstacle) return askAbout(write, obstacle);
  return entry?.data ? repeatResult(write, entry) : performRecorded(write);
}

/** Makes a request with `perform`, unless an earlier execution of the method has made it. */
export function requestOnce(caller: Task, outgoing: Outgoing, perform: Write["perform"]): Promise<unknown> {
  const progress = progressOf(caller.frame);
  if (!progress) return perform(caller, outgoing);
  if (caller.step && outgoing.type === "worker") progress.record.hasWorkerCalls = true;
  if (isForToken(outgoing)) {
    progress.record.hasTokens = true;
    if (caller.step) caller.step.hasToken = true;
  }
  if (caller.step || outgoing.isRead || isForToken(outgoing)) return perform(caller, outgoing);
  const text = fullText(outgoing);
  const id = nextId(progress, caller, outgoing.kind);
  const write: Write = { progress, caller, outgoing, id, contents: text.length > SHORT_TEXT ? digestOf(text) : text, perform };
  if (!progress.retry) return performRecorded(write);
  const entry = reach(progress, id);
  if (outgoing.options.isOneWay) return sendOnce(write, entry);
  if (progress.retry.doubles) return askAboutDoubles(progress.retry, NO_STEP).then(() => performAgain(write, entry));
  return performAgain(write, entry);
}
