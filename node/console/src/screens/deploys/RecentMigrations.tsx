// The migrations that the cluster retains, without dry runs.
import { useQuery } from "@tanstack/react-query";
import { ArrowRightLeft } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink, ProgramHash } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { totals } from "./plan";

const COLUMNS: Column<Schemas["MigrationView"]>[] = [
  {
    id: "worker",
    header: "Worker",
    cell: ({ id, worker }) => (
      <AppLink href={paths.migration(id)} fw={500} aria-label={`Migration of ${worker}`}>
        {worker}
      </AppLink>
    ),
  },
  { id: "status", header: "Status", width: 120, cell: ({ status }) => <StatusBadge status={status} /> },
  { id: "version", header: "To version", hideBelow: "sm", cell: ({ program }) => <ProgramHash hash={program} /> },
  { id: "started", header: "Started", minWidth: 88, cell: (job) => <Time ms={job.started_ms} /> },
  { id: "by", header: "By", hideBelow: "md", cell: (job) => job.started_by ?? "—" },
  {
    id: "moved",
    header: "Migrated",
    width: 90,
    align: "right",
    hideBelow: "xs",
    cell: (job) => formatCount(job.moved),
  },
  {
    id: "blocked",
    header: "Not migrated",
    width: 110,
    align: "right",
    hideBelow: "sm",
    cell: (job) => (job.status === "completed" ? formatCount(totals(job.migrated).blocked) : "—"),
  },
];

export function RecentMigrations(): ReactNode {
  const query = useQuery({
    queryKey: ["deploys", "migrations"],
    queryFn: ({ signal }) => api.GET("/v1/migrations", { signal }),
    refetchInterval: POLL_MS,
  });
  return (
    <Section title="Recent migrations" flush>
      <QueryState query={query} rows={2}>
        {({ migrations }) => (
          <DataTable
            label="Recent migrations"
            rows={migrations.filter((job) => !job.dry_run)}
            columns={COLUMNS}
            rowId={({ id }) => id}
            rowHref={({ id }) => paths.migration(id)}
            maxHeight={400}
            empty={
              <EmptyState
                icon={ArrowRightLeft}
                title="No recent migrations"
                command={troupe("migrate", "NAME", "--dry-run")}
              >
                A migration moves running instances to another version. Open a worker to preview one.
              </EmptyState>
            }
          />
        )}
      </QueryState>
    </Section>
  );
}
