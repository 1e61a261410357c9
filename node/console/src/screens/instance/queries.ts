// The queries of the instance page.
import {
  type InfiniteData,
  useInfiniteQuery,
  type UseInfiniteQueryResult,
  useQuery,
  type UseQueryResult,
} from "@tanstack/react-query";
import { useRef } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { useClock } from "../../lib/clock";
import { type CallPage, flattenCalls } from "./calls";
import { type Instance, pathOf, type Step } from "./model";

export type RunsQuery = UseInfiniteQueryResult<InfiniteData<Schemas["RunPage"]>>;

/** Returns the cache key of an instance's details. */
export function instanceKey(name: string, key: string): string[] {
  return ["instance", name, key, "details"];
}

function reader(name: string, key: string): (context: { signal: AbortSignal }) => Promise<Instance> {
  const params = { path: { name, key }, query: { details: true } };
  return ({ signal }) => api.GET("/v1/workers/{name}/instances/{key}", { params, signal });
}

/** Polls an instance with its waits, calls and undos. */
export function useInstance(name: string, key: string): UseQueryResult<Instance> {
  const lastReadMs = useRef(0);
  return useQuery({
    queryKey: instanceKey(name, key),
    queryFn: async ({ signal }) => {
      const started = performance.now();
      const instance = await reader(name, key)({ signal });
      lastReadMs.current = performance.now() - started;
      return instance;
    },
    // Every response contains the whole state, so an instance with a large one is read less often.
    refetchInterval: () => Math.min(30_000, Math.max(POLL_MS, 10 * lastReadMs.current)),
  });
}

/** Lists the runs, newest first, and again whenever a run starts or changes its status. */
export function useRuns(instance: Instance): RunsQuery {
  return useInfiniteQuery({
    queryKey: ["instance", instance.name, instance.key, "runs", instance.run, instance.status],
    queryFn: ({ pageParam, signal }) =>
      api.GET("/v1/workers/{name}/instances/{key}/runs", {
        params: { path: pathOf(instance), query: { cursor: pageParam } },
        signal,
      }),
    initialPageParam: undefined as number | undefined,
    getNextPageParam: ({ next }) => (next == null ? undefined : Number(next)),
    placeholderData: (previous) => previous,
  });
}

/** Returns the newest step up to `last`, for its trace and story. */
export function useLatestStep(instance: Instance, last?: number): Step | undefined {
  return useQuery({
    queryKey: ["instance", instance.name, instance.key, "latest-step", last ?? instance.step],
    queryFn: ({ signal }) =>
      api.GET("/v1/workers/{name}/instances/{key}/history", {
        params: { path: pathOf(instance), query: { order: "newest", limit: 1, cursor: last } },
        signal,
      }),
    placeholderData: (previous) => previous,
    gcTime: 0,
  }).data?.events[0];
}

/** Returns when the instance was last read, in the cluster's time. */
export function useReadTime({ name, key }: Instance): number {
  const clock = useClock();
  return clock(
    useQuery({ queryKey: instanceKey(name, key), queryFn: reader(name, key), enabled: false }).dataUpdatedAt,
  );
}

/** Returns the calls of the run that contains the step `until`, which defaults to the latest step. */
export function useCalls(instance: Instance, until: number = instance.step): UseQueryResult<CallPage> {
  return useQuery({
    queryKey: ["instance", instance.name, instance.key, "calls", until],
    select: flattenCalls,
    queryFn: ({ signal }) =>
      api.GET("/v1/workers/{name}/instances/{key}/calls", {
        params: { path: pathOf(instance), query: { until } },
        signal,
      }),
    placeholderData: (previous) => previous,
    gcTime: 0,
  });
}
