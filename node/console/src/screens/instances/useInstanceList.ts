// Loads instances newest first and keeps them current without moving the rows that are on screen.
import { useInfiniteQuery, type UseInfiniteQueryResult, useQuery } from "@tanstack/react-query";
import { useMemo, useRef, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { exactKeyFirst, findByKey } from "../../api/exactKey";
import { POLL_MS } from "../../api/queries";
import { type InstanceFilter, matchesFilter } from "./filters/filter";

const PAGE = 100;

type Summary = Schemas["InstanceSummary"];
type Page = Schemas["InstancePage"] & {
  /** On the first of several pages: the matching instances whose key equals the prefix. */
  exact?: Summary[];
};

export interface InstanceRow extends Summary {
  /** Set if the instance no longer matches the filter, so that the row shows its last known values. */
  isOutdated?: boolean;
}

export interface InstanceList {
  query: UseInfiniteQueryResult<{ pages: Page[] }>;
  rows: InstanceRow[];
  /** The matching instances that are withheld, because inserting them would move other rows. */
  arrivals: Summary[];
  hasMoreArrivals: boolean;
  isIndexing: boolean;
}

/** Returns `NAME/KEY`. */
export function addressOf({ name, key }: Summary): string {
  return `${name}/${key}`;
}

function fetchPage(filter: InstanceFilter, cursor: string | undefined, signal: AbortSignal): Promise<Page> {
  const query = {
    status: filter.status ?? undefined,
    where: filter.where ?? undefined,
    key_prefix: filter.key_prefix ?? undefined,
    program: filter.program ?? undefined,
    code: filter.code ?? undefined,
    problem: filter.problem ?? undefined,
    since_ms: filter.since_ms ?? undefined,
    before_ms: filter.before_ms ?? undefined,
    order: "newest" as const,
    limit: PAGE,
    cursor,
  };
  return filter.worker
    ? api.GET("/v1/workers/{name}/instances", { params: { path: { name: filter.worker }, query }, signal })
    : api.GET("/v1/instances", { params: { query }, signal });
}

/** Updates rows in place and appends those that follow the last one. `isCovered` says if `fresh` would list a row. */
function merge(
  shown: InstanceRow[],
  fresh: Summary[],
  isCovered: (row: Summary) => boolean,
  isByStart: boolean,
): InstanceRow[] {
  // An instance that restarted between two requests is listed twice; its newer entry comes first.
  const unseen = new Map<string, Summary>();
  for (const row of fresh) if (!unseen.has(addressOf(row))) unseen.set(addressOf(row), row);
  const updated = shown.map((row) => {
    const current = unseen.get(addressOf(row));
    unseen.delete(addressOf(row));
    return current ?? (isCovered(row) ? { ...row, isOutdated: true } : row);
  });
  const oldest = shown.reduce((least, row) => Math.min(least, row.started_ms), Infinity);
  return [...updated, ...[...unseen.values()].filter((row) => !isByStart || row.started_ms <= oldest)];
}

function covers(pages: Page[] | undefined, row: Summary): boolean {
  if (!pages) return false;
  const last = pages.flatMap((page) => page.instances).at(-1);
  return !pages.at(-1)?.next || (last !== undefined && row.started_ms > last.started_ms);
}

/**
 * The pages hold the runs that started before `openedMs`, so that they stay put under load. One more request watches
 * for later runs. Remount the caller to change the filter or to show the arrivals.
 */
export function useInstanceList(filter: InstanceFilter, openedMs: number): InstanceList {
  const endMs = filter.before_ms ?? Infinity;
  const key = filter.key_prefix;
  // A refresh asks only the workers that had the key. A new instance is reported as an arrival.
  const keyOwners = useRef(filter.worker ? [filter.worker] : undefined);
  const query = useInfiniteQuery({
    queryKey: ["instances", "list", filter, openedMs],
    queryFn: async ({ pageParam, signal }): Promise<Page> => {
      const page = await fetchPage({ ...filter, before_ms: Math.min(endMs, openedMs) }, pageParam, signal);
      // Only the node knows the members of a failure group.
      if (!key || pageParam || !page.next || filter.problem) return page;
      const exact = await findByKey(key, keyOwners.current, signal);
      keyOwners.current = exact.map(({ name }) => name);
      return { ...page, exact: exact.filter((row) => matchesFilter(row, filter)) };
    },
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
    // A refresh requests every loaded page, so a long list refreshes less often.
    refetchInterval: ({ state }) => POLL_MS * (state.data?.pages.length ?? 1),
    gcTime: 0,
  });
  const later = useQuery({
    queryKey: ["instances", "later", filter, openedMs],
    queryFn: ({ signal }) =>
      fetchPage({ ...filter, since_ms: Math.max(filter.since_ms ?? 0, openedMs) }, undefined, signal),
    enabled: query.isSuccess && endMs > openedMs,
    refetchInterval: POLL_MS,
    gcTime: 0,
  }).data;

  const pages = query.data?.pages;
  const fresh = useMemo(() => [later, ...(pages ?? [])].flatMap((page) => page?.instances ?? []), [later, pages]);
  const [shown, setShown] = useState<{ from: Summary[]; rows: InstanceRow[] }>({ from: [], rows: [] });
  if (shown.from !== fresh) {
    // The instances of a failure group are ordered by the time of their failure.
    const isByStart = !filter.problem;
    const isCovered = (row: Summary): boolean =>
      (isByStart || !query.hasNextPage) && covers(row.started_ms < openedMs ? pages : later && [later], row);
    setShown({ from: fresh, rows: merge(shown.rows, fresh, isCovered, isByStart) });
  }
  const exact = pages?.[0]?.exact;
  const rows = useMemo(() => exactKeyFirst<InstanceRow>(key, shown.rows, exact ?? []), [key, shown, exact]);
  const arrivals = useMemo(() => {
    const addresses = new Set(rows.map(addressOf));
    return shown.from.filter((row) => !addresses.has(addressOf(row)));
  }, [shown, rows]);

  return {
    query,
    rows,
    arrivals,
    hasMoreArrivals: Boolean(later?.next),
    isIndexing: pages?.some((page) => page.indexing) ?? false,
  };
}
