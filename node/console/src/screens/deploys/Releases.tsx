// The releases of the namespace's projects, with the instances that run each.
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { type Column, DataTable } from "../../components/DataTable";
import { AppLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { useReleases } from "./queries";

type Release = Schemas["ReleaseView"];

export function status({ current, in_progress, restores }: Release): string {
  const parts = [current && "current", in_progress && "in progress", restores && `rollback to ${restores}`];
  return parts.filter(Boolean).join(", ") || "—";
}

function running(release: Release): string {
  const counts = Object.entries(release.running).map(([worker, count]) => `${formatCount(count)} ${worker}`);
  return counts.join(", ") || "—";
}

const COLUMNS: Column<Release>[] = [
  {
    id: "release",
    header: "Release",
    cell: ({ project, number }) => <AppLink href={paths.release(project, number)}>{`${project} ${number}`}</AppLink>,
  },
  { id: "status", header: "Status", cell: status },
  { id: "deployed", header: "Deployed", hideBelow: "sm", cell: (release) => <Time ms={release.deployed_ms} /> },
  { id: "by", header: "By", hideBelow: "md", cell: (release) => release.deployed_by ?? "—" },
  { id: "running", header: "Running", cell: running },
];

export function Releases(): ReactNode {
  const query = useReleases();
  if (query.isPending || query.data?.releases.length === 0) return null;
  return (
    <Section title="Releases" flush>
      <QueryState query={query} rows={2}>
        {({ releases }) => (
          <DataTable
            label="Releases"
            rows={releases}
            columns={COLUMNS}
            rowId={({ project, number }) => `${project}/${number}`}
            rowHref={({ project, number }) => paths.release(project, number)}
            maxHeight={280}
          />
        )}
      </QueryState>
    </Section>
  );
}
