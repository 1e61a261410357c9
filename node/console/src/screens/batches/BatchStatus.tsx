// The status and the progress of a batch.
import { Progress } from "@mantine/core";
import type { ReactElement } from "react";
import { StatusBadge } from "../../components/StatusBadge";
import { formatCount } from "../../lib/format";
import type { Batch } from "../instances/bulk/batch";

/** A batch completes even if its action failed for some instances, so that case is marked. */
export function BatchStatus({ batch }: { batch: Batch }): ReactElement {
  const hasFailures = batch.status === "completed" && batch.failed > 0;
  return hasFailures ? (
    <StatusBadge status={batch.status} tone="warning" label={`${formatCount(batch.failed)} failed`} />
  ) : (
    <StatusBadge status={batch.status} />
  );
}

export function BatchProgress({ batch }: { batch: Batch }): ReactElement {
  const percent = (count: number): number => (100 * count) / Math.max(batch.selected, 1);
  return (
    <Progress.Root size="lg">
      <Progress.Section value={percent(batch.succeeded)} color="green" aria-label="Succeeded" />
      <Progress.Section value={percent(batch.failed)} color="red" aria-label="Failed" />
      <Progress.Section value={percent(batch.skipped)} color="gray" aria-label="Skipped" />
    </Progress.Root>
  );
}
