// One service, with its open requests and the instances that wait for them.
import { Alert, Group } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import { CircleCheck, SearchX, Unplug } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { CopyIcon } from "../../components/CopyIcon";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { ErrorCode } from "../../components/ErrorCode";
import { Facts } from "../../components/Facts";
import { JsonPreview } from "../../components/JsonView";
import { InstanceLink } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { usePathParams, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { RequestDrawer } from "./RequestDrawer";
import { CallError, type Service, ServiceStatus, useServices } from "./shared";

const COLUMNS: Column<Schemas["ServiceRequestView"]>[] = [
  { id: "from", header: "Instance", cell: ({ from }) => (from ? <InstanceLink address={from} /> : "a client") },
  { id: "status", header: "Status", width: 124, cell: ({ status }) => <StatusBadge status={status} /> },
  {
    id: "request",
    header: "Request",
    grow: 2,
    hideBelow: "lg",
    cell: ({ message }) => <JsonPreview value={message} />,
  },
  {
    id: "error",
    header: "Last error",
    grow: 2,
    hideBelow: "sm",
    cell: (request) => <CallError error={request.last_error} />,
  },
  { id: "attempts", header: "Failures", width: 76, align: "right", cell: ({ attempts }) => formatCount(attempts) },
  {
    id: "sent",
    header: "Sent",
    width: 100,
    align: "right",
    hideBelow: "xs",
    cell: (request) => <Time ms={request.at_ms} />,
  },
  {
    id: "retry",
    header: "Next retry",
    width: 100,
    align: "right",
    hideBelow: "md",
    cell: (request) => <Time ms={request.next_retry_ms} />,
  },
];

function Summary({ service }: { service: Service }): ReactNode {
  const { name, subject, backlog, last_error: error } = service;
  const subjectValue = (
    <Group gap={4} wrap="nowrap">
      <span className="mono">{subject}</span>
      <CopyIcon value={subject} label="Copy subject" />
    </Group>
  );
  const errorValue = error && (
    <Group gap="2px 10px">
      <CallError error={error} />
      <ErrorCode code={error.code} />
      <Time ms={error.at_ms} />
    </Group>
  );
  return (
    <>
      {service.served === false && (
        <Alert color="red" icon={<Unplug size={16} />} title="Nothing is listening">
          Start a program that subscribes to the subject below, or deploy a worker named {name}. Requests wait until
          then, or until they expire.
        </Alert>
      )}
      <Section>
        <Facts
          layout="rows"
          items={[
            subject && { label: "Subject", value: subjectValue },
            { label: "Listeners", value: service.listening },
            { label: "Backlog", value: backlog == null ? "unknown" : formatCount(backlog) },
            service.oldest_ms != null && { label: "Oldest request", value: <Time ms={service.oldest_ms} /> },
            { label: "Last error", value: errorValue },
          ]}
        />
      </Section>
    </>
  );
}

function Requests({ service }: { service: string }): ReactNode {
  const [params, setParams] = useUrlState();
  const query = useInfiniteQuery({
    queryKey: ["services", "requests", service],
    queryFn: ({ signal, pageParam }) =>
      api.GET("/v1/services/{service}/requests", {
        params: { path: { service }, query: { cursor: pageParam } },
        signal,
      }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
    refetchInterval: POLL_MS,
  });
  // A request that is retried between two pages can appear on both.
  const byId = new Map(query.data?.pages.flatMap((page) => page.requests).map((request) => [request.id, request]));
  return (
    <Section flush title="Open requests" description="Select a request to see its message, or to retry it.">
      <QueryState
        query={query}
        notFound={
          <EmptyState icon={SearchX} title={`There is no service named ${service}`} command={troupe("services")} />
        }
      >
        {() => (
          <DataTable
            label="Open requests"
            // Retries change the order of the queue, which must not move the rows.
            rows={[...byId.values()].toSorted(
              (one, other) => one.at_ms - other.at_ms || one.id.localeCompare(other.id),
            )}
            columns={COLUMNS}
            rowId={({ id }) => id}
            activeId={params.request}
            onRowClick={({ id }) => setParams({ request: id })}
            more={query}
            empty={
              <EmptyState icon={CircleCheck} title="No open requests" command={troupe("services", service)}>
                No instance is waiting for {service}.
              </EmptyState>
            }
          />
        )}
      </QueryState>
      {params.request && query.data && (
        <RequestDrawer
          service={service}
          request={byId.get(params.request)}
          onClose={() => setParams({ request: null })}
        />
      )}
    </Section>
  );
}

export default function ServiceScreen(): ReactNode {
  const { name } = usePathParams("name");
  const { data } = useServices();
  const service = data?.services.find((other) => other.name === name);
  return (
    <Page
      title={name}
      breadcrumbs={[{ label: "Services", href: paths.services() }]}
      badges={service && <ServiceStatus service={service} />}
      description={data && !service && "No deployed script uses this name as a service."}
    >
      {service && <Summary service={service} />}
      <Requests service={name} />
    </Page>
  );
}
