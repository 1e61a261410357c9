// The query for everything in the namespace that needs attention.
import { queryOptions } from "@tanstack/react-query";
import { api } from "../../api/client";
import { POLL_MS } from "../../api/queries";

export const problemsQuery = queryOptions({
  queryKey: ["overview", "problems"],
  queryFn: ({ signal }) => api.GET("/v1/problems", { signal }),
  refetchInterval: POLL_MS,
});
