// One schedule: its times, its actions, the times that it missed and its recent runs.
import { Group, Text } from "@mantine/core";
import { useInfiniteQuery } from "@tanstack/react-query";
import { CalendarClock, History, Pause, Play, Zap } from "lucide-react";
import { type ReactNode, useState } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { useAction } from "../../api/useAction";
import { ActionButton } from "../../components/ActionButton";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { Facts } from "../../components/Facts";
import { AppLink, InstanceLink } from "../../components/links";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Duration, Time } from "../../components/Time";
import { clusterNow } from "../../lib/clock";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { paths } from "../../lib/paths";
import { BackfillDialog, type Range } from "./BackfillDialog";
import { describeCron } from "./cron";

type Props = { schedule: Schemas["ScheduleView"] };
type BackfillProps = Props & { onBackfill: (range: Range) => void };

const DAY_MS = 86_400_000;
const REASONS: Record<string, string> = {
  unavailable: "The shard was unavailable",
  overlap: "An earlier run was still active",
  paused: "The schedule was paused",
};

export function LastRun({ schedule: { name, last, last_status, left_out_for } }: Props): ReactNode {
  if (!last) return "—";
  const time = <Time ms={Date.parse(last)} />;
  return (
    <Group component="span" gap="0 8px">
      {last_status ? <AppLink href={paths.instance(name, last)}>{time}</AppLink> : time}
      <StatusBadge status={last_status ?? (left_out_for ? "skipped" : "no run")} />
    </Group>
  );
}

function Actions({ schedule: { name, paused }, onBackfill }: BackfillProps): ReactNode {
  const init = { params: { path: { name } } };
  const verb = paused ? "resume" : "pause";
  const toggle = useAction(() => api.POST(`/v1/schedules/{name}/${verb}`, init), {
    success: (schedule) => `${schedule.paused ? "Paused" : "Resumed"} the schedule of ${name}`,
  });
  const trigger = useAction(() => api.POST("/v1/schedules/{name}/trigger", init), {
    success: ({ runs, earlier }) => (earlier ? `${runs.join()} already exists` : `Started ${runs.join()}`),
    inlineError: true,
  });
  const shared = { permission: "operate", worker: name, size: "xs" } as const;
  return (
    <>
      <ActionButton
        {...shared}
        label="Trigger"
        icon={Zap}
        command={troupe("schedules", "trigger", name)}
        confirm={{
          title: `Start a run of ${name} now?`,
          body: "The run starts even if an earlier one is still active.",
        }}
        onAction={trigger.mutateAsync}
      />
      <ActionButton
        {...shared}
        label="Backfill"
        icon={History}
        onAction={() => onBackfill({ from: clusterNow() - DAY_MS })}
      />
      <ActionButton
        {...shared}
        label={paused ? "Resume" : "Pause"}
        icon={paused ? Play : Pause}
        command={troupe("schedules", verb, name)}
        onAction={toggle.mutateAsync}
      />
    </>
  );
}

function MissedTimes({ schedule: { name, missed = [] }, onBackfill }: BackfillProps): ReactNode {
  if (missed.length === 0) return null;
  const columns: Column<Schemas["MissedView"]>[] = [
    {
      id: "first",
      header: "From",
      minWidth: 160,
      cell: ({ first }) => <Time ms={Date.parse(first)} mode="datetime" />,
    },
    {
      id: "last",
      header: "To",
      minWidth: 160,
      hideBelow: "sm",
      cell: ({ last }) => <Time ms={Date.parse(last)} mode="datetime" />,
    },
    { id: "count", header: "Times", width: 60, cell: ({ count }) => formatCount(count) },
    { id: "reason", header: "Reason", hideBelow: "xs", wrap: true, cell: ({ reason }) => REASONS[reason] ?? reason },
    {
      id: "actions",
      header: "",
      width: 90,
      cell: ({ first, last }) => (
        <ActionButton
          size="xs"
          label="Backfill"
          permission="operate"
          worker={name}
          onAction={() => onBackfill({ from: Date.parse(first), to: Date.parse(last) })}
        />
      ),
    },
  ];
  return (
    <Section flush title="Missed times" description="A range stays listed until one backfill covers all of it.">
      <DataTable
        label="Missed times"
        rows={missed.toReversed()}
        columns={columns}
        rowId={({ first }) => first}
        maxHeight={256}
      />
    </Section>
  );
}

const RUN_COLUMNS: Column<Schemas["InstanceSummary"]>[] = [
  {
    id: "run",
    header: "Run",
    grow: 2,
    cell: ({ name, key }) => <AppLink href={paths.instance(name, key)}>{key}</AppLink>,
  },
  { id: "status", header: "Status", width: 124, cell: ({ status }) => <StatusBadge status={status} /> },
  { id: "error", header: "Error", grow: 2, hideBelow: "md", cell: ({ error }) => error?.message },
  { id: "started", header: "Started", hideBelow: "xs", cell: (run) => <Time ms={run.started_ms} /> },
  {
    id: "duration",
    header: "Duration",
    align: "right",
    hideBelow: "sm",
    cell: (run) => <Duration from={run.started_ms} to={run.ended_ms} />,
  },
];

function RecentRuns({ name }: { name: string }): ReactNode {
  const query = useInfiniteQuery({
    queryKey: ["schedules", "runs", name],
    queryFn: ({ signal, pageParam }) =>
      api.GET("/v1/workers/{name}/instances", {
        params: { path: { name }, query: { order: "newest", cursor: pageParam } },
        signal,
      }),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
    refetchInterval: POLL_MS,
  });
  return (
    <Section
      flush
      title="Recent runs"
      actions={
        <AppLink href={paths.instances({ worker: name })} fz="sm">
          All instances
        </AppLink>
      }
    >
      <QueryState query={query} rows={2}>
        {({ pages }) => (
          <DataTable
            label="Recent runs"
            rows={pages.flatMap((page) => page.instances)}
            columns={RUN_COLUMNS}
            rowId={({ key }) => key}
            rowHref={({ key }) => paths.instance(name, key)}
            more={query}
            maxHeight={376}
            empty={
              <EmptyState
                icon={CalendarClock}
                title="No runs are retained"
                command={troupe("schedules", "trigger", name)}
              />
            }
          />
        )}
      </QueryState>
    </Section>
  );
}

export function ScheduleDetails({ schedule }: Props): ReactNode {
  const { name, paused, next, left_out_for } = schedule;
  const { words, expression, zone } = describeCron(schedule.schedule);
  const [range, setRange] = useState<Range>();
  const nextRun = next ? <Time ms={Date.parse(next)} mode="datetime" /> : "none";
  return (
    <>
      <Section title={name} description={words} actions={<Actions schedule={schedule} onBackfill={setRange} />}>
        <Facts
          items={[
            { label: "Expression", value: <span className="mono">{expression}</span> },
            { label: "Time zone", value: zone },
            { label: "Next run", value: paused ? "none while paused" : nextRun },
            { label: "Last scheduled run", value: <LastRun schedule={schedule} /> },
            { label: "Worker", value: <AppLink href={paths.worker(name)}>Versions and source</AppLink> },
          ]}
        />
        {left_out_for && (
          <Text size="sm" mt="sm">
            The last time was skipped because <InstanceLink address={left_out_for} /> was still active.
          </Text>
        )}
      </Section>
      <MissedTimes schedule={schedule} onBackfill={setRange} />
      <RecentRuns name={name} />
      {range && <BackfillDialog name={name} range={range} onClose={() => setRange(undefined)} />}
    </>
  );
}
