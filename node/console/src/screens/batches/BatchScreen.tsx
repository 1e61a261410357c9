// One batch: its selection, its progress and each failure.
import { Alert, Stack, Text } from "@mantine/core";
import { Square } from "lucide-react";
import type { ReactElement } from "react";
import type { Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { type Column, DataTable } from "../../components/DataTable";
import { ErrorCode } from "../../components/ErrorCode";
import { Facts } from "../../components/Facts";
import { InstanceLink } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { Duration, Time } from "../../components/Time";
import { curl, troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { usePathParams } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { ACTIONS } from "../instances/bulk/actions";
import { type Batch, batchTitle, cancelBatch, EFFECTS, useApplyDryRun, useBatch } from "../instances/bulk/batch";
import { Examples } from "../instances/bulk/Examples";
import { FilterSummary } from "../instances/filters/FilterSummary";
import { BatchProgress, BatchStatus } from "./BatchStatus";

const FAILURE_COLUMNS: Column<Schemas["BatchFailure"]>[] = [
  { id: "instance", header: "Instance", minWidth: 110, cell: ({ instance }) => <InstanceLink address={instance} /> },
  { id: "code", header: "Code", width: 180, hideBelow: "sm", cell: ({ code }) => <ErrorCode code={code} /> },
  { id: "message", header: "Error", grow: 3, wrap: true, cell: ({ message }) => message },
];

function Actions({ batch }: { batch: Batch }): ReactElement | null {
  const stop = useAction(cancelBatch, { success: "Stopped the batch", inlineError: true });
  const apply = useApplyDryRun();
  if (batch.status === "running") {
    return (
      <ActionButton
        label="Stop batch"
        icon={Square}
        permission="operate"
        command={troupe("jobs", batch.id, "--cancel")}
        onAction={() => stop.mutateAsync(batch.id)}
        confirm={{ title: "Stop this batch?", body: "It skips the remaining instances. The changes so far remain." }}
        danger
      />
    );
  }
  if (!batch.dry_run || batch.status !== "completed" || batch.selected === 0) return null;
  // A decision is confirmed where its requests are listed: on the command line or through the API.
  if (batch.decision) return null;
  const { icon, danger } = ACTIONS[batch.action];
  const label = batchTitle({ ...batch, dry_run: false });
  return (
    <ActionButton
      label={label}
      icon={icon}
      permission="operate"
      command={curl("POST", "/v1/batches", { action: batch.action, selection: batch.id })}
      onAction={() => apply.mutateAsync(batch)}
      confirm={{ title: `${label}?`, body: EFFECTS[batch.action] }}
      danger={danger}
    />
  );
}

function progressText({ status, selected, succeeded, failed, skipped }: Batch): string {
  if (status === "running" && selected === 0) return "Selecting instances…";
  const rest = selected - succeeded - failed - skipped;
  let text = `${formatCount(succeeded)} succeeded, ${formatCount(failed)} failed`;
  if (skipped > 0) text += `, ${formatCount(skipped)} skipped (nothing to do)`;
  if (rest === 0) return text;
  if (status === "running") return `${text}, ${formatCount(rest)} remaining`;
  return `${text}, ${formatCount(rest)} not processed`;
}

function Details({ batch }: { batch: Batch }): ReactElement {
  const { failures, failed } = batch;
  return (
    <>
      {batch.error && (
        <Alert color="red" title="The batch stopped with an error">
          {batch.error}
        </Alert>
      )}
      {!batch.dry_run && (
        <Section title="Progress">
          <Stack gap="xs">
            <BatchProgress batch={batch} />
            <Text size="sm" role="status">
              {progressText(batch)}
            </Text>
          </Stack>
        </Section>
      )}
      <Section title="Details">
        <Facts
          layout="rows"
          items={[
            { label: "Filter", value: <FilterSummary filter={batch.filter} /> },
            { label: "Decision", value: batch.decision?.action },
            batch.selected > 0 && { label: "Instances", value: <Examples batch={batch} /> },
            {
              label: "Effect",
              value: batch.dry_run ? "None. A dry run only selects instances." : EFFECTS[batch.action],
            },
            { label: "Started", value: <Time ms={batch.started_ms} mode="datetime" /> },
            { label: "Started by", value: batch.started_by },
            { label: "Duration", value: <Duration from={batch.started_ms} to={batch.ended_ms ?? undefined} /> },
          ]}
        />
      </Section>
      {failures.length > 0 && (
        <Section
          title="Failures"
          description={
            failures.length < failed
              ? `The first ${formatCount(failures.length)} of ${formatCount(failed)}.`
              : `The action failed for ${plural(failed, "instance")}.`
          }
          flush
        >
          <DataTable label="Failures" rows={failures} columns={FAILURE_COLUMNS} rowId={({ instance }) => instance} />
        </Section>
      )}
    </>
  );
}

export default function BatchScreen(): ReactElement {
  const { id } = usePathParams("id");
  const query = useBatch(id);
  const batch = query.data;
  return (
    <Page
      title={batch ? batchTitle(batch) : "Batch"}
      breadcrumbs={[{ label: "Batches", href: paths.batches() }]}
      description={`Batch ${id}`}
      badges={batch && <BatchStatus batch={batch} />}
      actions={batch && <Actions batch={batch} />}
    >
      <QueryState query={query}>{(data) => <Details batch={data} />}</QueryState>
    </Page>
  );
}
