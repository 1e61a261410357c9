// The columns of the list of instances.
import type { ReactNode } from "react";
import type { Column } from "../../components/DataTable";
import { Labels } from "../../components/Labels";
import { InstanceLink, SourceLine } from "../../components/links";
import { StatusBadge } from "../../components/StatusBadge";
import { Duration, Time } from "../../components/Time";
import { ErrorLine } from "./ErrorLine";
import type { InstanceRow } from "./useInstanceList";

/** A daemon keeps its last error after it recovers, so the error is shown only while it explains the status. */
function position({ status, error, waits_at }: InstanceRow): ReactNode {
  if (error && (status === "failed" || status === "backing-off")) return <ErrorLine error={error} />;
  return waits_at && <SourceLine file={waits_at.file} line={waits_at.line} text={waits_at.text} />;
}

export const INSTANCE_COLUMNS: Column<InstanceRow>[] = [
  {
    id: "instance",
    header: "Instance",
    minWidth: 120,
    grow: 2,
    cell: (row) => <InstanceLink name={row.name} instanceKey={row.key} />,
  },
  {
    id: "status",
    header: "Status",
    width: 136,
    cell: (row) =>
      row.isOutdated ? <StatusBadge status="ended" label="out of filter" /> : <StatusBadge status={row.status} />,
  },
  { id: "position", header: "Waits at or error", grow: 4, hideBelow: "sm", cell: position },
  {
    id: "labels",
    header: "Labels",
    grow: 3,
    hideBelow: "lg",
    cell: (row) => <Labels labels={row.labels ?? {}} worker={row.name} max={3} />,
  },
  { id: "started", header: "Started", width: 104, hideBelow: "sm", cell: (row) => <Time ms={row.started_ms} /> },
  {
    id: "duration",
    header: "Duration",
    width: 112,
    align: "right",
    hideBelow: "md",
    cell: (row) => !row.isOutdated && <Duration from={row.started_ms} to={row.ended_ms ?? undefined} />,
  },
];
