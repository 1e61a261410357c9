// The chart of turns, starts and failures, for one worker or for all.
import { Group, SegmentedControl } from "@mantine/core";
import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { type ComponentProps, type ReactElement, useCallback } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { Chart } from "../../components/Chart";
import { AppLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { clusterNow, useClock } from "../../lib/clock";
import { formatCount, formatTime, plural } from "../../lib/format";
import { useGo, useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { useTimeZone } from "../../lib/time";
import { useReadableWorkers } from "../instances/counts";
import { SelectFilter } from "../instances/filters/controls";

type Bucket = Schemas["ActivityMinute"];

const MINUTE = 60_000;
const HOUR = { value: "1h", label: "1 h", name: "hour", buckets: 60, bucketMs: MINUTE };
const RANGES = [
  { value: "15m", label: "15 min", name: "15 minutes", buckets: 15, bucketMs: MINUTE },
  HOUR,
  { value: "6h", label: "6 h", name: "6 hours", buckets: 72, bucketMs: 5 * MINUTE },
  { value: "24h", label: "24 h", name: "24 hours", buckets: 96, bucketMs: 15 * MINUTE },
];

interface Series {
  range: typeof HOUR;
  worker: string | undefined;
  buckets: Bucket[];
}

/** Adds the minutes up into buckets, including the empty ones that the node omits. */
async function fetchSeries(range: typeof HOUR, worker: string | undefined, signal: AbortSignal): Promise<Series> {
  const { bucketMs } = range;
  const firstOf = (lastMs: number): number => (Math.floor(lastMs / bucketMs) - range.buckets + 1) * bucketMs;
  const { minutes } = await api.GET("/v1/activity", {
    params: { query: { worker, from_ms: firstOf(clusterNow()) } },
    signal,
  });
  const firstMs = firstOf(Math.max(clusterNow(), minutes.at(-1)?.at_ms ?? 0));
  const buckets = Array.from({ length: range.buckets }, (_, index) => ({
    at_ms: firstMs + index * bucketMs,
    turns: 0,
    starts: 0,
    failures: 0,
  }));
  for (const minute of minutes) {
    const bucket = buckets[Math.floor((minute.at_ms - firstMs) / bucketMs)];
    if (bucket) for (const field of ["turns", "starts", "failures"] as const) bucket[field] += minute[field];
  }
  return { range, worker, buckets };
}

function ActivityChart({ range, worker, buckets }: Series): ReactElement {
  const [zone] = useTimeZone();
  const go = useGo();
  const startedIn = ({ at_ms }: Bucket): string =>
    paths.instances({ worker, since_ms: at_ms, before_ms: at_ms + range.bucketMs });
  const option = useCallback<ComponentProps<typeof Chart>["option"]>(
    (colors) => {
      const bars = { type: "bar", barMaxWidth: 14, barGap: "10%" } as const;
      return {
        grid: { left: 8, right: 8, top: 36, bottom: 4, containLabel: true },
        legend: { top: 0 },
        tooltip: { trigger: "axis" },
        xAxis: { type: "category", data: buckets.map(({ at_ms }) => formatTime(at_ms, zone, "minute")) },
        // Turns usually outnumber the rest by far, so they have their own scale.
        yAxis: [
          { type: "value", minInterval: 1, splitNumber: 3 },
          { type: "value", minInterval: 1, splitNumber: 3, splitLine: { show: false } },
        ],
        series: [
          { ...bars, name: "Starts", color: colors.accent, data: buckets.map(({ starts }) => starts) },
          { ...bars, name: "Failures", color: colors.danger, data: buckets.map(({ failures }) => failures) },
          {
            type: "line",
            name: "Turns (right axis)",
            yAxisIndex: 1,
            color: colors.neutral,
            showSymbol: false,
            lineStyle: { width: 1.5 },
            areaStyle: { opacity: 0.08 },
            silent: true,
            data: buckets.map(({ turns }) => turns),
          },
        ],
      };
    },
    [buckets, zone],
  );
  const rows = buckets
    .filter((bucket) => bucket.turns + bucket.starts + bucket.failures > 0)
    .toReversed()
    .map((bucket) => [
      formatTime(bucket.at_ms, zone),
      formatCount(bucket.turns),
      <AppLink key="starts" href={startedIn(bucket)}>
        {formatCount(bucket.starts)}
      </AppLink>,
      formatCount(bucket.failures),
    ]);
  return (
    <Chart
      label="Activity"
      height={200}
      option={option}
      table={{ columns: ["Time", "Turns", "Starts", "Failures"], rows }}
      onClick={({ dataIndex }) => buckets[dataIndex] && go(startedIn(buckets[dataIndex]))}
    />
  );
}

function summary({ range, buckets }: Series): string {
  const total = (field: keyof Bucket, noun: string): string =>
    plural(
      buckets.reduce((sum, bucket) => sum + bucket[field], 0),
      noun,
    );
  return `${total("turns", "turn")}, ${total("starts", "start")} and ${total("failures", "failure")} in the last ${range.name}`;
}

export function Activity(): ReactElement {
  const [params, setParams] = useUrlState();
  const workers = useReadableWorkers();
  const range = RANGES.find(({ value }) => value === params.range) ?? HOUR;
  const worker = params.worker || undefined;
  const clock = useClock();
  const query = useQuery({
    // Long ranges are polled rarely, so a jump of the clock changes the key.
    queryKey: ["overview", "activity", range.value, worker, clock(0)],
    queryFn: ({ signal }) => fetchSeries(range, worker, signal),
    refetchInterval: POLL_MS * (range.bucketMs / MINUTE),
    placeholderData: keepPreviousData,
  });
  return (
    <Section
      title="Activity"
      description={query.data && summary(query.data)}
      actions={
        <Group gap="xs">
          <SelectFilter param="worker" label="Worker" placeholder="All workers" options={workers} />
          <SegmentedControl
            aria-label="Time range"
            data={RANGES.map(({ value, label }) => ({ value, label }))}
            value={range.value}
            onChange={(value) => setParams({ range: value === HOUR.value ? null : value })}
          />
        </Group>
      }
    >
      <QueryState query={query} rows={5}>
        {(series) => <ActivityChart {...series} />}
      </QueryState>
    </Section>
  );
}
