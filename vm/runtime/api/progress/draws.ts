// Records the clock readings and random values that a method without a caller draws outside steps. Its completed writes and its
// fields may hold them, so the retry of its dead letter gets the same ones up to the last such change.

import { currentTask } from "../tasks.ts";
import { progressOf } from "./record.ts";
import type { Draw } from "./records.ts";

/** The most characters that are recorded. A retry draws further values again, and asks if they change a write. */
const LENGTH_MAX = 64 << 10;
const LENGTH_PER_VALUE = 16;

runtime.drawInMethod = function drawInMethod(source: string, fresh: unknown): unknown {
  const { frame, names } = currentTask();
  const progress = progressOf(frame);
  if (!progress || progress.hasFailed) return fresh;
  const { record, retry } = progress;
  const place = `${names.id}\0${source}`;
  const all = record.draws?.get(place);
  const at = progress.drawn?.get(place) ?? 0;
  const earlier = all?.[at];
  const isBytes = typeof fresh === "object";
  // Once new work has begun, a loop that waits for a time must see it pass.
  if (earlier && retry && earlier.position < retry.lastChange && (!retry.hasNewWork || !source.startsWith("clock"))) {
    (progress.drawn ??= new Map()).set(place, at + 1);
    return isBytes ? runtime.decodeBase64(earlier.value as string) : earlier.value;
  }
  if (!earlier && (record.drawnLength ?? 0) > LENGTH_MAX) return fresh;
  const value = isBytes ? runtime.encodeBase64(fresh as ArrayBuffer) : fresh;
  if (!earlier) record.drawnLength = (record.drawnLength ?? 0) + LENGTH_PER_VALUE + (all ? 0 : place.length) + (typeof value === "string" ? value.length : 0);
  // One large buffer must not make the dead letter too large.
  if (record.drawnLength! > 2 * LENGTH_MAX) return fresh;
  (progress.drawn ??= new Map()).set(place, at + 1);
  const draw: Draw = { value, position: record.positions };
  if (all) all[at] = draw;
  else (record.draws ??= new Map()).set(place, [draw]);
  return fresh;
};
