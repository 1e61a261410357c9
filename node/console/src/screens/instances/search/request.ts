// Builds a state query from the URL: its request body and its command line.
import type { Schemas } from "../../../api/client";
import { option, troupe } from "../../../lib/command";
import type { UrlParams } from "../../../lib/navigation";
import { toFunction } from "../../past";
import { WAIT_STATES } from "../filters/filter";
import { parseMs, timeBounds } from "../filters/timeRange";

export interface StateQuerySpec {
  worker: string;
  /** The key to list first. */
  key: string | undefined;
  /** Expressions that must all hold. */
  conditions: string[];
  /** One expression for each column. */
  columns: string[];
  atMs: number | undefined;
}

export interface ResultRow {
  address: string;
  status: string;
  startedMs: number;
  values: unknown[];
}

/** Splits the `columns` parameter, which has one expression on each line. */
export function columnsOf(params: UrlParams): string[] {
  return params.columns?.split("\n").filter((line) => line.trim()) ?? [];
}

const LIST_FILTERS = { where: "labels", program: "program", code: "error code", problem: "failure group" };

/** Returns the parameters of the URL's filters that no expression can evaluate, with their names. */
export function unsupportedFilters(params: UrlParams): [param: string, name: string][] {
  const filters = Object.entries(LIST_FILTERS).filter(([param]) => params[param]);
  if (WAIT_STATES.includes(params.status ?? "")) filters.push(["status", `the status ${params.status}`]);
  return filters;
}

/** Returns the query that the URL describes. The route has no filters of its own, so they become expressions. */
export function querySpec(params: UrlParams, now: number): StateQuerySpec {
  const atMs = parseMs(params.at);
  const { since_ms, before_ms } = timeBounds(params, atMs ?? now);
  const columns = columnsOf(params);
  // As in the list, `killed` includes cancelled instances.
  const statuses = params.status === "killed" ? ["killed", "cancelled"] : [params.status];
  const conditions = [
    params.status && statuses.map((status) => `w.status === ${JSON.stringify(status)}`).join(" || "),
    params.key_prefix && `w.key.startsWith(${JSON.stringify(params.key_prefix)})`,
    since_ms != null && `w.started >= ${since_ms}`,
    before_ms != null && `w.started < ${before_ms}`,
    params.expression?.trim(),
  ].filter((condition): condition is string => Boolean(condition));
  return {
    worker: params.worker ?? "",
    key: params.key_prefix,
    conditions,
    columns: columns.length > 0 ? columns : ["s"],
    atMs,
  };
}

/** Returns an expression in `s` and `w` for text that may also be a function. */
function operand(text: string): string {
  return toFunction(text) === text ? `(${text})(s, w)` : `(${text})`;
}

function conjunction(conditions: string[]): string | undefined {
  return conditions.length > 1 ? conditions.map(operand).join(" && ") : conditions[0];
}

/** Returns the request for the first page. */
export function queryRequest({ conditions, columns, atMs }: StateQuerySpec): Schemas["QueryRequest"] {
  const where = conjunction(conditions);
  return {
    where: where && toFunction(where),
    select: `(s, w) => [w.status, w.started, ${columns.map(operand).join(", ")}]`,
    at_ms: atMs,
    limit: 100,
  };
}

/** Unpacks the value that `queryRequest` selects. */
export function resultRow({ instance, value }: Schemas["QueryRowView"]): ResultRow {
  const [status, started, ...values]: unknown[] = Array.isArray(value) ? value : [];
  return { address: instance, status: String(status), startedMs: Number(started), values };
}

/** Returns the equivalent `troupe query` command. */
export function queryCommand({ worker, conditions, columns, atMs }: StateQuerySpec): string {
  return troupe(
    "query",
    worker,
    option("--where", conjunction(conditions)),
    option("--select", columns.length > 1 ? `[${columns.map(operand).join(", ")}]` : columns[0]),
    atMs !== undefined && option("--at", new Date(atMs).toISOString()),
  );
}
