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
  /** The table whose rows are evaluated instead of the states. */
  table: string | undefined;
  /** With one of these expressions, the result has groups instead of rows. */
  by: string | undefined;
  sum: string | undefined;
}

export interface ResultRow {
  address: string;
  /** The key of a table's row. */
  key: unknown;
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
    table: params.table?.trim() || undefined,
    by: params.by?.trim() || undefined,
    sum: params.sum?.trim() || undefined,
  };
}

export function isGrouped({ by, sum }: StateQuerySpec): boolean {
  return by !== undefined || sum !== undefined;
}

/** Returns an expression in `s` and `w` for text that may also be a function. */
function operand(text: string): string {
  return toFunction(text) === text ? `(${text})(s, w)` : `(${text})`;
}

function conjunction(conditions: string[]): string | undefined {
  return conditions.length > 1 ? conditions.map(operand).join(" && ") : conditions[0];
}

/** Returns the request for the first page. */
export function queryRequest({ conditions, columns, atMs, table, by, sum }: StateQuerySpec): Schemas["QueryRequest"] {
  const where = conjunction(conditions);
  return {
    where: where && toFunction(where),
    select: `(s, w) => [w.status, w.started, ${columns.map(operand).join(", ")}]`,
    by: by && toFunction(by),
    sum: sum && toFunction(sum),
    table: table === undefined ? undefined : { field: table },
    at_ms: atMs,
    limit: 100,
  };
}

/** Unpacks the value that `queryRequest` selects. */
export function resultRow({ instance, key, value }: Schemas["QueryRowView"]): ResultRow {
  const [status, started, ...values]: unknown[] = Array.isArray(value) ? value : [];
  return { address: instance, key, status: String(status), startedMs: Number(started), values };
}

/** Returns the equivalent `troupe query` command. */
export function queryCommand(spec: StateQuerySpec): string {
  const { worker, conditions, columns, atMs } = spec;
  const select = columns.length > 1 ? `[${columns.map(operand).join(", ")}]` : columns[0];
  return troupe(
    "query",
    worker,
    option("--where", conjunction(conditions)),
    option("--table", spec.table),
    !isGrouped(spec) && option("--select", select),
    option("--by", spec.by),
    option("--sum", spec.sum),
    atMs !== undefined && option("--at", new Date(atMs).toISOString()),
  );
}
