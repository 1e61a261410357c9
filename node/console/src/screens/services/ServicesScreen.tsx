// The services that the deployed scripts use, with their listeners, backlog and errors.
import { Plug } from "lucide-react";
import type { ReactNode } from "react";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { CallError, type Service, ServiceStatus, useServices } from "./shared";

const COLUMNS: Column<Service>[] = [
  {
    id: "service",
    header: "Service",
    cell: ({ name }) => (
      <AppLink href={paths.service(name)} fw={500}>
        {name}
      </AppLink>
    ),
  },
  { id: "status", header: "Status", width: 124, cell: (service) => <ServiceStatus service={service} /> },
  { id: "listeners", header: "Listeners", grow: 1.3, hideBelow: "md", cell: ({ listening }) => listening },
  {
    id: "backlog",
    header: "Backlog",
    width: 80,
    align: "right",
    cell: ({ backlog }) => (backlog == null ? "—" : formatCount(backlog)),
  },
  {
    id: "oldest",
    header: "Oldest request",
    width: 130,
    align: "right",
    hideBelow: "sm",
    cell: (service) => <Time ms={service.oldest_ms} />,
  },
  {
    id: "error",
    header: "Last error",
    grow: 2.5,
    hideBelow: "sm",
    cell: (service) => <CallError error={service.last_error} />,
  },
];

export default function ServicesScreen(): ReactNode {
  return (
    <Page title="Services" description="The programs that workers call for I/O, and the requests that wait for them.">
      <Section flush>
        <QueryState query={useServices()}>
          {({ services }) => (
            <DataTable
              label="Services"
              rows={services}
              columns={COLUMNS}
              rowId={({ name }) => name}
              rowHref={({ name }) => paths.service(name)}
              empty={
                <EmptyState icon={Plug} title="No deployed script uses a service" command={troupe("deploy", "FILE")}>
                  A service is listed once a script uses <code className="mono">fetch</code>, or calls a name that is
                  not a worker.
                </EmptyState>
              }
            />
          )}
        </QueryState>
      </Section>
    </Page>
  );
}
