// Converts an instance filter between the URL, the API and the command line.
import type { Schemas } from "../../../api/client";
import { type Argument, option } from "../../../lib/command";
import type { UrlParams } from "../../../lib/navigation";
import { boundsOptions, TIME_PARAMS, timeBounds } from "./timeRange";

export type InstanceFilter = Schemas["InstanceFilter"];

/** The reasons for the status `waiting`. The filter `status` accepts them too. */
export const WAIT_STATES = ["idle", "sleeping", "calling", "queued", "retrying", "deadlocked"];

export const STATUSES = ["waiting", "backing-off", "paused", "suspended", "failed", "completed", "cancelled", "killed"];
export const FILTER_PARAMS = ["worker", "status", "where", "key_prefix", "program", "code", "problem", ...TIME_PARAMS];

/** Returns the filter that the URL describes. A recent period ends at `now`. */
export function instanceFilter(params: UrlParams, now: number): InstanceFilter {
  return {
    worker: params.worker || undefined,
    status: params.status || undefined,
    where: params.where || undefined,
    key_prefix: params.key_prefix || undefined,
    program: params.program || undefined,
    code: params.code?.trim() || undefined,
    problem: params.problem?.trim() || undefined,
    ...timeBounds(params, now),
  };
}

/** Splits the `where` parameter into `name=value` pairs. */
export function labelPairs(where: string | null | undefined): string[] {
  return [...new URLSearchParams(where ?? "")].map(([name, value]) => `${name}=${value}`);
}

/** Joins `name=value` pairs into the `where` parameter. */
export function whereOf(pairs: string[]): string {
  const entries = pairs.map((pair) => [pair.slice(0, pair.indexOf("=")), pair.slice(pair.indexOf("=") + 1)]);
  return new URLSearchParams(entries).toString();
}

/** Returns the options that `troupe list` and `troupe batch` share: all but the worker. */
export function filterOptions(filter: InstanceFilter): Argument[] {
  return [
    option("--status", filter.status),
    labelPairs(filter.where).map((pair) => option("--where", pair)),
    boundsOptions(filter),
    option("--key-prefix", filter.key_prefix),
    option("--program", filter.program),
    option("--code", filter.code),
    option("--problem", filter.problem),
  ];
}

/** Returns whether the filter matches every instance. */
export function isUnfiltered(filter: InstanceFilter): boolean {
  return Object.values(filter).every((value) => value == null);
}

/** Tests the status, labels, program, error code and start time, as `cluster/src/query/listing/filter.rs` does. */
export function matchesFilter(row: Schemas["InstanceSummary"], filter: InstanceFilter): boolean {
  const { status, where, program, code, since_ms, before_ms } = filter;
  return (
    (!status || [row.status, row.wait_state].includes(status) || (status === "killed" && row.status === "cancelled")) &&
    [...new URLSearchParams(where ?? "")].every(([name, value]) => row.labels?.[name] === value) &&
    row.program.startsWith(program?.toLowerCase() ?? "") &&
    (!code || row.error?.code === code) &&
    row.started_ms >= (since_ms ?? 0) &&
    row.started_ms < (before_ms ?? Infinity)
  );
}
