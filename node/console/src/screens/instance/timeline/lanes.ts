// Arranges steps in lanes, one for each counterpart, on a time axis that can compress long gaps.
import { formatDuration, plural, splitAddress } from "../../../lib/format";
import type { Tone } from "../../../lib/status";
import { type CallRecord, callRole } from "../calls";
import type { Instance, Step } from "../model";
import { callDuration, counterpart, describeInput, errorOf, inputLabel } from "./inputs";

const LANES_MAX = 8;

export interface Mark {
  lane: string;
  /** `call` has ended, `open` is still waiting; the others are points in time. */
  shape: "call" | "open" | "event" | "failure" | "progress";
  tone: Tone;
  startMs: number;
  endMs: number;
  /** The text on the chart. */
  label: string;
  description: string;
  step?: number;
}

function messageType(message: unknown): string | undefined {
  const type = typeof message === "object" && message !== null && "type" in message ? message.type : undefined;
  return typeof type === "string" ? type.slice(0, 24) : undefined;
}

function stepMark(step: Step): Mark {
  const { input, at_ms, outcome } = step;
  const title = inputLabel(step) + (step.stepName ? ` in ${step.stepName}` : "");
  const description = [title, describeInput(step, 60)].filter(Boolean).join(": ");
  const point = { lane: counterpart(step), startMs: at_ms, endMs: at_ms, step: step.step, description, label: "" };
  if (input === "attempt") return { ...point, shape: "failure", tone: "danger" };
  if (input === "progress") return { ...point, shape: "progress", tone: "info" };
  // The bar of a call shows the outcome of that call, even if the run fails in the turn that receives the reply.
  const hasFailed = input === "reply" ? step.call?.error != null : errorOf(step) !== undefined;
  const tone = hasFailed
    ? "danger"
    : ["dropped", "late", "killed", "cancelled"].includes(outcome)
      ? "neutral"
      : "accent";
  const duration = callDuration(step);
  if (duration !== undefined) {
    const name = step.stepName ?? step.request?.method;
    const label = [name?.slice(0, 32), hasFailed && "failed", formatDuration(duration)].filter(Boolean).join(" · ");
    return { ...point, shape: "call", tone, startMs: at_ms - duration, label };
  }
  if (hasFailed) return { ...point, shape: "failure", tone, description: `${description} (failed)` };
  const label = (input === "message" && messageType(step.message)) || inputLabel(step).toLowerCase();
  return { ...point, shape: "event", tone, label };
}

/** Returns the time of the latest call to a target. For steps that did not record their calls, it is an estimate. */
function openSince(target: string, steps: Step[]): number | undefined {
  const made = steps.find((step) => step.calls?.some((call) => call.target === target));
  if (made) return made.at_ms;
  let since: number | undefined;
  for (const step of steps) {
    const isReport = step.input === "attempt" || step.input === "progress";
    if (isReport && step.from === target) since = undefined;
    if (!isReport) since ??= step.at_ms;
    if ((step.input === "reply" && step.from === target) || step.input.endsWith("start")) break;
  }
  return since ?? steps.at(-1)?.at_ms;
}

/** Returns the marks of what the run is waiting for. `steps` is newest first. */
export function openMarks(instance: Instance, steps: Step[], records: CallRecord[], now: number): Mark[] {
  const { waits_for = [], calls = [], waits = [] } = instance;
  // A suspended run may already hold the replies that it appears to wait for.
  if (instance.status === "suspended") return [];
  const mark = (lane: string, state: string, tone: Tone): Mark => {
    const names = records.filter((call) => call.outcome === "open" && call.target === lane).map(callRole);
    const label = [[...new Set(names)].filter(Boolean).join(", ").slice(0, 32), state].filter(Boolean).join(" · ");
    const startMs = openSince(lane, steps) ?? now;
    return { lane, shape: "open", tone, startMs, endMs: Math.max(now, startMs), label, description: `Open: ${label}` };
  };
  const replies = waits_for
    .filter((target) => target !== "limit")
    .map((target) => {
      const attempts = Math.max(0, ...calls.filter((call) => call.service === target).map((call) => call.attempts));
      return attempts > 0
        ? mark(target, plural(attempts, "failed attempt"), "warning")
        : mark(target, "waiting for the reply", "info");
    });
  const awaits = (text: string): boolean =>
    instance.status === "waiting" && waits.some((wait) => wait.waits_for === text);
  return [
    ...replies,
    ...(awaits("a message") ? [mark("Client", "waiting for a message", "info")] : []),
    ...(awaits("a timer") ? [mark("Timers", "waiting for a timer", "info")] : []),
  ];
}

const lanesOf = (marks: Mark[]): string[] => [...new Set(marks.map((mark) => mark.lane))];

/** Returns the marks in order of time. With many counterparts, the instances of each worker share a lane. */
export function arrange(steps: Step[], open: Mark[]): { lanes: string[]; marks: Mark[] } {
  let marks = [...steps.toReversed().map(stepMark), ...open].toSorted((a, b) => a.startMs - b.startMs);
  if (lanesOf(marks).length > LANES_MAX) marks = marks.map((mark) => ({ ...mark, lane: splitAddress(mark.lane).name }));
  const lanes = lanesOf(marks);
  if (lanes.length > LANES_MAX) {
    const kept = new Set(lanes.slice(0, LANES_MAX - 1));
    marks = marks.map((mark) => (kept.has(mark.lane) ? mark : { ...mark, lane: "Others" }));
  }
  return { lanes: lanesOf(marks), marks };
}

export interface Scale {
  startMs: number;
  length: number;
  /** Returns the position of a time at which a mark starts or ends. */
  position: (ms: number) => number;
  /** Returns the time at any position. */
  time: (position: number) => number;
}

/** Builds the time axis. A compressed one shows a call of 5 ms beside a wait of 3 days. */
export function timeScale(marks: Mark[], isCompressed: boolean): Scale {
  const times = [...new Set(marks.flatMap((mark) => [mark.startMs, mark.endMs]))].toSorted((a, b) => a - b);
  const stops: { ms: number; position: number }[] = [];
  for (const ms of times) {
    const last = stops.at(-1) ?? { ms, position: 0 };
    const gap = ms - last.ms;
    stops.push({ ms, position: last.position + (isCompressed ? Math.log1p(gap) ** 1.5 : gap) });
  }
  const positions = new Map(stops.map(({ ms, position }) => [ms, position]));
  const startMs = times[0] ?? 0;
  return {
    startMs,
    length: stops.at(-1)?.position || 1,
    position: (ms) => positions.get(ms) ?? 0,
    time(position) {
      const index = stops.findLastIndex((stop) => stop.position <= position);
      const [before, after] = [stops[index], stops[index + 1]];
      if (!before || !after) return before?.ms ?? startMs;
      return before.ms + ((after.ms - before.ms) * (position - before.position)) / (after.position - before.position);
    },
  };
}
