// The query and the cells that both service screens use.
import { Text } from "@mantine/core";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { StatusBadge } from "../../components/StatusBadge";

export type Service = Schemas["ServiceView"];

export function useServices(): UseQueryResult<Schemas["ServicePage"]> {
  return useQuery({
    queryKey: ["services", "with built-in"],
    queryFn: ({ signal }) => api.GET("/v1/services", { params: { query: { built_in: true } }, signal }),
    refetchInterval: POLL_MS,
  });
}

export function ServiceStatus({ service }: { service: Service }): ReactNode {
  if (service.served === false) return <StatusBadge status="unavailable" label="no listener" />;
  if (service.last_error) return <StatusBadge status="failing" />;
  return <StatusBadge status={service.served || service.built_in ? "available" : "unknown"} />;
}

export function CallError({ error }: { error: Schemas["CallErrorView"] | null | undefined }): ReactNode {
  if (!error) return "—";
  const hasStatus = error.status == null || error.message.includes(String(error.status));
  const text = hasStatus ? error.message : `${error.status} ${error.message}`;
  return (
    <Text span inherit c="red" title={`${error.code}: ${text}`}>
      {text}
    </Text>
  );
}
