// The Mailbox tab: the messages that an instance has not processed yet.
import { useInfiniteQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../../api/client";
import { POLL_MS } from "../../../api/queries";
import { type Column, DataTable } from "../../../components/DataTable";
import { EmptyState } from "../../../components/EmptyState";
import { InstanceLink, MessageLink } from "../../../components/links";
import { QueryState } from "../../../components/QueryState";
import { Section } from "../../../components/Section";
import { StatusBadge } from "../../../components/StatusBadge";
import { Time } from "../../../components/Time";
import { troupe } from "../../../lib/command";
import { addressOf, pathOf, type ScopeProps } from "../model";
import { MessageCell } from "./MessageCell";

const COLUMNS: Column<Schemas["MailboxMessage"]>[] = [
  { id: "sent", header: "Sent", width: 110, hideBelow: "sm", cell: ({ at_ms }) => <Time ms={at_ms} /> },
  {
    id: "from",
    header: "From",
    hideBelow: "sm",
    cell: ({ from }) => (from ? <InstanceLink address={from} /> : "Client"),
  },
  { id: "message", header: "Message", grow: 4, cell: ({ message }) => <MessageCell message={message} /> },
  {
    id: "status",
    header: "Status",
    width: 110,
    cell: ({ deferred }) => <StatusBadge status={deferred ? "deferred" : "queued"} />,
  },
  { id: "story", header: "Story", width: 120, hideBelow: "md", cell: ({ id }) => <MessageLink id={id} /> },
];

export function MailboxTab({ instance }: ScopeProps): ReactNode {
  const query = useInfiniteQuery({
    queryKey: ["instance", instance.name, instance.key, "mailbox"],
    queryFn: ({ pageParam, signal }) =>
      api.GET("/v1/workers/{name}/instances/{key}/mailbox", {
        params: { path: pathOf(instance), query: { cursor: pageParam } },
        signal,
      }),
    initialPageParam: undefined as number | undefined,
    getNextPageParam: ({ next }) => (next == null ? undefined : Number(next)),
    // Each refresh reads all loaded pages again.
    refetchInterval: ({ state }) => POLL_MS * (state.data?.pages.length ?? 1),
  });
  return (
    <Section
      flush
      title="Mailbox"
      description="Oldest first. A deferred message matches no current wait, and stays for a later one."
    >
      <QueryState query={query}>
        {({ pages }) => (
          <DataTable
            label="Mailbox"
            rows={pages.flatMap((page) => page.messages)}
            columns={COLUMNS}
            rowId={({ id }) => id}
            more={query}
            empty={<EmptyState title="The mailbox is empty" command={troupe("mailbox", addressOf(instance))} />}
          />
        )}
      </QueryState>
    </Section>
  );
}
