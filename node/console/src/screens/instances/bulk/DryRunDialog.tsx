// Shows the result of a dry run, and asks before acting on exactly that set.
import { Alert, Group, Loader, Stack, Text } from "@mantine/core";
import type { ReactElement } from "react";
import { notifyError } from "../../../api/useAction";
import { ConfirmDialog } from "../../../components/ConfirmDialog";
import { ErrorAlert } from "../../../components/ErrorAlert";
import { Facts } from "../../../components/Facts";
import { plural } from "../../../lib/format";
import { FilterSummary } from "../filters/FilterSummary";
import { ACTIONS } from "./actions";
import { type Batch, batchCommand, type BatchTarget, cancelBatch, EFFECTS, useApplyDryRun, useBatch } from "./batch";
import { Examples } from "./Examples";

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

export interface DryRun {
  batch: Batch;
  target: BatchTarget;
}

export default function DryRunDialog({ dryRun, onClose }: { dryRun: DryRun; onClose: () => void }): ReactElement {
  const query = useBatch(dryRun.batch.id);
  const batch = query.data ?? dryRun.batch;
  const apply = useApplyDryRun();
  const { label, danger } = ACTIONS[batch.action];
  const isReady = batch.status === "completed" && batch.selected > 0;
  const repeated = Object.entries(batch.repeated_calls ?? {}).map(([call, count]) => `${call} × ${count}`);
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
            { label: "Effect", value: EFFECTS[batch.action] },
            repeated.length > 0 && {
              label: "Repeated calls",
              value: repeated.join(", ") + (batch.selected > 100 ? " (in the first 100 instances)" : ""),
            },
          ]}
        />
      </Stack>
    </ConfirmDialog>
  );
}
