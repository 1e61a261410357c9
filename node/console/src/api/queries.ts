// The query cache, and the queries that several screens share.
import { QueryClient, queryOptions, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useMemo } from "react";
import { api, type Schemas } from "./client";
import { isTransient } from "./errors";
import { useCan, usePermissions } from "./permissions";

/** How often screens refresh what they show. Polling stops while the tab is hidden. */
export const POLL_MS = 3000;

export const queryClient = new QueryClient({
  defaultOptions: {
    // A node on the local network can be reachable while the browser considers itself offline.
    queries: {
      networkMode: "always",
      retry: (failures, error) => failures < 2 && isTransient(error),
      retryDelay: (failures) => 300 * 2 ** failures,
      gcTime: 60_000,
    },
    mutations: { networkMode: "always" },
  },
});

export const namespacesQuery = queryOptions({
  queryKey: ["shared", "namespaces"],
  queryFn: async () => (await api.GET("/v1/namespaces")).namespaces,
  staleTime: 30_000,
});

/** Returns the version and settings of the node that serves the console. */
export function useInfo(): UseQueryResult<Schemas["InfoView"]> {
  return useQuery({ queryKey: ["shared", "info"], queryFn: () => api.GET("/v1/info"), staleTime: 60_000 });
}

/** Returns the deployed workers. The query is disabled unless the client may read the whole namespace. */
export function useWorkers(): UseQueryResult<Schemas["DeployedWorkerPage"]> {
  return useQuery({
    queryKey: ["shared", "workers"],
    queryFn: ({ signal }) => api.GET("/v1/programs", { signal }),
    enabled: useCan("read"),
    staleTime: POLL_MS,
  });
}

/** Returns the names of the deployed workers, and of those that the client's permissions name. */
export function useWorkerNames(): string[] {
  const deployed = useWorkers().data?.workers;
  const { workers } = usePermissions();
  return useMemo(() => {
    const names = [...(deployed ?? []).map((worker) => worker.name), ...workers("read"), ...workers("send")];
    return [...new Set(names)].toSorted();
  }, [deployed, workers]);
}
