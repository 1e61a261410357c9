// The calls of a run, with their keys and outcomes.
import { Text } from "@mantine/core";
import type { ReactNode } from "react";
import { type Column, DataTable } from "../../../components/DataTable";
import { Section } from "../../../components/Section";
import { StatusBadge } from "../../../components/StatusBadge";
import { type CallPage, type CallRecord, callOutcome, callRole, describeCall } from "../calls";

type Row = CallRecord & { position: number };

function Request({ call }: { call: CallRecord }): ReactNode {
  return (
    <Text inherit truncate title={describeCall(call)}>
      <span className="mono">{describeCall(call)}</span>
      {call.error && <Text span inherit c="red">{` ${call.error.message}`}</Text>}
    </Text>
  );
}

const COLUMNS: Column<Row>[] = [
  { id: "step", header: "Turn", width: 66, cell: (call) => call.step },
  { id: "call", header: "Call", grow: 4, minWidth: 160, cell: (call) => <Request call={call} /> },
  { id: "role", header: "Step", minWidth: 120, hideBelow: "sm", cell: callRole },
  {
    id: "key",
    header: "Key",
    width: 160,
    hideBelow: "md",
    cell: ({ key, key_origin }) =>
      key && (
        <span title={key}>
          <span className="mono">{key.slice(0, 8)}</span> {key_origin}
        </span>
      ),
  },
  { id: "attempts", header: "Attempts", width: 92, align: "right", hideBelow: "md", cell: (call) => call.attempts },
  {
    id: "outcome",
    header: "Outcome",
    width: 128,
    cell: (call) => (
      <StatusBadge status={callOutcome(call)} tone={call.outcome === "unknown" ? "warning" : undefined} />
    ),
  },
];

export function CallTable({ page }: { page: CallPage | undefined }): ReactNode {
  if (!page?.calls.length) return null;
  const rows = page.calls.map((call, position) => Object.assign({ position }, call)).toReversed();
  return (
    <Section flush title="Calls" description={page.is_partial && "Some calls of this run are not listed."}>
      <DataTable
        label="Calls of the run"
        rows={rows}
        columns={COLUMNS}
        rowId={(row) => String(row.position)}
        maxHeight={360}
      />
    </Section>
  );
}
