// The schedules of the deployed workers, with the details of the selected one.
import { Group, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { CalendarClock } from "lucide-react";
import type { ReactNode } from "react";
import { api, type Schemas } from "../../api/client";
import { POLL_MS } from "../../api/queries";
import { type Column, DataTable } from "../../components/DataTable";
import { EmptyState } from "../../components/EmptyState";
import { AppLink } from "../../components/links";
import { Page } from "../../components/Page";
import { QueryState } from "../../components/QueryState";
import { Section } from "../../components/Section";
import { StatusBadge } from "../../components/StatusBadge";
import { Time } from "../../components/Time";
import { troupe } from "../../lib/command";
import { formatCount } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { paths } from "../../lib/paths";
import { describeCron } from "./cron";
import { LastRun, ScheduleDetails } from "./ScheduleDetails";

type Schedule = Schemas["ScheduleView"];

function Missed({ schedule: { missed = [] } }: { schedule: Schedule }): ReactNode {
  const count = missed.reduce((sum, range) => sum + range.count, 0);
  return count > 0 ? <StatusBadge status="missed" tone="warning" label={formatCount(count)} /> : 0;
}

const COLUMNS: Column<Schedule>[] = [
  {
    id: "worker",
    header: "Worker",
    cell: ({ name }) => (
      <AppLink href={paths.schedules({ name })} fw={500}>
        {name}
      </AppLink>
    ),
  },
  {
    id: "status",
    header: "Status",
    width: 100,
    cell: ({ paused }) => <StatusBadge status={paused ? "paused" : "active"} />,
  },
  {
    id: "schedule",
    header: "Schedule",
    grow: 2.5,
    hideBelow: "sm",
    wrap: true,
    cell: ({ schedule }) => {
      const { words, zone } = describeCron(schedule);
      return (
        <Group gap="0 8px">
          {words}
          <Text span inherit c="dimmed">
            {zone}
          </Text>
        </Group>
      );
    },
  },
  {
    id: "next",
    header: "Next run",
    width: 96,
    cell: ({ next, paused }) => <Time ms={next && !paused ? Date.parse(next) : null} />,
  },
  {
    id: "last",
    header: "Last run",
    minWidth: 190,
    hideBelow: "lg",
    cell: (schedule) => <LastRun schedule={schedule} />,
  },
  {
    id: "missed",
    header: "Missed",
    width: 90,
    align: "right",
    hideBelow: "xs",
    cell: (schedule) => <Missed schedule={schedule} />,
  },
];

export default function SchedulesScreen(): ReactNode {
  const [params, setParams] = useUrlState();
  const query = useQuery({
    queryKey: ["schedules", "list"],
    queryFn: ({ signal }) => api.GET("/v1/schedules", { signal }),
    refetchInterval: POLL_MS,
  });
  const all = query.data?.schedules ?? [];
  const selected = params.name ? all.find(({ name }) => name === params.name) : all[0];
  return (
    <Page
      title="Schedules"
      description="Workers that start a run at each time that matches a cron expression. The schedules that an actor sets are on its State tab."
    >
      <Section flush>
        <QueryState query={query}>
          {({ schedules }) => (
            <DataTable
              label="Schedules"
              rows={schedules}
              columns={COLUMNS}
              rowId={({ name }) => name}
              activeId={selected?.name}
              onRowClick={({ name }) => setParams({ name })}
              maxHeight={336}
              empty={
                <EmptyState icon={CalendarClock} title="No worker has a schedule" command={troupe("deploy", "FILE")}>
                  Give a worker the option <code className="mono">schedule: &quot;0 6 * * *&quot;</code>, and deploy it.
                </EmptyState>
              }
            />
          )}
        </QueryState>
      </Section>
      {selected && <ScheduleDetails key={selected.name} schedule={selected} />}
    </Page>
  );
}
