// Reads what a worker is and which handlers and queries it has.
import { skipToken, useQuery, type UseQueryOptions, type UseQueryResult } from "@tanstack/react-query";
import { api, type Schemas } from "../../api/client";

/** Returns the query for the deployed version of a worker. */
export function deployedWorkerQuery(name: string): UseQueryOptions<Schemas["DeployedWorkerView"]> {
  return {
    queryKey: ["deployed-worker", name],
    queryFn: ({ signal }) => api.GET("/v1/programs/{name}", { params: { path: { name } }, signal }),
  };
}

/** Reads one version of a worker. A hash identifies its content, so it is read only once. */
export function useProgram(name: string, hash: string | null | undefined): UseQueryResult<Schemas["VersionDetails"]> {
  return useQuery({
    queryKey: ["program", name, hash],
    queryFn: hash
      ? ({ signal }) => api.GET("/v1/programs/{name}/versions/{hash}", { params: { path: { name, hash } }, signal })
      : skipToken,
    staleTime: "static",
  });
}
