// The instance counts of the namespace, and the worker names that follow from them.
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { api, type Schemas } from "../../api/client";
import { useCan, usePermissions } from "../../api/permissions";
import { POLL_MS, useWorkerNames } from "../../api/queries";

/** Returns the counts by worker and status. The query is disabled unless the client may read the whole namespace. */
export function useCounts(): UseQueryResult<Schemas["CountPage"]> {
  return useQuery({
    queryKey: ["instances", "counts"],
    queryFn: ({ signal }) => api.GET("/v1/instances/counts", { signal }),
    refetchInterval: POLL_MS,
    enabled: useCan("read"),
  });
}

/** Adds up the instances of the given workers, optionally only those with one status. */
export function countOf(workers: Schemas["CountView"][], status?: string | null): number {
  if (!status) return workers.reduce((sum, worker) => sum + worker.instances, 0);
  return workers.reduce((sum, worker) => sum + (worker.statuses[status] ?? worker.wait_states?.[status] ?? 0), 0);
}

/** Returns the workers that the client may list, including child and undeployed workers that have instances. */
export function useReadableWorkers(): string[] {
  const { can } = usePermissions();
  const counted = useCounts().data?.workers.map((worker) => worker.name) ?? [];
  return [...new Set([...useWorkerNames(), ...counted])].filter((name) => can("read", name)).toSorted();
}
