// Starts runs for the scheduled times in a past period.
import { SimpleGrid, Text, TextInput } from "@mantine/core";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { useAction } from "../../api/useAction";
import { ConfirmDialog } from "../../components/ConfirmDialog";
import { option, troupe } from "../../lib/command";
import { formatCount, formatTime, plural } from "../../lib/format";
import { useTimeZone } from "../../lib/time";

/** A period in Unix milliseconds. Without `to`, it ends now. */
export interface Range {
  from?: number;
  to?: number;
}

const timestamp = (ms: number | undefined): string | undefined =>
  ms === undefined ? undefined : new Date(ms).toISOString().replace(/\.\d+/, "");

function outcome({ runs, earlier = 0 }: Schemas["ScheduledRuns"]): string {
  if (runs.length === 0) return "The schedule has no times in this period";
  return `Started ${plural(runs.length - earlier, "run")}${earlier > 0 ? `; ${formatCount(earlier)} already existed` : ""}`;
}

interface TimeInputProps {
  label: string;
  initial: number | undefined;
  error?: ReactNode;
  onChange: (ms: number | undefined) => void;
}

function TimeInput({ label, initial, error, onChange }: TimeInputProps): ReactNode {
  const [zone] = useTimeZone();
  return (
    <TextInput
      type="datetime-local"
      label={`${label} (${zone === "utc" ? "UTC" : "local time"})`}
      error={error}
      defaultValue={initial && `${formatTime(initial, zone, "date")}T${formatTime(initial, zone, "minute")}`}
      onChange={({ currentTarget: { value } }) =>
        onChange(Date.parse(zone === "utc" ? `${value}Z` : value) || undefined)
      }
    />
  );
}

export function BackfillDialog({
  name,
  range,
  onClose,
}: {
  name: string;
  range: Range;
  onClose: () => void;
}): ReactNode {
  // The inputs show whole minutes.
  const [from, setFrom] = useState(range.from && range.from - (range.from % 60_000));
  const [to, setTo] = useState(range.to);
  const isReversed = from !== undefined && to !== undefined && to < from;
  const backfill = useAction(
    (from_ms: number) =>
      api.POST("/v1/schedules/{name}/backfill", { params: { path: { name } }, body: { from_ms, to_ms: to } }),
    { success: outcome, inlineError: true },
  );
  return (
    <ConfirmDialog
      opened
      title={`Backfill ${name}`}
      confirmLabel="Start runs"
      command={troupe("schedules", "backfill", name, option("--from", timestamp(from)), option("--to", timestamp(to)))}
      disabled={from === undefined || isReversed}
      onConfirm={() => from !== undefined && backfill.mutateAsync(from)}
      onClose={onClose}
    >
      <Text size="sm" mb="sm">
        Starts a run for each scheduled time in the period that has none, up to 1,000. The runs execute concurrently.
        Without an end, the period ends now.
      </Text>
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <TimeInput label="From" initial={range.from} onChange={setFrom} />
        <TimeInput label="To" initial={range.to} error={isReversed && "The end is before the start"} onChange={setTo} />
      </SimpleGrid>
    </ConfirmDialog>
  );
}
