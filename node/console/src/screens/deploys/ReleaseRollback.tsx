// Rehearses and performs the return of a project to one of its releases.
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { Undo2 } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { useCan } from "../../api/permissions";
import { notifySuccess, useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { Page } from "../../components/Page";
import { Forbidden } from "../../components/QueryState";
import { troupe } from "../../lib/command";
import { useGo } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { leftBehind, notifyWarnings } from "./deploy";
import { Consequences, DryRun, notReviewed } from "./DryRun";
import { NO_OVERRIDES, overrideFlags, type Overrides } from "./plan";
import { ONCE } from "./queries";
import { Remarks } from "./Remarks";

export function ReleaseRollback({ release: { project, number } }: { release: Schemas["ReleaseView"] }): ReactNode {
  const go = useGo();
  const canDeploy = useCan("deploy");
  const [overrides, setOverrides] = useState(NO_OVERRIDES);
  const rollBack = (isDryRun: boolean): Promise<Schemas["DeployResponse"]> =>
    api.POST("/v1/releases/rollback", { body: { project, to: number, migrate: { dry_run: isDryRun, ...overrides } } });
  const { data, error, isFetching, refetch } = useQuery({
    ...ONCE,
    queryKey: ["deploys", "release-rollback", project, number, overrides],
    queryFn: () => rollBack(true),
    placeholderData: keepPreviousData,
    enabled: canDeploy,
  });
  const start = useAction(() => rollBack(false), {
    onSuccess: (response) => {
      notifySuccess(`Rolled ${project} back to release ${number}`);
      notifyWarnings(leftBehind(response));
      go(paths.deploys(), { replace: true });
    },
    inlineError: true,
  });
  const result = { workers: data && (data.migrated ?? []), error, isRunning: isFetching, repeat: refetch };
  const commandFor = (chosen: Overrides): string =>
    troupe("rollback", "--project", project, "--to", String(number), overrideFlags(chosen));
  return (
    <Page
      title={`Roll back ${project}`}
      breadcrumbs={[
        { label: "Deploys", href: paths.deploys() },
        { label: `${project} ${number}`, href: paths.release(project, number) },
      ]}
      description={`Restores the workers of release ${number}, and moves running instances to them. Nothing has changed yet.`}
      actions={
        <ActionButton
          primary
          label="Roll back"
          icon={Undo2}
          permission="deploy"
          disabledReason={notReviewed(result)}
          command={commandFor(overrides)}
          confirm={{
            title: `Roll ${project} back to release ${number}?`,
            body: <Consequences result={result} overrides={overrides} />,
          }}
          onAction={start.mutateAsync}
        />
      }
    >
      <Remarks warnings={data?.warnings} notes={data?.notes} />
      {canDeploy ? (
        <DryRun
          result={result}
          filesOf={() => []}
          commandFor={commandFor}
          overrides={overrides}
          onChange={setOverrides}
        />
      ) : (
        <Forbidden permission="deploy" />
      )}
    </Page>
  );
}
