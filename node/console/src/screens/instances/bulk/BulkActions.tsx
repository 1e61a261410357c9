// The menu of bulk actions. Each starts a dry run, shows its result, and then acts on exactly that set.
import { Alert, Group, Loader, Stack, Text } from "@mantine/core";
import { type ReactElement, useState } from "react";
import { api } from "../../../api/client";
import { notifyError, useAction } from "../../../api/useAction";
import { ActionMenu } from "../../../components/ActionMenu";
import { ConfirmDialog } from "../../../components/ConfirmDialog";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { Facts } from "../../../components/Facts";
import { formatCount, plural } from "../../../lib/format";
import type { InstanceFilter } from "../filters/filter";
import { FilterSummary } from "../filters/FilterSummary";
import {
  ACTIONS,
  type Batch,
  type BatchAction,
  batchCommand,
  type BatchTarget,
  cancelBatch,
  useApplyDryRun,
  useBatch,
} from "./batch";
import { Examples } from "./Examples";
import { useDialogOpener } from "./useDialogOpener";

/** The most instances that a request may list. */
const LISTED_MAX = 1000;

function DryRunResult({ batch }: { batch: Batch }): ReactElement {
  if (batch.status === "running") {
    return (
      <Group gap="xs">
        <Loader size="xs" />
        <Text size="sm">Counting instances…</Text>
      </Group>
    );
  }
  if (batch.status !== "completed") {
    return <Alert color="red">{batch.error ?? "The dry run was cancelled."}</Alert>;
  }
  if (batch.selected === 0) return <Text size="sm">No instances match, so there is nothing to do.</Text>;
  return (
    <Text size="sm">
      The dry run selected <b>{plural(batch.selected, "instance")}</b>. The action applies to exactly this set.
    </Text>
  );
}

interface DryRun {
  batch: Batch;
  target: BatchTarget;
}

function DryRunDialog({ dryRun, onClose }: { dryRun: DryRun; onClose: () => void }): ReactElement {
  const query = useBatch(dryRun.batch.id);
  const batch = query.data ?? dryRun.batch;
  const apply = useApplyDryRun();
  const { label, danger, effect } = ACTIONS[batch.action];
  const isReady = batch.status === "completed" && batch.selected > 0;
  const close = (): void => {
    if (batch.status === "running") cancelBatch(batch.id).catch(notifyError);
    onClose();
  };
  return (
    <ConfirmDialog
      opened
      onClose={close}
      title={`${label} instances`}
      confirmLabel={isReady ? `${label} ${plural(batch.selected, "instance")}` : `${label} instances`}
      onConfirm={() => apply.mutateAsync(batch)}
      command={batchCommand(batch.action, dryRun.target)}
      danger={danger}
      disabled={!isReady}
      size="lg"
    >
      <Stack gap="md">
        <div role="status">
          <DryRunResult batch={batch} />
        </div>
        <ErrorAlert error={query.error} onRetry={() => void query.refetch()} />
        <Facts
          layout="rows"
          items={[
            { label: "Filter", value: <FilterSummary filter={batch.filter} /> },
            isReady && { label: "Instances", value: <Examples batch={batch} /> },
            { label: "Effect", value: effect },
          ]}
        />
      </Stack>
    </ConfirmDialog>
  );
}

interface BulkActionsProps {
  selected: string[];
  /** Selects the instances if none are ticked. Without it, only ticked instances can be acted on. */
  filter?: InstanceFilter;
  disabledReason?: string;
}

export function BulkActions({ selected, filter, disabledReason }: BulkActionsProps): ReactElement {
  const [dryRun, setDryRun] = useState<DryRun>();
  const target: BatchTarget = selected.length > 0 ? { instances: selected } : { filter };
  const start = useAction(async (action: BatchAction) => {
    setDryRun({ target, batch: await api.POST("/v1/batches", { body: { action, ...target, dry_run: true } }) });
  });
  const [opener, close] = useDialogOpener(() => setDryRun(undefined));
  let reason = disabledReason;
  if (selected.length === 0 && !filter) reason ??= "Select instances first";
  if (selected.length > LISTED_MAX) reason ??= `Select at most ${formatCount(LISTED_MAX)} instances, or use a filter`;
  return (
    <div ref={opener}>
      <ActionMenu
        label={selected.length > 0 || !filter ? "Act on selected" : "Act on all matching"}
        actions={(Object.keys(ACTIONS) as BatchAction[]).map((action) => ({
          label: `${ACTIONS[action].label}…`,
          icon: ACTIONS[action].icon,
          danger: ACTIONS[action].danger,
          permission: "operate",
          disabledReason: reason,
          onAction: () => start.mutateAsync(action),
        }))}
      />
      {dryRun && <DryRunDialog dryRun={dryRun} onClose={close} />}
    </div>
  );
}
