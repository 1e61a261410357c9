// The Batches screen: recent bulk actions, newest first.
import { Switch } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Layers } from "lucide-react";
import type { ReactElement } from "react";
import { api } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { type Batch, batchTitle } from "../instances/bulk/batch";
import { FilterSummary } from "../instances/filters/FilterSummary";
import { BatchStatus } from "./BatchStatus";

const COLUMNS: Column<Batch>[] = [
  {
    id: "batch",
    header: "Batch",
    grow: 2,
    minWidth: 150,
    wrap: true,
    cell: (batch) => <AppLink href={paths.batch(batch.id)}>{batchTitle(batch)}</AppLink>,
  },
  { id: "status", header: "Status", width: 136, cell: (batch) => <BatchStatus batch={batch} /> },
  {
    id: "filter",
    header: "Filter",
    grow: 3,
    hideBelow: "md",
    wrap: true,
    cell: (batch) => <FilterSummary filter={batch.filter} />,
  },
  {
    id: "succeeded",
    header: "Succeeded",
    width: 150,
    hideBelow: "sm",
    cell: (batch) => !batch.dry_run && `${formatCount(batch.succeeded)} of ${formatCount(batch.selected)}`,
  },
  { id: "by", header: "Started by", width: 130, hideBelow: "lg", cell: (batch) => batch.started_by ?? "—" },
  { id: "started", header: "Started", width: 104, hideBelow: "sm", cell: (batch) => <Time ms={batch.started_ms} /> },
];

function NoBatches(): ReactElement {
  return (
    <EmptyState
      title="No batches yet"
      icon={Layers}
      command={troupe("batch", "restart", "--status", "failed", "--dry-run")}
      action={<AppLink href={paths.instances()}>Go to instances</AppLink>}
    >
      To start one, filter or select instances and choose an action.
    </EmptyState>
  );
}

export default function BatchesScreen(): ReactElement {
  const [params, setParams] = useUrlState();
  const showDryRuns = params.dry_runs === "true";
  const query = useQuery({
    queryKey: ["batches"],
    queryFn: ({ signal }) => api.GET("/v1/batches", { signal }),
    refetchInterval: POLL_MS,
  });
  return (
    <Page
      title="Batches"
      description="A batch applies one action to many instances. It runs in the cluster, so you can close this tab."
      actions={
        <Switch
          label="Show dry runs"
          checked={showDryRuns}
          onChange={(event) => setParams({ dry_runs: event.currentTarget.checked || null })}
        />
      }
    >
      <QueryState query={query}>
        {({ batches }) => (
          <Section flush>
            <DataTable
              label="Batches"
              rows={batches.filter((batch) => showDryRuns || !batch.dry_run)}
              columns={COLUMNS}
              rowId={(batch) => batch.id}
              rowHref={(batch) => paths.batch(batch.id)}
              empty={<NoBatches />}
            />
          </Section>
        )}
      </QueryState>
    </Page>
  );
}
