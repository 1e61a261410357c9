// The menu of bulk actions. Each starts a dry run, shows its result, and then acts on exactly that set.
import { type ReactElement, Suspense, useState } from "react";
import { api } from "../../../api/client";
import { useAction } from "../../../api/useAction";
import { ActionMenu } from "../../../components/ActionMenu";
import { lazyPart } from "../../../components/lazyPart";
import { formatCount } from "../../../lib/format";
import { type InstanceFilter, isUnfiltered } from "../filters/filter";
import { ACTIONS, type BatchAction } from "./actions";
import type { BatchTarget } from "./batch";
import type { DryRun } from "./DryRunDialog";
import { type Candidate, resumeProblem } from "./resumable";
import { useDialogOpener } from "./useDialogOpener";

const DryRunDialog = lazyPart(() => import("./DryRunDialog"));

/** The most instances that a request may list. */
const LISTED_MAX = 1000;

interface BulkActionsProps {
  selected: string[];
  /** Selects the instances if none are ticked. Without it, only ticked instances can be acted on. */
  filter?: InstanceFilter;
  /** The instances that an action would select, if all of them are loaded. */
  candidates?: Candidate[];
  disabledReason?: string;
}

export function BulkActions({ selected, filter, candidates, disabledReason }: BulkActionsProps): ReactElement {
  const [dryRun, setDryRun] = useState<DryRun>();
  // A batch requires a condition, so "everything" is spelled as a start time that always holds.
  const conditions = filter && isUnfiltered(filter) ? { since_ms: 0 } : filter;
  const target: BatchTarget = selected.length > 0 ? { instances: selected } : { filter: conditions };
  const start = useAction(async (action: BatchAction) => {
    setDryRun({ target, batch: await api.POST("/v1/batches", { body: { action, ...target, dry_run: true } }) });
  });
  const [opener, close] = useDialogOpener(() => setDryRun(undefined));
  let reason = disabledReason;
  if (selected.length === 0 && !filter) reason ??= "Select instances first";
  if (selected.length > LISTED_MAX) reason ??= `Select at most ${formatCount(LISTED_MAX)} instances, or use a filter`;
  const notResumable = resumeProblem(candidates, target.filter?.status);
  return (
    <div ref={opener}>
      <ActionMenu
        label={selected.length > 0 || !filter ? "Act on selected" : "Act on all matching"}
        actions={(Object.keys(ACTIONS) as BatchAction[]).map((action) => ({
          label: `${ACTIONS[action].label}…`,
          icon: ACTIONS[action].icon,
          danger: ACTIONS[action].danger,
          permission: action === "erase" ? "erase" : "operate",
          disabledReason: reason ?? (action === "resume" && notResumable),
          onAction: () => start.mutateAsync(action),
        }))}
      />
      <Suspense>{dryRun && <DryRunDialog dryRun={dryRun} onClose={close} />}</Suspense>
    </div>
  );
}
