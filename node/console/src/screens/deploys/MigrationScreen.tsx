// The progress and outcome of a migration. The parameter `with` lists further migrations of the same deploy.
import { Alert, Progress, Stack, Text } from "@mantine/core";
import { ArrowRightLeft, Ban, CircleAlert, SearchX } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { EmptyState } from "../../components/EmptyState";
import { ErrorText } from "../../components/ErrorAlert";
import { Facts } from "../../components/Facts";
import { AppLink, ProgramHash } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Duration, Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { useGo, usePathParams, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { statusTone, TONE_COLORS } from "../../lib/status";
import { summarize } from "./DryRun";
import { MigrationReport, Proceed } from "./MigrationReport";
import { neededRisks, totals, warningNote } from "./plan";
import { useMigration, useVersion } from "./queries";

type Job = Schemas["MigrationView"];

function outcome(job: Job): string {
  if (job.dry_run) return job.status === "completed" ? summarize(job.migrated, job) : "The dry run has not completed.";
  const moved = plural(job.moved, "instance");
  if (job.status === "running") return `Migrated ${moved} so far.`;
  if (job.status !== "completed")
    return `Stopped early. ${job.moved > 0 ? `At least ${moved} migrated before that.` : "Some instances may have migrated."}`;
  const restarted = job.migrated.reduce((sum, worker) => sum + (worker.restarted ?? 0), 0);
  const { blocked } = totals(job.migrated);
  return [
    `Migrated ${moved}${warningNote(job.migrated.flatMap(({ warnings }) => warnings ?? []))}.`,
    restarted > 0 ? ` Restarted ${formatCount(restarted)}.` : "",
    blocked > 0 ? ` ${formatCount(blocked)} could not be migrated.` : "",
  ].join("");
}

function JobAction({ job }: { job: Job }): ReactNode {
  const go = useGo();
  const cancel = useAction(() => api.DELETE("/v1/migrations/{job}", { params: { path: { job: job.id } } }), {
    inlineError: true,
  });
  if (job.status === "running") {
    const body =
      "Migrated instances keep the new version, and the others keep theirs. The deployed version does not change.";
    return (
      <ActionButton
        danger
        size="xs"
        label="Cancel migration"
        icon={Ban}
        permission="deploy"
        command={troupe("jobs", job.id, "--cancel")}
        confirm={{ title: `Cancel the migration of ${job.worker}?`, body }}
        onAction={cancel.mutateAsync}
      />
    );
  }
  if (job.status === "completed" && job.migrated.every(({ waits }) => waits.length === 0)) return null;
  return (
    <ActionButton
      size="xs"
      label="Review remaining instances"
      icon={ArrowRightLeft}
      permission="deploy"
      onAction={() => go(paths.worker(job.worker, { migrate: job.program }))}
    />
  );
}

function JobSection({ job }: { job: Job }): ReactNode {
  const files = useVersion(job.worker, job.program).data?.files ?? [];
  const risks = neededRisks(job.migrated.flatMap(({ waits }) => waits));
  const percent = job.status === "completed" ? 100 : Math.floor((100 * job.shards_done) / Math.max(job.shards, 1));
  return (
    <Section
      flush
      title={
        <>
          <AppLink href={paths.worker(job.worker)} mr={8}>
            {job.worker}
          </AppLink>{" "}
          <StatusBadge status={job.status} /> {job.dry_run && <StatusBadge status="dry run" />}
        </>
      }
      actions={<JobAction job={job} />}
    >
      <Stack p="md" gap="sm">
        <Text component="output" fw={500}>
          {outcome(job)}
        </Text>
        <Progress
          value={percent}
          color={totals(job.migrated).blocked > 0 ? "yellow" : TONE_COLORS[statusTone(job.status)]}
          aria-label={`Progress of ${job.worker}`}
        />
        {job.error && (
          <Alert color="red" icon={<CircleAlert size={16} />}>
            <ErrorText text={job.error} />
          </Alert>
        )}
        <Facts
          items={[
            { label: "To version", value: <ProgramHash hash={job.program} worker={job.worker} /> },
            { label: "Progress", value: `${percent}%` },
            { label: "Started", value: <Time ms={job.started_ms} mode="datetime" /> },
            { label: "Started by", value: job.started_by },
            { label: "Duration", value: <Duration from={job.started_ms} to={job.ended_ms} /> },
            {
              label: "Instances",
              value: (
                <AppLink href={paths.instances({ worker: job.worker, program: job.program })}>On this version</AppLink>
              ),
            },
          ]}
        />
      </Stack>
      <MigrationReport workers={job.migrated} filesOf={() => files} dryRun={job.dry_run} restart={job.restart} />
      {risks.length > 0 && !job.restart && (
        <Proceed command={troupe("migrate", job.worker, "--to", job.program.slice(0, 12), "--accept", risks.join(","))}>
          <Text span inherit c="dimmed">
            If this migration had overrides, add them too.
          </Text>
        </Proceed>
      )}
    </Section>
  );
}

function Migration({ id }: { id: string }): ReactNode {
  return (
    <QueryState
      query={useMigration(id)}
      notFound={
        <EmptyState
          icon={SearchX}
          title="This migration does not exist or is no longer retained"
          command={troupe("jobs")}
        />
      }
    >
      {(job) => <JobSection job={job} />}
    </QueryState>
  );
}

export default function MigrationScreen(): ReactNode {
  const { id } = usePathParams("id");
  const [params] = useUrlState();
  const ids = new Set([id, ...(params.with?.split(",") ?? [])]);
  return (
    <Page
      title="Migration"
      breadcrumbs={[{ label: "Deploys", href: paths.deploys() }]}
      description="The cluster performs the migration. It continues if you close this tab or a node fails."
    >
      {[...ids].map((job) => (
        <Migration key={job} id={job} />
      ))}
    </Page>
  );
}
