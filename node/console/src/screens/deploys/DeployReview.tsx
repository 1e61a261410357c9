// The second step of a deploy: warnings, the dry run of the migration, the source changes, and the deploy itself.
import { Badge, Button, Group, Text } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { ArrowLeft, Rocket } from "lucide-react";
import { type ReactNode, useId, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { toProblem } from "../../api/errors";
import { useWorkers } from "../../api/queries";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { plural } from "../../lib/format";
import { useGo } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { workerKind } from "../../lib/terms";
import { deploy, migrate, programFiles, sideEffects } from "./deploy";
import { Diagnostics } from "./Diagnostics";
import { deployArguments, type Draft, type SourceFile, toRequest } from "./draft";
import { Consequences, DryRun, type DryRunProps, notReviewed } from "./DryRun";
import { DEPLOY_EFFECT, type Location, NO_OVERRIDES, overrideFlags, type Overrides, totals } from "./plan";
import { ONCE } from "./queries";
import { Remarks } from "./Remarks";
import { DiffFromVersion, SourceDiff } from "./SourceDiff";

type Program = Schemas["ProgramView"];

export interface DeployReviewProps {
  draft: Draft;
  /** The result of the dry run without overrides. */
  first: Schemas["DeployResponse"];
  onEdit: (location?: Location) => void;
  onDeployed: () => void;
}

type ActionsProps = Pick<DeployReviewProps, "draft" | "first" | "onDeployed"> &
  Pick<DryRunProps, "result" | "overrides">;

function migrateCommand(draft: Draft, overrides: Overrides): string {
  return troupe("deploy", deployArguments(draft), "--migrate", overrideFlags(overrides));
}

function DeployActions({ draft, first, onDeployed, result, overrides }: ActionsProps): ReactNode {
  const go = useGo();
  const run = useAction(
    async (migrates: boolean) => {
      // A job can be followed on the screen, so the runs move with the deploy only if its rehearsal requires that.
      const programs = await deploy(draft).catch(async (error: unknown) => {
        if (!migrates || toProblem(error).code !== "E-deploy-undecided") throw error;
        await deploy(draft, overrides);
        return [];
      });
      onDeployed();
      return migrates ? migrate(programs, overrides) : [];
    },
    {
      onSuccess: ([id, ...others]) =>
        go(id ? paths.migration(id, { with: others.join(",") }) : paths.deploys(), { replace: true }),
      inlineError: true,
    },
  );
  const { movable, blocked } = totals(result.workers ?? []);
  const hasInstances = !result.workers || movable + blocked > 0;
  const scripts = plural(first.programs.length, "script");
  return (
    <>
      <ActionButton
        primary={!hasInstances}
        label={hasInstances ? "Deploy only" : "Deploy"}
        icon={hasInstances ? undefined : Rocket}
        permission="deploy"
        command={troupe("deploy", deployArguments(draft))}
        confirm={{
          title: `Deploy ${scripts}?`,
          body: DEPLOY_EFFECT,
        }}
        onAction={() => run.mutateAsync(false)}
      />
      {hasInstances && (
        <ActionButton
          primary
          label="Deploy and migrate"
          icon={Rocket}
          permission="deploy"
          disabledReason={notReviewed(result)}
          command={migrateCommand(draft, overrides)}
          confirm={{
            title: `Deploy ${scripts} and migrate?`,
            body: <Consequences result={result} overrides={overrides} />,
          }}
          onAction={() => run.mutateAsync(true)}
        />
      )}
    </>
  );
}

interface ProgramProps {
  program: Program;
  files: SourceFile[];
  deployed: Schemas["DeployedWorkerView"][];
}

function ProgramChanges({ program, files, deployed }: ProgramProps): ReactNode {
  const replaced = deployed.filter(({ name }) => program.workers.some((worker) => worker.name === name));
  const base = replaced.find((worker) => worker.program !== program.hash);
  const hash = program.hash.slice(0, 8);
  return (
    <Section
      flush
      title={program.file}
      description={base ? `From version ${base.program.slice(0, 8)} to ${hash}` : `Version ${hash}`}
      actions={
        <Group gap={4}>
          {program.workers.map((worker) => {
            const isNew = !replaced.some(({ name }) => name === worker.name);
            return (
              <Badge key={worker.name} color={isNew ? "green" : "gray"}>
                {worker.name}: {isNew && "new, "}
                {workerKind(worker)}
              </Badge>
            );
          })}
        </Group>
      }
    >
      {base && <DiffFromVersion name={base.name} hash={base.program} files={files} />}
      {replaced.length === 0 && <SourceDiff before={[]} after={files} />}
      {replaced.length > 0 && !base && (
        <Text p="md" size="sm" c="dimmed">
          This version is already deployed.
        </Text>
      )}
    </Section>
  );
}

export function DeployReview({ draft, first, onEdit, onDeployed }: DeployReviewProps): ReactNode {
  const [overrides, setOverrides] = useState(NO_OVERRIDES);
  const workers = useWorkers();
  const { data, error, isFetching, refetch } = useQuery({
    ...ONCE,
    queryKey: ["deploys", "review", useId(), overrides],
    queryFn: ({ signal }) =>
      api.POST("/v1/programs", { body: { ...toRequest(draft), migrate: { dry_run: true, ...overrides } }, signal }),
    initialData: overrides === NO_OVERRIDES ? first : undefined,
    placeholderData: keepPreviousData,
  });
  const result = { workers: data && (data.migrated ?? []), error, isRunning: isFetching, repeat: refetch };
  const { programs } = first;
  const lints = programs.flatMap((program) => program.lints ?? []).map((lint) => lint.rendered);
  const filesOf = (worker: string): SourceFile[] => {
    // The response does not say which program a child worker belongs to.
    const owner = programs.find((program) => program.workers.some(({ name }) => name === worker));
    const files = (owner ? [owner] : programs).flatMap((program) => programFiles(draft, program));
    return [...new Map(files.map((file) => [file.name, file])).values()];
  };
  return (
    <Page
      title="Review deploy"
      breadcrumbs={[{ label: "Deploys", href: paths.deploys() }]}
      description="Review the changes. Nothing has been deployed yet."
      actions={
        <>
          <Button variant="default" leftSection={<ArrowLeft size={14} />} onClick={() => onEdit()}>
            Edit files
          </Button>
          <DeployActions draft={draft} first={first} onDeployed={onDeployed} result={result} overrides={overrides} />
        </>
      }
    >
      <Remarks
        warnings={[...sideEffects(programs, workers.data?.workers ?? []), ...(first.warnings ?? [])]}
        notes={first.notes}
      />
      <Diagnostics isWarning title={plural(lints.length, "compiler warning")} diagnostics={lints} onShow={onEdit} />
      <DryRun
        result={result}
        filesOf={filesOf}
        commandFor={(chosen) => migrateCommand(draft, chosen)}
        overrides={overrides}
        onChange={setOverrides}
      />
      <QueryState query={workers}>
        {(page) =>
          programs.map((program) => (
            <ProgramChanges
              key={program.file}
              program={program}
              files={programFiles(draft, program)}
              deployed={page.workers}
            />
          ))
        }
      </QueryState>
    </Page>
  );
}
