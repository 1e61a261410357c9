// The services that return errors or have no subscriber.
import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { type Column, DataTable } from "../../components/DataTable";
import { AppLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { ErrorLine } from "../instances/ErrorLine";

type Service = Schemas["ServiceView"];

function cause({ last_error, served, subject }: Service): ReactElement {
  if (last_error && served !== false) return <ErrorLine error={last_error} />;
  return (
    <Text size="sm" truncate>
      Nothing subscribes to <span className="mono">{subject}</span>
    </Text>
  );
}

const COLUMNS: Column<Service>[] = [
  {
    id: "name",
    header: "Service",
    minWidth: 100,
    cell: ({ name }) => <AppLink href={paths.service(name)}>{name}</AppLink>,
  },
  { id: "error", header: "Last error", grow: 4, minWidth: 140, cell: cause },
  {
    id: "status",
    header: "Status",
    width: 136,
    hideBelow: "sm",
    cell: ({ served }) => <StatusBadge status={served === false ? "unavailable" : "failing"} />,
  },
  {
    id: "oldest",
    header: "Oldest request",
    width: 190,
    hideBelow: "md",
    cell: ({ oldest_ms }) => oldest_ms != null && <Time ms={oldest_ms} />,
  },
  {
    id: "backlog",
    header: "Open requests",
    width: 212,
    align: "right",
    hideBelow: "md",
    cell: ({ backlog }) => (backlog == null ? "—" : formatCount(backlog)),
  },
];

/** Shows nothing while all services are healthy. */
export function FailingServices(): ReactElement | null {
  const query = useQuery({
    queryKey: ["overview", "services"],
    queryFn: ({ signal }) => api.GET("/v1/services", { params: { query: { built_in: true } }, signal }),
    select: ({ services }) => services.filter((service) => service.last_error || service.served === false),
    refetchInterval: POLL_MS,
  });
  if (query.isPending || (query.data?.length === 0 && !query.error)) return null;
  return (
    <QueryState query={query}>
      {(services) =>
        services.length > 0 && (
          <Section title="Failing services" flush>
            <DataTable
              label="Failing services"
              rows={services}
              columns={COLUMNS}
              rowId={({ name }) => name}
              rowHref={({ name }) => paths.service(name)}
            />
          </Section>
        )
      }
    </QueryState>
  );
}
