// The number of instances of each worker, by status.
import { Group, Text } from "@mantine/core";
import type { ReactElement } from "react";
import type { Schemas } from "../../api/client";
import { type Column, DataTable } from "../../components/DataTable";
import { AppLink } from "../../components/links";
import { Section } from "../../components/Section";
import { formatCount, plural } from "../../lib/format";
import { paths } from "../../lib/paths";
import { countOf, useReadableWorkers } from "../instances/counts";
import { WAIT_STATES } from "../instances/filters/filter";
import { STATUS_LABELS } from "./Totals";

type Counts = Schemas["CountView"];

function countColumn(status: string | undefined, header: string): Column<Counts> {
  return {
    id: status ?? "total",
    header,
    align: "right",
    minWidth: Math.max(70, 24 + 7 * header.length),
    hideBelow: status === undefined || status === "failed" ? undefined : "sm",
    cell(worker) {
      const count = countOf([worker], status);
      if (count > 0)
        return <AppLink href={paths.instances({ worker: worker.name, status })}>{formatCount(count)}</AppLink>;
      return (
        <Text span size="sm" c="dimmed">
          0
        </Text>
      );
    },
  };
}

function waits({ name, wait_states = {}, early_messages }: Counts): ReactElement {
  return (
    <Group gap="0 12px">
      {WAIT_STATES.filter((status) => wait_states[status]).map((status) => (
        <AppLink key={status} href={paths.instances({ worker: name, status })}>
          {formatCount(wait_states[status] ?? 0)} {status}
        </AppLink>
      ))}
      {early_messages != null && <span>{plural(early_messages, "message")} before a start</span>}
    </Group>
  );
}

const COLUMNS: Column<Counts>[] = [
  {
    id: "worker",
    header: "Worker",
    grow: 2,
    minWidth: 120,
    cell: ({ name }) => <AppLink href={paths.instances({ worker: name })}>{name}</AppLink>,
  },
  ...STATUS_LABELS.map(([status, label]) => countColumn(status, label)),
  // The node counts cancelled instances as killed, and the filter `killed` includes them.
  countColumn("killed", "Killed or cancelled"),
  countColumn(undefined, "Total"),
  { id: "waits", header: "Waits", grow: 3, minWidth: 120, wrap: true, hideBelow: "md", cell: waits },
];

export function WorkerCounts({ workers }: { workers: Counts[] }): ReactElement {
  const rows = useReadableWorkers().map(
    (name) => workers.find((worker) => worker.name === name) ?? { name, instances: 0, statuses: {} },
  );
  return (
    <Section title="Workers" flush>
      <DataTable label="Instances by worker" rows={rows} columns={COLUMNS} rowId={({ name }) => name} />
    </Section>
  );
}
