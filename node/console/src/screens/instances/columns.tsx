// The columns of the list of instances.
import { Box } from "@mantine/core";
import type { ReactNode } from "react";
import type { Column } from "../../components/DataTable";
import { Labels } from "../../components/Labels";
import { InstanceLink, SourceLine } from "../../components/links";
import { StatusBadge } from "../../components/StatusBadge";
import { Duration, Time } from "../../components/Time";
import { ErrorLine } from "./ErrorLine";
import type { InstanceRow } from "./useInstanceList";

/** A daemon keeps its last error after it recovers, so the error is shown only while it explains the status. */
function position({ status, error, waits_at, waiting_for }: InstanceRow): ReactNode {
  if (error && ["failed", "backing-off", "suspended"].includes(status)) {
    const [frame] = error.stack ?? [];
    return <ErrorLine error={error} at={frame && <SourceLine file={frame.file} line={frame.line} />} />;
  }
  return waits_at ? <SourceLine file={waits_at.file} line={waits_at.line} text={waits_at.text} /> : waiting_for;
}

function identity({ name, key, labels }: InstanceRow): ReactNode {
  return (
    <>
      <InstanceLink name={name} instanceKey={key} />
      <Box visibleFrom="md" mt={labels && 2}>
        <Labels labels={labels} worker={name} max={3} />
      </Box>
    </>
  );
}

export const INSTANCE_COLUMNS: Column<InstanceRow>[] = [
  { id: "instance", header: "Instance", minWidth: 120, cell: identity },
  {
    id: "status",
    header: "Status",
    width: 124,
    cell: (row) =>
      row.isOutdated ? <StatusBadge status="ended" label="out of filter" /> : <StatusBadge status={row.status} />,
  },
  {
    id: "wait",
    header: "Reason",
    width: 124,
    hideBelow: "md",
    cell: (row) => !row.isOutdated && row.wait_state && <StatusBadge status={row.wait_state} />,
  },
  { id: "position", header: "Waits at or error", hideBelow: "sm", cell: position },
  { id: "started", header: "Started", width: 96, hideBelow: "sm", cell: (row) => <Time ms={row.started_ms} /> },
  {
    id: "duration",
    header: "Duration",
    width: 100,
    align: "right",
    hideBelow: "lg",
    cell: (row) => !row.isOutdated && <Duration from={row.started_ms} to={row.ended_ms ?? undefined} />,
  },
];
