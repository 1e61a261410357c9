// One worker: its versions, their source and differences, and the actions that change the deployed version.
import { Alert, Group } from "@mantine/core";
import { ArrowRightLeft, History, Pencil, SearchX, Trash2, Undo2 } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { ActionMenu } from "../../components/ActionMenu";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink, ProgramHash } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { useGo, usePathParams, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { MigratePage, RollbackPage } from "./MigratePage";
import { useVersions } from "./queries";
import { VersionPanel } from "./VersionPanel";

type Version = Schemas["VersionView"];
type Props = { name: string; versions: Version[] };

function columns(name: string): Column<Version>[] {
  return [
    {
      id: "version",
      header: "Version",
      minWidth: 170,
      cell: ({ program, current }) => (
        <Group gap={8} wrap="nowrap">
          <ProgramHash hash={program} worker={name} />
          {current && <StatusBadge status="current" />}
        </Group>
      ),
    },
    { id: "file", header: "File", hideBelow: "md", cell: ({ file }) => <span className="mono">{file}</span> },
    {
      id: "deployed",
      header: "Deployed",
      hideBelow: "xs",
      minWidth: 170,
      cell: (row) => <Time ms={row.deployed_ms} mode="datetime" />,
    },
    { id: "by", header: "By", hideBelow: "sm", cell: (row) => row.deployed_by ?? "—" },
    {
      id: "running",
      header: "Running",
      width: 110,
      align: "right",
      cell: ({ program, running, is_more }) =>
        running > 0 || is_more ? (
          <AppLink href={paths.instances({ worker: name, program })}>
            {is_more ? `${formatCount(running)} or more` : plural(running, "instance")}
          </AppLink>
        ) : (
          "none"
        ),
    },
  ];
}

function Actions({ name, versions }: Props): ReactNode {
  const go = useGo();
  const current = versions.find((version) => version.current);
  const disabledReason = !current && `${name} is not deployed`;
  const undeploy = useAction(() => api.DELETE("/v1/programs/{name}", { params: { path: { name } } }), {
    success: `Undeployed ${name}`,
    onSuccess: () => go(paths.deploys()),
    inlineError: true,
  });
  const body = `Running instances continue. Schedules and subscriptions stop, and clients that send to ${name} get an error. Messages from other workers are queued for a day.`;
  return (
    <>
      <ActionButton
        label="Edit source"
        icon={Pencil}
        permission="deploy"
        onAction={() => go(paths.newDeploy({ worker: name, version: (current ?? versions[0])?.program }))}
      />
      <ActionButton
        label="Roll back"
        icon={Undo2}
        permission="deploy"
        disabledReason={disabledReason || (versions.length < 2 && "There is no earlier version")}
        onAction={() => go(paths.worker(name, { rollback: true }))}
      />
      <ActionMenu
        actions={[
          {
            label: "Undeploy",
            icon: Trash2,
            permission: "deploy",
            danger: true,
            disabledReason,
            command: troupe("undeploy", name),
            confirm: { title: `Undeploy ${name}?`, body },
            onAction: undeploy.mutateAsync,
          },
        ]}
      />
    </>
  );
}

function Outdated({ name, versions }: Props): ReactNode {
  const go = useGo();
  const current = versions.find((version) => version.current);
  const count = versions.reduce((sum, version) => sum + (version.current ? 0 : version.running), 0);
  if (!current || count === 0) return null;
  return (
    <Alert color="blue" role="status" py={8}>
      <Group justify="space-between" gap="xs">
        <Group gap={8} wrap="nowrap">
          <History size={16} />
          {current.is_more && "At least "}
          {plural(count, "running instance uses", "running instances use")} a version that is no longer deployed.
        </Group>
        <ActionButton
          size="xs"
          label="Preview migration"
          icon={ArrowRightLeft}
          permission="deploy"
          onAction={() => go(paths.worker(name, { migrate: current.program }))}
        />
      </Group>
    </Alert>
  );
}

function Versions({ name, versions }: Props): ReactNode {
  const [params, setParams] = useUrlState();
  const shown = params.version ?? (versions.find((version) => version.current) ?? versions[0])?.program ?? "";
  const hash = versions.find(({ program }) => program.startsWith(shown))?.program ?? shown;
  return (
    <>
      <Outdated name={name} versions={versions} />
      <Section title="Versions" flush>
        <DataTable
          label="Versions"
          rows={versions}
          columns={columns(name)}
          rowId={({ program }) => program}
          activeId={hash}
          onRowClick={({ program }) => setParams({ version: program, base: null, line: null })}
          maxHeight={256}
        />
      </Section>
      <VersionPanel name={name} hash={hash} versions={versions} />
    </>
  );
}

function WorkerPage({ name }: { name: string }): ReactNode {
  const query = useVersions(name);
  const versions = query.data?.versions;
  const isDeployed = versions?.some((version) => version.current);
  return (
    <Page
      title={name}
      breadcrumbs={[{ label: "Deploys", href: paths.deploys() }]}
      badges={
        versions && (
          <StatusBadge status={isDeployed ? "deployed" : "not deployed"} tone={isDeployed ? "success" : "neutral"} />
        )
      }
      description={
        versions && !isDeployed && "This worker was undeployed, or is a child that only its own script can start."
      }
      actions={versions && <Actions name={name} versions={versions} />}
    >
      <QueryState
        query={query}
        notFound={
          <EmptyState
            icon={SearchX}
            title={`There is no worker named ${name}`}
            command={troupe("list", "--deployed")}
          />
        }
      >
        {(page) => <Versions name={name} versions={page.versions} />}
      </QueryState>
    </Page>
  );
}

export default function WorkerScreen(): ReactNode {
  const { name } = usePathParams("name");
  const [{ migrate, rollback }] = useUrlState();
  if (rollback) return <RollbackPage name={name} />;
  return migrate ? <MigratePage key={migrate} name={name} hash={migrate} /> : <WorkerPage name={name} />;
}
