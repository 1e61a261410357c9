// Records what a method without a caller has done. If it fails, the scheduler puts the record into its dead letter, so that a retry
// repeats no effect. `docs/decisions/0131-failed-methods.md` explains the design.

import type { Frame, Task } from "../records.ts";
import { countUse, scheduler } from "../tasks.ts";
import type { Entry, MethodProgress, MethodRecord } from "./records.ts";

/** Beyond this size, entries keep no data. Beyond twice this size, there are no further entries. */
const BYTES_MAX = 512 << 10;
const DATA_BYTES_MAX = 128 << 10;
const BYTES_PER_ENTRY = 128;
const CAUSES_MAX = 16;
/** The property of an error that lists the entries which have failed with it. */
const FAILED = Symbol("failed");

/** Returns `null` for work that cannot become a dead letter. */
export function progressOf(frame: Frame): MethodProgress | null {
  if (frame.progress !== undefined) return frame.progress;
  const earlier = scheduler("earlierProgress") as MethodRecord | null | undefined;
  if (earlier === undefined) return (frame.progress = null);
  if (earlier) return (frame.progress = { record: earlier });
  return (frame.progress = { record: { entries: new Map(), positions: 0, bytes: 0, lateFields: [] }, initialFields: scheduler("initialFields") });
}

/** Returns the id of the next request of a kind outside steps. */
export function nextId(progress: MethodProgress, { names }: Task, kind: string): string {
  const place = `${names.id}\0\0${kind}`;
  // A loop must not add counts for ever.
  if (progress.record.fullSince !== undefined && !progress.record.entries.has(`${place}\0${0}`)) return place;
  return `${place}\0${countUse(progress, place)}`;
}

/** Returns `undefined` if the record is full. */
export function beginEntry({ record, retry, hasFailed }: MethodProgress, id: string, label: string): Entry | undefined {
  if (hasFailed) scheduler("report", "ambiguous", label, "it began after its method had failed, so a retry of the dead letter repeats it");
  const earlier = record.entries.get(id);
  if (!earlier && (record.fullSince !== undefined || record.bytes > 2 * BYTES_MAX)) {
    record.fullSince ??= Date.now();
    return undefined;
  }
  const since = earlier?.hasEffect ? earlier.since : Date.now();
  const entry: Entry = { label, state: "open", hasEffect: true, start: ++record.positions, end: Infinity, since, bytes: 0 };
  if (retry && earlier && earlier.start <= retry.earlierEnd && !earlier.isCause) entry.earlierState = earlier.state;
  if (earlier?.hasLibraryChange) entry.hasLibraryChange = true;
  record.bytes += earlier ? -earlier.bytes : BYTES_PER_ENTRY + id.length + label.length;
  record.entries.set(id, entry);
  return entry;
}

export function endEntry(progress: MethodProgress, entry: Entry, state: Entry["state"], hasEffect: boolean): void {
  const { record } = progress;
  progress.lastEntryAt = Date.now();
  record.bytes -= entry.bytes;
  Object.assign(entry, { state, hasEffect, end: ++record.positions, data: undefined, bytes: 0 });
}

/** Gives an entry a copy of its data. Returns false if that is too large, or is not plain data. */
export function keepData({ record }: MethodProgress, entry: Entry, data: Entry["data"]): boolean {
  const bytes = record.bytes > BYTES_MAX ? Infinity : scheduler("sizeOf", data);
  if (bytes > DATA_BYTES_MAX) return false;
  entry.data = scheduler("copy", data)![0];
  entry.bytes = bytes;
  record.bytes += bytes;
  return true;
}

type Failure = { [FAILED]?: string[]; cause?: unknown } | undefined;

export function noteError(error: unknown, id: string): void {
  if (Object.isExtensible(error)) Object.defineProperty(error, FAILED, { value: [...((error as Failure)![FAILED] ?? []), id].slice(-CAUSES_MAX), configurable: true });
}

/** Marks the entries with whose error the method fails. A retry is meant to repeat those, whatever followed them. */
export function noteFailure(progress: MethodProgress, error: unknown): void {
  progress.hasFailed = true;
  let current = error as Failure;
  for (let depth = 0; current && depth < CAUSES_MAX; depth++) {
    // A called method that has a bug after a wait keeps its changes, so only an operator can tell whether to call it again.
    const isHalfDone = scheduler("calledBug", current) === "kept";
    for (const id of current[FAILED] ?? []) {
      const entry = progress.record.entries.get(id);
      if (!entry) continue;
      entry.isCause = true;
      if (isHalfDone) Object.assign(entry, { hasEffect: true, data: undefined });
    }
    current = current.cause as Failure;
  }
}
