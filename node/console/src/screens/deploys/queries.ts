// Queries for the versions of a worker and for migration jobs.
import { skipToken, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useEffect } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS, queryClient } from "../../api/queries";

const JOB_POLL_MS = 500;

/** Options for a dry run, which visits every instance: it runs only on request, and its result is never reused. */
export const ONCE = { staleTime: "static", gcTime: 0, retry: false } as const;

export function useVersions(name: string): UseQueryResult<Schemas["VersionPage"]> {
  return useQuery({
    queryKey: ["deploys", "versions", name],
    queryFn: ({ signal }) => api.GET("/v1/programs/{name}/versions", { params: { path: { name } }, signal }),
    // The node counts the running instances for each request.
    refetchInterval: 5 * POLL_MS,
  });
}

export function useReleases(): UseQueryResult<Schemas["ReleasePage"]> {
  return useQuery({
    queryKey: ["deploys", "releases"],
    queryFn: ({ signal }) => api.GET("/v1/releases", { signal }),
    // The node counts the running instances for each request.
    refetchInterval: 5 * POLL_MS,
  });
}

/** Returns the source and interface of a version. The query is disabled without a hash. */
export function useVersion(name: string, hash: string | undefined): UseQueryResult<Schemas["VersionDetails"]> {
  return useQuery({
    queryKey: ["deploys", "version", name, hash],
    queryFn: hash
      ? ({ signal }) => api.GET("/v1/programs/{name}/versions/{hash}", { params: { path: { name, hash } }, signal })
      : skipToken,
    staleTime: "static",
  });
}

/** Follows a migration until it has ended. The query is disabled without an id. */
export function useMigration(job: string | undefined): UseQueryResult<Schemas["MigrationView"]> {
  return useQuery({
    queryKey: ["deploys", "migration", job],
    queryFn: job ? ({ signal }) => api.GET("/v1/migrations/{job}", { params: { path: { job } }, signal }) : skipToken,
    refetchInterval: ({ state }) => state.data?.status === "running" && JOB_POLL_MS,
  });
}

/** Cancels a dry run that is still running when nobody waits for its result any more. */
export function useCancelOnLeave(job: string | undefined): void {
  useEffect(() => {
    if (!job) return undefined;
    return () => {
      const known = queryClient.getQueryData<Schemas["MigrationView"]>(["deploys", "migration", job]);
      if (known && known.status !== "running") return;
      // If this fails, the dry run ends by itself.
      api.DELETE("/v1/migrations/{job}", { params: { path: { job } } }).catch(() => undefined);
    };
  }, [job]);
}
