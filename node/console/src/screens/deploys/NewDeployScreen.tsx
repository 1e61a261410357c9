// Prepares a deploy from uploaded files, or from the source of the version that `worker` and `version` name.
import { useMutation } from "@tanstack/react-query";
import { useBlocker } from "@tanstack/react-router";
import { ArrowRight } from "lucide-react";
import { type ReactNode, useRef, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { toProblem } from "../../api/errors";
import { useCan } from "../../api/permissions";
import { ActionButton } from "../../components/ActionButton";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Page } from "../../components/Page";
import { Forbidden, QueryState } from "../../components/QueryState";
import { troupe } from "../../lib/command";
import { useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { DeployReview } from "./DeployReview";
import { Diagnostics, locate } from "./Diagnostics";
import { deployArguments, type Draft, hasManifest, toRequest, variableLines } from "./draft";
import { DraftEditor } from "./DraftEditor";
import type { Location } from "./plan";
import { useVersion } from "./queries";

/** Asks before the user leaves the screen, because a draft exists only in this tab. */
function LeaveGuard({ hasChanges }: { hasChanges: () => boolean }): ReactNode {
  const { status, proceed, reset } = useBlocker({
    shouldBlockFn: ({ current, next }) => current.pathname !== next.pathname && hasChanges(),
    enableBeforeUnload: hasChanges,
    withResolver: true,
  });
  if (status !== "blocked") return null;
  return (
    <ConfirmDialog
      opened
      danger
      title="Discard this deploy?"
      confirmLabel="Discard"
      onConfirm={proceed}
      onClose={reset}
    >
      The files that you added or edited have not been deployed.
    </ConfirmDialog>
  );
}

interface SourceStepProps {
  draft: Draft;
  onChange: (draft: Draft) => void;
  onCompiled: (draft: Draft, response: Schemas["DeployResponse"]) => void;
  onShow: (location: Location) => void;
}

function SourceStep({ draft, onChange, onCompiled, onShow }: SourceStepProps): ReactNode {
  const check = useMutation({
    mutationFn: async (checked: Draft) =>
      api.POST("/v1/programs", { body: { ...toRequest(checked), migrate: { dry_run: true } } }),
    onSuccess: (response, checked) => onCompiled(checked, response),
  });
  const diagnostics = (check.error && toProblem(check.error).diagnostics) ?? [];
  const missing =
    draft.entries.length === 0 &&
    !hasManifest(draft) &&
    (draft.files.length > 0 ? "Choose an entry file" : "Add a script first");
  return (
    <Page
      title="New deploy"
      breadcrumbs={[{ label: "Deploys", href: paths.deploys() }]}
      description="Add or edit the source, and then review the changes."
      actions={
        <ActionButton
          primary
          label="Review changes"
          icon={ArrowRight}
          permission="deploy"
          disabledReason={missing}
          command={missing ? undefined : troupe("deploy", deployArguments(draft), "--dry-run")}
          onAction={() => check.mutateAsync(draft)}
        />
      }
    >
      <Diagnostics title="The script does not compile" diagnostics={diagnostics} onShow={onShow} />
      {diagnostics.length === 0 && <ErrorAlert error={check.error} />}
      <DraftEditor
        draft={draft}
        onChange={onChange}
        errors={diagnostics.flatMap((text) => locate(text) ?? [])}
        onSubmit={() => missing || check.mutate(draft)}
      />
    </Page>
  );
}

function Steps({ initial }: { initial: Draft }): ReactNode {
  const [params, setParams] = useUrlState();
  const [draft, setDraft] = useState(initial);
  const [compiled, setCompiled] = useState<{ draft: Draft; response: Schemas["DeployResponse"] }>();
  const hasChanges = useRef(false);
  const edit = (location?: Location): void => setParams({ step: null, ...location }, { replace: true });
  return (
    <>
      <LeaveGuard hasChanges={() => hasChanges.current} />
      {params.step === "review" && compiled?.draft === draft ? (
        <DeployReview
          draft={draft}
          first={compiled.response}
          onEdit={edit}
          onDeployed={() => (hasChanges.current = false)}
        />
      ) : (
        <SourceStep
          draft={draft}
          onShow={edit}
          onChange={(changed) => {
            hasChanges.current = changed.files.length > 0;
            setDraft(changed);
          }}
          onCompiled={(checked, response) => {
            setCompiled({ draft: checked, response });
            setParams({ step: "review" });
          }}
        />
      )}
    </>
  );
}

export default function NewDeployScreen(): ReactNode {
  const [{ worker, version }] = useUrlState();
  const canDeploy = useCan("deploy");
  const query = useVersion(worker ?? "", worker && version);
  const { data } = query;
  if (!canDeploy) {
    return (
      <Page title="New deploy">
        <Forbidden permission="deploy" />
      </Page>
    );
  }
  if (worker && version && !data) {
    return (
      <Page title="New deploy">
        <QueryState query={query}>{() => null}</QueryState>
      </Page>
    );
  }
  // Without its manifest, the script would lose its variables and webhooks.
  const files = [...(data?.files ?? []), ...(data?.manifest ? [data.manifest] : [])];
  const variables = variableLines(data?.variables ?? {});
  return (
    <Steps key={data?.program} initial={{ files, entries: data ? [data.file] : [], environment: "", variables }} />
  );
}
