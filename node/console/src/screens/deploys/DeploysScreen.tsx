// The deployed workers of a namespace, its releases, and its recent migrations.
import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Rocket, Upload } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { ActionButton } from "../../components/ActionButton";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink, ProgramHash } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { useGo } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { workerKind } from "../../lib/terms";
import { DEPLOY_EFFECT } from "./plan";
import { RecentMigrations } from "./RecentMigrations";
import { Releases } from "./Releases";

type Worker = Schemas["DeployedWorkerView"];

const RUNNING = ["waiting", "paused", "backing-off", "suspended"];

function columns(counts: Schemas["CountView"][] | undefined): Column<Worker>[] {
  const running = ({ name }: Worker): ReactNode => {
    if (!counts) return "—";
    const statuses = counts.find((count) => count.name === name)?.statuses ?? {};
    const sum = RUNNING.reduce((total, status) => total + (statuses[status] ?? 0), 0);
    return sum > 0 ? <AppLink href={paths.instances({ worker: name })}>{formatCount(sum)}</AppLink> : 0;
  };
  return [
    {
      id: "worker",
      header: "Worker",
      cell: ({ name }) => (
        <AppLink href={paths.worker(name)} fw={500}>
          {name}
        </AppLink>
      ),
    },
    {
      id: "kind",
      header: "Kind",
      hideBelow: "sm",
      cell: (worker) => (
        <Text span inherit c="dimmed">
          {workerKind(worker)}
          {worker.next_run && ", scheduled"}
        </Text>
      ),
    },
    { id: "file", header: "File", hideBelow: "xs", cell: ({ file }) => <span className="mono">{file}</span> },
    { id: "version", header: "Version", width: 100, cell: ({ program }) => <ProgramHash hash={program} /> },
    { id: "running", header: "Running", width: 90, align: "right", cell: running },
  ];
}

function Workers({ workers }: { workers: Worker[] }): ReactNode {
  const counts = useQuery({
    queryKey: ["deploys", "counts"],
    queryFn: ({ signal }) => api.GET("/v1/instances/counts", { signal }),
    refetchInterval: POLL_MS,
  });
  return (
    <DataTable
      label="Deployed workers"
      rows={workers}
      columns={columns(counts.data?.workers)}
      rowId={({ name }) => name}
      rowHref={({ name }) => paths.worker(name)}
      empty={
        <EmptyState icon={Rocket} title="No workers are deployed" command={troupe("deploy", "FILE")}>
          Upload a script with “New deploy”, or deploy it from a shell.
        </EmptyState>
      }
    />
  );
}

export default function DeploysScreen(): ReactNode {
  const go = useGo();
  const workers = useQuery({
    queryKey: ["deploys", "workers"],
    queryFn: ({ signal }) => api.GET("/v1/programs", { signal }),
    refetchInterval: POLL_MS,
  });
  return (
    <Page
      title="Deploys"
      description={DEPLOY_EFFECT}
      actions={
        <ActionButton
          primary
          label="New deploy"
          icon={Upload}
          permission="deploy"
          onAction={() => go(paths.newDeploy())}
        />
      }
    >
      <Section title="Workers" flush>
        <QueryState query={workers}>{(page) => <Workers workers={page.workers} />}</QueryState>
      </Section>
      {workers.data && <Releases />}
      {workers.data && <RecentMigrations />}
    </Page>
  );
}
