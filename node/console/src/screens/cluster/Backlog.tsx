// The workers and services of all namespaces that have queued work or are paused.
import { Group, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Terminal } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { CopyIcon } from "../../components/CopyIcon";
import { type Column, DataTable } from "../../components/DataTable";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Duration } from "../../components/Time";
import { troupeIn } from "../../lib/command";
import { formatCount } from "../../lib/format";

type Row = Schemas["BacklogView"];

/** The length from which a chain of messages suggests a loop, as in `troupe doctor`. */
const LOOP_HOPS = 1000;

function Status({ row }: { row: Row }): ReactNode {
  const withCommand = (badge: ReactNode, purpose: string, ...command: string[]): ReactNode => (
    <Group gap={4} wrap="nowrap">
      {badge}
      <CopyIcon icon={Terminal} value={troupeIn(row.namespace, command)} label={`Copy the command to ${purpose}`} />
    </Group>
  );
  const cause = row.sender ?? row.name;
  if (row.paused)
    return withCommand(<StatusBadge status="paused" />, `resume ${row.name}`, "resume", "--all", row.name);
  if (row.discarding > 0) return <StatusBadge status={`discarding ${formatCount(row.discarding)}`} />;
  if (row.quota)
    return withCommand(
      <StatusBadge status="throttled" tone="warning" />,
      `show the quota ${row.quota}`,
      "quota",
      "show",
    );
  if (row.chain_hops < LOOP_HOPS) return <StatusBadge status={row.queued > 0 ? "queued" : "in mailboxes"} />;
  return withCommand(<StatusBadge status="in a loop" tone="danger" />, `pause ${cause}`, "pause", "--all", cause);
}

const COLUMNS: Column<Row>[] = [
  {
    id: "name",
    header: "Worker or service",
    grow: 1.5,
    cell: ({ namespace, name }) => (
      <span title={`${namespace}/${name}`}>
        <Text span inherit c="dimmed">
          {namespace}/
        </Text>
        {name}
      </span>
    ),
  },
  { id: "status", header: "Status", width: 140, cell: (row) => <Status row={row} /> },
  { id: "sender", header: "Newest message from", hideBelow: "md", cell: ({ sender }) => sender ?? "—" },
  { id: "queued", header: "Queued", width: 72, align: "right", cell: ({ queued }) => formatCount(queued) },
  {
    id: "mailbox",
    header: "In mailboxes",
    width: 110,
    align: "right",
    hideBelow: "sm",
    cell: ({ mailbox }) => formatCount(mailbox),
  },
  {
    id: "age",
    header: "Age",
    width: 100,
    align: "right",
    hideBelow: "sm",
    cell: (row) => (row.queued > 0 ? <Duration ms={row.age_ms} /> : "—"),
  },
];

export function Backlog(): ReactNode {
  const query = useQuery({
    queryKey: ["cluster", "backlog"],
    queryFn: ({ signal }) => api.GET("/v1/cluster/backlog", { signal }),
    refetchInterval: POLL_MS,
  });
  return (
    <Section flush title="Backlog" description="Queued work in all namespaces, the longest queue first.">
      <QueryState query={query} rows={2}>
        {({ backlogs }) => (
          <DataTable
            label="Backlog"
            rows={backlogs}
            columns={COLUMNS}
            rowId={({ namespace, name }) => `${namespace}/${name}`}
            maxHeight={376}
            empty={
              <Text p="md" size="sm" c="dimmed">
                No worker or service has a backlog.
              </Text>
            }
          />
        )}
      </QueryState>
    </Section>
  );
}
