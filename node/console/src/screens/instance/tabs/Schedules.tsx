// The schedules of an actor, which the runtime keeps in a named state.
import { Text } from "@mantine/core";
import type { ReactNode } from "react";
import { type Column, DataTable } from "../../../components/DataTable";
import { Time } from "../../../components/Time";
import { formatDuration } from "../../../lib/format";
import { describeCron } from "../../schedules/cron";

interface Schedule {
  name: string;
  method: string;
  cron?: string;
  timeZone?: string;
  every?: number;
  /** `null` once the last time has been sent. */
  next: string | null;
}

function isSchedule(value: unknown): value is Omit<Schedule, "name"> {
  const { method, args, next } = (value ?? {}) as Record<string, unknown>;
  return typeof method === "string" && Array.isArray(args) && (next === null || typeof next === "string");
}

/** Returns the schedules in a state, or `undefined` if it is another state. A script may use the same name. */
export function schedulesIn(name: string | null | undefined, state: unknown): Schedule[] | undefined {
  if (name !== "schedules" || typeof state !== "object" || state === null || Array.isArray(state)) return undefined;
  const entries = Object.entries(state);
  if (!entries.every(([, value]) => isSchedule(value))) return undefined;
  return entries.map(([key, value]) => ({ ...(value as Schedule), name: key }));
}

function When({ cron, timeZone = "UTC", every }: Schedule): ReactNode {
  if (cron === undefined) return every === undefined ? "Once" : `Every ${formatDuration(every)}`;
  return (
    <div title={describeCron(cron).words}>
      <span className="mono">{cron}</span>{" "}
      <Text span inherit c="dimmed">
        {timeZone}
      </Text>
    </div>
  );
}

const COLUMNS: Column<Schedule>[] = [
  { id: "name", header: "Name", cell: ({ name }) => name, wrap: true },
  { id: "when", header: "When", cell: (schedule) => <When {...schedule} />, grow: 2, minWidth: 160, wrap: true },
  { id: "method", header: "Method", cell: ({ method }) => <span className="mono">{method}</span>, wrap: true },
  {
    id: "next",
    header: "Next time",
    cell: ({ next }) => <Time ms={next === null ? null : Date.parse(next)} mode="datetime" />,
    width: 190,
  },
];

export function Schedules({ schedules }: { schedules: Schedule[] }): ReactNode {
  return (
    <DataTable
      label="Schedules"
      rows={schedules}
      columns={COLUMNS}
      rowId={({ name }) => name}
      empty={
        <Text size="sm" c="dimmed" p="sm">
          The actor has no schedules.
        </Text>
      }
    />
  );
}
