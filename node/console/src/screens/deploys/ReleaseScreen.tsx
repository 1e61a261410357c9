// One release of a project: its workers with their instances, and its changes from the release before it.
import { Tag, Undo2 } from "lucide-react";
import type { ReactNode } from "react";
import type { Schemas } from "../../api/client";
import { ActionButton } from "../../components/ActionButton";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { Facts } from "../../components/Facts";
import { AppLink, ProgramHash } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Time } from "../../components/Time";
import { plural } from "../../lib/format";
import { useGo, usePathParams, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { useReleases, useVersion } from "./queries";
import { ReleaseRollback } from "./ReleaseRollback";
import { status } from "./Releases";
import { DiffFromVersion, SourceDiff } from "./SourceDiff";

type Release = Schemas["ReleaseView"];

interface Worker {
  name: string;
  /** Its program in the release, and in the one before. */
  program?: string;
  before?: string;
  running: number;
}

function change({ program, before }: Worker): string {
  if (program === before) return "—";
  if (program && before) return "changed";
  return program ? "added" : "removed";
}

const COLUMNS: Column<Worker>[] = [
  { id: "name", header: "Worker", cell: ({ name }) => name },
  {
    id: "program",
    header: "Version",
    cell: ({ name, program }) => (program ? <ProgramHash hash={program} worker={name} /> : "—"),
  },
  { id: "change", header: "Change", cell: change },
  {
    id: "running",
    header: "Running",
    cell: ({ name, program, running }) =>
      running > 0 ? (
        <AppLink href={paths.instances({ worker: name, program })}>{plural(running, "instance")}</AppLink>
      ) : (
        "—"
      ),
  },
];

function Changes({ name, program, before }: Worker): ReactNode {
  return (
    <QueryState query={useVersion(name, program)}>
      {({ file, files }) => (
        <Section flush title={`Changes to the program ${file}`}>
          {before ? (
            <DiffFromVersion name={name} hash={before} files={files} />
          ) : (
            <SourceDiff before={[]} after={files} />
          )}
        </Section>
      )}
    </QueryState>
  );
}

function Details({ release, previous }: { release: Release; previous?: Release }): ReactNode {
  const go = useGo();
  const { project, number } = release;
  const workers = Object.keys({ ...release.workers, ...previous?.workers }).map((name): Worker => ({
    name,
    program: release.workers[name],
    before: previous?.workers[name],
    running: release.running[name] ?? 0,
  }));
  // The workers of one file share a program.
  const changed = new Map(workers.filter((it) => it.program && it.program !== it.before).map((it) => [it.program, it]));
  return (
    <Page
      title={`${project} ${number}`}
      breadcrumbs={[{ label: "Deploys", href: paths.deploys() }]}
      actions={
        <ActionButton
          label="Preview rollback"
          icon={Undo2}
          permission="deploy"
          disabledReason={release.current && "This is the current release"}
          onAction={() => go(paths.release(project, number, { step: "rollback" }))}
        />
      }
    >
      <Section title="Release">
        <Facts
          items={[
            { label: "Status", value: status(release) },
            { label: "Deployed", value: <Time ms={release.deployed_ms} /> },
            { label: "By", value: release.deployed_by ?? "—" },
          ]}
        />
      </Section>
      <Section title="Workers" flush>
        <DataTable label="Workers of the release" rows={workers} columns={COLUMNS} rowId={({ name }) => name} />
      </Section>
      {[...changed.values()].map((worker) => (
        <Changes key={worker.name} {...worker} />
      ))}
    </Page>
  );
}

export default function ReleaseScreen(): ReactNode {
  const { project, number } = usePathParams("project", "number");
  const [{ step }] = useUrlState();
  const query = useReleases();
  const find = (wanted: number): Release | undefined =>
    query.data?.releases.find((it) => it.project === project && it.number === wanted);
  const release = find(Number(number));
  if (!release) {
    return (
      <Page title={`${project} ${number}`} breadcrumbs={[{ label: "Deploys", href: paths.deploys() }]}>
        <QueryState query={query}>
          {() => (
            <EmptyState icon={Tag} title="No such release">
              A project keeps its last 50 releases.
            </EmptyState>
          )}
        </QueryState>
      </Page>
    );
  }
  if (step === "rollback") return <ReleaseRollback release={release} />;
  return <Details release={release} previous={find(release.number - 1)} />;
}
