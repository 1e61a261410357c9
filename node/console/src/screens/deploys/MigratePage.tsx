// Reviews and starts a migration to a stored version of a worker. A rollback is one to the previous version.
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { ArrowRightLeft, Undo2 } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api } from "../../api/client";
import { localError } from "../../api/errors";
import { useCan } from "../../api/permissions";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { ProgramHash } from "../../components/links";
import { Page } from "../../components/Page";
import { Forbidden } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { troupe } from "../../lib/command";
import { useGo } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { Consequences, DryRun, type DryRunProps, notReviewed } from "./DryRun";
import { ONCE, useCancelOnLeave, useMigration, useVersion, useVersions } from "./queries";
import { NO_OVERRIDES, overrideFlags, type Overrides } from "./plan";
import { DiffFromVersion } from "./SourceDiff";

interface ReviewProps extends Omit<DryRunProps, "filesOf" | "commandFor"> {
  name: string;
  /** The target version. For a rollback, the dry run determines it. */
  hash: string | undefined;
  isRollback?: boolean;
}

function Review({ name, hash, isRollback, ...dryRun }: ReviewProps): ReactNode {
  const go = useGo();
  const canDeploy = useCan("deploy");
  const target = useVersion(name, hash).data;
  const versions = useVersions(name).data?.versions ?? [];
  const current = versions.find((version) => version.current)?.program;
  const isCurrent = target?.program === current;
  // The differences that matter are those from the version that most instances leave.
  const [mostUsed] = versions.filter((version) => !version.current).toSorted((a, b) => b.running - a.running);
  const base = isCurrent ? mostUsed?.program : current;
  const start = useAction(
    () => api.POST("/v1/migrations", { body: { worker: name, program: hash, ...dryRun.overrides } }),
    {
      onSuccess: (job) => go(paths.migration(job.id), { replace: true }),
      inlineError: true,
    },
  );
  const verb = isRollback ? "Roll back" : "Migrate";
  const command = isRollback ? ["rollback", name] : ["migrate", name, "--to", hash?.slice(0, 12)];
  const commandFor = (overrides: Overrides): string => troupe(command, overrideFlags(overrides));
  return (
    <Page
      title={`${verb} ${name}`}
      breadcrumbs={[
        { label: "Deploys", href: paths.deploys() },
        { label: name, href: paths.worker(name) },
      ]}
      description={
        target && (
          <>
            {isCurrent
              ? "Moves running instances to the deployed version "
              : "Moves new runs and running instances to version "}
            <ProgramHash hash={target.program} worker={name} />. Nothing has changed yet.
          </>
        )
      }
      actions={
        <ActionButton
          primary
          label={verb}
          icon={isRollback ? Undo2 : ArrowRightLeft}
          permission="deploy"
          disabledReason={notReviewed(dryRun.result)}
          command={commandFor(dryRun.overrides)}
          confirm={{ title: `${verb} ${name} to ${hash?.slice(0, 8)}?`, body: <Consequences {...dryRun} /> }}
          onAction={start.mutateAsync}
        />
      }
    >
      {canDeploy ? (
        <DryRun {...dryRun} commandFor={commandFor} filesOf={() => target?.files ?? []} />
      ) : (
        <Forbidden permission="deploy" />
      )}
      {target && base && (
        <Section flush title="Source changes" description={`From ${base.slice(0, 8)} to ${target.program.slice(0, 8)}`}>
          <DiffFromVersion name={name} hash={base} files={target.files} />
        </Section>
      )}
    </Page>
  );
}

export function MigratePage({ name, hash }: { name: string; hash: string }): ReactNode {
  const [overrides, setOverrides] = useState(NO_OVERRIDES);
  const started = useQuery({
    ...ONCE,
    queryKey: ["deploys", "dry-run", name, hash, overrides],
    queryFn: () => api.POST("/v1/migrations", { body: { worker: name, program: hash, dry_run: true, ...overrides } }),
    enabled: useCan("deploy"),
  });
  const { data: job, error } = useMigration(started.data?.id);
  useCancelOnLeave(started.data?.id);
  const hasStopped = job?.status === "failed" || job?.status === "cancelled";
  const failure = hasStopped ? localError(400, "The dry run has failed", job.error ?? "It was cancelled.") : null;
  const result = {
    workers: job?.status === "completed" ? job.migrated : undefined,
    error: started.error ?? error ?? failure,
    isRunning: started.isFetching || (!started.error && !error && (!job || job.status === "running")),
    repeat: started.refetch,
  };
  return <Review name={name} hash={hash} result={result} overrides={overrides} onChange={setOverrides} />;
}

export function RollbackPage({ name }: { name: string }): ReactNode {
  const [overrides, setOverrides] = useState(NO_OVERRIDES);
  const { data, error, isFetching, refetch } = useQuery({
    ...ONCE,
    queryKey: ["deploys", "rollback", name, overrides],
    queryFn: ({ signal }) =>
      api.POST("/v1/programs/{name}/rollback", {
        params: { path: { name } },
        body: { dry_run: true, ...overrides },
        signal,
      }),
    placeholderData: keepPreviousData,
    enabled: useCan("deploy"),
  });
  const result = { workers: data && (data.migrated ?? []), error, isRunning: isFetching, repeat: refetch };
  return (
    <Review
      isRollback
      name={name}
      hash={data?.served.program}
      result={result}
      overrides={overrides}
      onChange={setOverrides}
    />
  );
}
