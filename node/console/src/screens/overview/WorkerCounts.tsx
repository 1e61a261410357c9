// The number of instances of each worker, by status.
import { Text } from "@mantine/core";
import type { ReactElement } from "react";
import type { Schemas } from "../../api/client";
import { type Column, DataTable } from "../../components/DataTable";
import { AppLink } from "../../components/links";
import { Section } from "../../components/Section";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { countOf, useReadableWorkers } from "../instances/counts";
import { STATUS_LABELS } from "./Totals";

type Counts = Schemas["CountView"];

function countColumn(status: string | undefined, header: string): Column<Counts> {
  return {
    id: status ?? "total",
    header,
    align: "right",
    minWidth: 70,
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
  { ...countColumn("killed", "Killed or cancelled"), minWidth: 140 },
  countColumn(undefined, "Total"),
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
