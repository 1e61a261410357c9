// Collects the values of an expression over a range of steps.
import { api } from "../../api/client";
import { previewJson } from "../../lib/json";
import type { InstanceName } from "./queries";

const PAGE = 1000;

/** A value, and the step from which it holds. `null` means that the step has no value. */
export type Point = [step: number, value: number | string | null];

export interface Samples {
  expression: string;
  from: number;
  to: number;
  /** The last step that was evaluated. */
  reached: number;
  /** The steps at which the value changed. */
  points: Point[];
  /** The number of steps at which the expression threw, and its first error. */
  threw: number;
  firstError?: string;
}

function plotted(value: unknown): Point[1] {
  if (value == null) return null;
  return typeof value === "number" ? value : typeof value === "string" ? value.slice(0, 80) : previewJson(value, 80);
}

/** Evaluates `show` at each step of a range, and reports the samples after every page. */
export async function collectSamples(
  { name, key }: InstanceName,
  { expression, show, from, to }: { expression: string; show: string; from: number; to: number },
  signal: AbortSignal,
  report: (samples: Samples) => void,
): Promise<Samples> {
  let samples: Samples = { expression, from, to, reached: from - 1, points: [], threw: 0 };
  let next: string | null | undefined = String(from);
  while (next) {
    const query: { show: string; from: string; to: string; limit: number } = {
      show,
      from: next,
      to: String(to),
      limit: PAGE,
    };
    const page = await api.GET("/v1/workers/{name}/instances/{key}/states", {
      params: { path: { name, key }, query },
      signal,
    });
    samples = { ...samples, points: [...samples.points] };
    for (const { event, value, threw } of page.steps) {
      const point: Point = [event.step, plotted(value)];
      if (samples.points.at(-1)?.[1] !== point[1]) samples.points.push(point);
      samples.reached = event.step;
      if (threw == null) continue;
      samples.threw++;
      samples.firstError ??= `turn ${event.step}: ${threw}`;
    }
    report(samples);
    next = page.next;
  }
  return samples;
}
