// Runs a state query page by page. It reads every instance of a worker, so it runs only on request.
import { useInfiniteQuery, useQueryClient } from "@tanstack/react-query";
import { useEffect, useMemo, useState } from "react";
import { api, type Schemas } from "../../../api/client";
import { splitAddress } from "../../../lib/format";
import { queryRequest, resultRow, type ResultRow, type StateQuerySpec } from "./request";

/** The number of matches after which a scan waits for the user to continue it. */
const ROWS_PER_RUN = 500;

export interface Group {
  /** The value of `by`, as JSON. */
  json: string;
  count: number;
  sum: number;
}

function groupsOf(pages: Schemas["QueryPage"][]): Group[] {
  const groups = new Map<string, Group>();
  for (const page of pages) {
    for (const [json, count] of Object.entries(page.groups ?? {})) {
      const known = groups.get(json) ?? { json, count: 0, sum: 0 };
      groups.set(json, { json, count: known.count + count, sum: known.sum + (page.sums?.[json] ?? 0) });
    }
  }
  return [...groups.values()].toSorted((a, b) => a.json.localeCompare(b.json, "en", { numeric: true }));
}

export interface Scan {
  status: "idle" | "running" | "stopped" | "done" | "failed";
  error: Error | null;
  rows: ResultRow[];
  groups: Group[];
  totals: Pick<Required<Schemas["QueryPage"]>, "looked_at" | "threw" | "gone">;
  firstThrown: string | undefined;
  /** Scans from the start. `spec` may be one that the caller is about to switch to. */
  start: (spec: StateQuerySpec) => void;
  stop: () => void;
  resume: () => void;
}

const keyOf = (spec: StateQuerySpec): unknown[] => ["instances", "scan", spec];

/** Returns the scan for `spec`. Its results stay cached for a while, so that Back returns to them. */
export function useScan(spec: StateQuerySpec): Scan {
  const client = useQueryClient();
  const [goal, setGoal] = useState<{ spec: string; rows: number }>();
  const id = JSON.stringify(spec);
  // A scan that the user has left does not continue by itself when they return to it.
  const [lastId, setLastId] = useState(id);
  if (lastId !== id) {
    setLastId(id);
    if (goal?.spec !== id) setGoal(undefined);
  }
  const wanted = goal?.spec === id ? goal.rows : 0;
  const { data, error, hasNextPage, isFetching, fetchNextPage } = useInfiniteQuery({
    queryKey: keyOf(spec),
    queryFn: ({ pageParam, signal }) =>
      api.POST("/v1/workers/{name}/query", {
        params: { path: { name: spec.worker } },
        body: { ...queryRequest(spec), cursor: pageParam },
        signal,
      }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
    enabled: false,
    staleTime: "static",
    gcTime: 300_000,
  });
  const pages = useMemo(() => data?.pages ?? [], [data]);
  const rows = useMemo(() => {
    const rank = ({ address }: ResultRow): number => (splitAddress(address).key === spec.key ? 0 : 1);
    return pages.flatMap((page) => page.rows.map(resultRow)).toSorted((a, b) => rank(a) - rank(b));
  }, [pages, spec.key]);
  const isDone = pages.length > 0 && !hasNextPage;
  const isRunning = rows.length < wanted && !isDone && (isFetching || !error);
  useEffect(() => {
    if (isRunning && !isFetching) void fetchNextPage({ cancelRefetch: false });
  }, [isRunning, isFetching, fetchNextPage, pages]);

  let status: Scan["status"] = pages.length > 0 || goal ? "stopped" : "idle";
  if (error) status = "failed";
  if (isDone) status = "done";
  if (isRunning) status = "running";
  const sum = (field: keyof Scan["totals"]): number => pages.reduce((total, page) => total + (page[field] ?? 0), 0);
  return {
    status,
    error: isRunning ? null : error,
    rows,
    groups: groupsOf(pages),
    totals: { looked_at: sum("looked_at"), threw: sum("threw"), gone: sum("gone") },
    firstThrown: pages.find((page) => page.threw_first)?.threw_first ?? undefined,
    start(next) {
      void client.resetQueries({ queryKey: keyOf(next), exact: true });
      setGoal({ spec: JSON.stringify(next), rows: ROWS_PER_RUN });
    },
    stop() {
      setGoal({ spec: id, rows: 0 });
      void client.cancelQueries({ queryKey: keyOf(spec), exact: true });
    },
    resume() {
      setGoal({ spec: id, rows: rows.length + ROWS_PER_RUN });
      void fetchNextPage();
    },
  };
}
