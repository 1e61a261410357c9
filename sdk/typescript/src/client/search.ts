// Evaluates expressions on all instances of a worker, or on the rows of their tables.

import { segment } from "../cluster.js";
import { TroupeError } from "../errors.js";
import type { Wire } from "../wire.js";
import type { ReadOptions, Transport } from "./transport.js";

const PAGE_SIZE = 1000;

/** Each expression is the source of a function, such as `"s => s.balance < 0"`, and runs on a node. */
export interface ScanOptions<Name extends string = string> extends ReadOptions {
  worker: Name;
  /** The field of a table. The expressions then get its rows instead of the instance. */
  table?: string;
  where?: string;
  /** A past time. Default: now. */
  at?: Date;
}

export interface SearchOptions<Name extends string = string> extends ScanOptions<Name> {
  /** Default: the state or the row. */
  select?: string;
}

export interface AggregateOptions<Name extends string = string> extends ScanOptions<Name> {
  /** Default: all matches form the group `null`. */
  by?: string;
  sum?: string;
}

export interface Match<Value = any> {
  /** `NAME/KEY` */
  instance: string;
  /** With `table`: the key of the row. */
  key?: unknown;
  value: Value;
}

export interface Group<Value = any> {
  /** The result of `by`. */
  value: Value;
  count: number;
  sum: number;
}

type Expressions = Pick<Wire["QueryRequest"], "select" | "by" | "sum">;

/** A result that lacks some instances would look complete, so those fail the query. */
async function* pages(transport: Transport, options: ScanOptions, more: Expressions): AsyncGenerator<Wire["QueryPage"], void> {
  const { worker, table, where, at, signal } = options;
  const route = `/workers/${segment(worker, "the worker's name")}/query`;
  const request = { ...more, where, table: table === undefined ? undefined : { field: table }, at_ms: at?.getTime(), limit: PAGE_SIZE };
  let cursor: string | null | undefined;
  do {
    const body = JSON.stringify({ ...request, cursor });
    const { body: page } = await transport.json<Wire["QueryPage"]>({ method: "POST", route, body, isRead: true, signal });
    if (page.threw) throw new TroupeError("E-query-failed", `an expression threw for ${page.threw_first}`);
    if (page.gone) throw new TroupeError("E-gone", `the history of some instances of ${worker} at that time has been pruned`);
    yield page;
    cursor = page.next;
  } while (cursor);
}

export async function* search<Value>(transport: Transport, options: SearchOptions): AsyncGenerator<Match<Value>, void> {
  for await (const page of pages(transport, options, { select: options.select ?? null })) yield* page.rows as Match<Value>[];
}

export async function aggregate<Value>(transport: Transport, options: AggregateOptions): Promise<Group<Value>[]> {
  const groups = new Map<string, Group<Value>>();
  for await (const page of pages(transport, options, { by: options.by ?? "() => null", sum: options.sum ?? null })) {
    for (const [json, count] of Object.entries(page.groups ?? {})) {
      const group = groups.get(json) ?? { value: JSON.parse(json) as Value, count: 0, sum: 0 };
      groups.set(json, { value: group.value, count: group.count + count, sum: group.sum + (page.sums?.[json] ?? 0) });
    }
  }
  return [...groups].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, group]) => group);
}
