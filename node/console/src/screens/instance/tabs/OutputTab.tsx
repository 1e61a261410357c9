// The Output tab: the messages that an instance has sent to its outbox, live.
import type { ReactNode } from "react";
import { api, type Schemas } from "../../../api/client";
import type { Column } from "../../../components/DataTable";
import { EmptyState } from "../../../components/EmptyState";
import { MessageLink } from "../../../components/links";
import { Section } from "../../../components/Section";
import { Time } from "../../../components/Time";
import { troupe } from "../../../lib/command";
import { LiveTable, StreamBadge } from "../LiveTable";
import { addressOf, pathOf, type ScopeProps } from "../model";
import { useLiveList } from "../useLiveList";
import { MessageCell } from "./MessageCell";

type Output = Schemas["OutboxMessage"];

const COLUMNS: Column<Output>[] = [
  { id: "time", header: "Time", width: 216, hideBelow: "sm", cell: ({ at_ms }) => <Time ms={at_ms} mode="precise" /> },
  { id: "message", header: "Message", cell: ({ message }) => <MessageCell message={message} /> },
  {
    id: "story",
    header: "Story",
    width: 120,
    hideBelow: "sm",
    cell: ({ message_id }) => <MessageLink id={message_id} />,
  },
];

export function OutputTab({ instance, scope }: ScopeProps): ReactNode {
  const filter = { run: scope.run };
  const list = useLiveList<Output>({
    instance,
    route: "outbox",
    name: "output",
    filter,
    scope,
    async readPage(after, signal) {
      const { messages, next } = await api.GET("/v1/workers/{name}/instances/{key}/outbox", {
        params: { path: pathOf(instance), query: { ...filter, order: "newest", after } },
        signal,
      });
      return { items: messages, next: next ?? undefined, resume: { after: messages[0]?.id ?? next } };
    },
  });
  return (
    <Section flush title="Output" actions={<StreamBadge list={list} />}>
      <LiveTable
        list={list}
        label="Output"
        rows={list.items}
        columns={COLUMNS}
        rowId={({ id }) => id}
        empty={
          <EmptyState title="No output" command={troupe("outbox", addressOf(instance), "--follow")}>
            {instance.parent
              ? "The output of a child goes to its parent."
              : "Messages that the script sends to its outbox appear here."}
          </EmptyState>
        }
      />
    </Section>
  );
}
