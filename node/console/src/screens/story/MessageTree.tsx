// The messages of a story as a table, each below the message that caused it.
import { Badge, Group, Text } from "@mantine/core";
import { CornerDownRight } from "lucide-react";
import type { ReactNode } from "react";
import { type Column, DataTable } from "../../components/DataTable";
import { AppLink, InstanceLink } from "../../components/links";
import type { MoreRows } from "../../components/LoadMore";
import { StatusBadge } from "../../components/StatusBadge";
import { formatCount, formatDuration, splitAddress } from "../../lib/format";
import { outcomeLabel } from "../../lib/status";
import { stepHref } from "../past/position";
import { type Entry, nameOf } from "./model";

/** Deeper messages are not indented further; the column "Cause" still names their parent. */
const DEPTH_MAX = 10;

function columns(opened: string): Column<Entry>[] {
  return [
    { id: "number", header: "No.", width: 52, hideBelow: "sm", cell: ({ number }) => number },
    {
      id: "message",
      header: "Message",
      grow: 2,
      minWidth: 170,
      cell: ({ message, depth }) => (
        <Group gap={6} wrap="nowrap" pl={Math.min(Math.max(depth - 1, 0), DEPTH_MAX) * 8}>
          {depth > 0 && <CornerDownRight size={13} color="var(--mantine-color-dimmed)" style={{ flex: "none" }} />}
          <Text size="sm" fw={500} truncate title={`${message.kind} (${message.id})`}>
            {nameOf(message)}
          </Text>
          {message.id === opened && <Badge flex="none">this message</Badge>}
        </Group>
      ),
    },
    { id: "cause", header: "Cause", width: 64, hideBelow: "sm", cell: ({ cause }) => cause?.number },
    {
      id: "from",
      header: "From",
      hideBelow: "md",
      cell: ({ message: { from } }) => from && <InstanceLink address={from} />,
    },
    { id: "to", header: "To", minWidth: 130, cell: ({ message }) => <InstanceLink address={message.to} /> },
    {
      id: "step",
      header: "Turn",
      width: 92,
      cell: ({ message: { to, step } }) =>
        step != null && <AppLink href={stepHref(splitAddress(to), step)}>Turn {formatCount(step)}</AppLink>,
    },
    {
      id: "outcome",
      header: "Outcome",
      width: 170,
      cell: ({ message: { kind, outcome } }) => <StatusBadge status={outcome} label={outcomeLabel(kind, outcome)} />,
    },
    { id: "time", header: "Time", width: 100, align: "right", cell: ({ offsetMs }) => `+${formatDuration(offsetMs)}` },
  ];
}

interface Props {
  tree: Entry[];
  /** The id of the message in the URL. */
  opened: string;
  selected: Entry | undefined;
  more: MoreRows;
  onSelect: (entry: Entry) => void;
}

/** Selecting a row moves the time bar to its message. */
export function MessageTree({ tree, opened, selected, more, onSelect }: Props): ReactNode {
  return (
    <DataTable
      label="Messages"
      rows={tree}
      columns={columns(opened)}
      rowId={({ message }) => message.id}
      activeId={selected?.message.id}
      onRowClick={onSelect}
      more={more}
    />
  );
}
