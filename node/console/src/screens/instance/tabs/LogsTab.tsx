// The Logs tab: the console output and errors in an instance's history, live.
import { Text } from "@mantine/core";
import { ScrollText } from "lucide-react";
import { type ReactNode, useMemo } from "react";
import type { Column } from "../../../components/DataTable";
import { EmptyState } from "../../../components/EmptyState";
import { AppLink } from "../../../components/links";
import { Section } from "../../../components/Section";
import { Time } from "../../../components/Time";
import { troupe } from "../../../lib/command";
import { useUrlState } from "../../../lib/navigation";
import { paths } from "../../../lib/paths";
import classes from "../instance.module.css";
import { LiveTable, PrunedNote, StreamBadge } from "../LiveTable";
import { addressOf, type ScopeProps, type Step } from "../model";
import { useSteps } from "../useSteps";

interface Line {
  id: string;
  step: Step;
  text: string;
  isError: boolean;
}

const hasNotes = (step: Step): boolean => (step.notes?.length ?? 0) > 0;

/** Returns the lines of a step, newest first. The node appends a step's error to its console output. */
function linesOf(step: Step): Line[] {
  const newestFirst = (step.notes ?? []).toReversed();
  return newestFirst.map((text, index) => ({
    id: `${step.step}-${index}`,
    step,
    text,
    isError: step.error != null && text.startsWith(`[${step.error.code}] `),
  }));
}

export function LogsTab({ instance, scope }: ScopeProps): ReactNode {
  const [{ run }] = useUrlState();
  // Most steps log nothing, so the pages are large.
  const list = useSteps({ instance, scope }, { name: "logs", keep: hasNotes, pageSize: 1000 });
  const lines = useMemo(() => list.items.flatMap(linesOf), [list.items]);
  const stepHref = ({ step }: Step): string => paths.instance(instance.name, instance.key, { tab: "steps", step, run });
  const columns: Column<Line>[] = [
    {
      id: "time",
      header: "Time",
      width: 216,
      hideBelow: "sm",
      cell: ({ step }) => <Time ms={step.at_ms} mode="precise" />,
    },
    { id: "step", header: "Turn", width: 72, cell: ({ step }) => <AppLink href={stepHref(step)}>{step.step}</AppLink> },
    {
      id: "line",
      header: "Line",
      wrap: true,
      cell: ({ text, isError }) => (
        <Text span inherit c={isError ? "red" : undefined} className={classes.log}>
          <span className="mono">{text}</span>
        </Text>
      ),
    },
  ];
  return (
    <Section flush title="Logs" actions={<StreamBadge list={list} />}>
      <LiveTable
        list={list}
        label="Logs"
        rows={lines}
        columns={columns}
        rowId={({ id }) => id}
        empty={
          <EmptyState icon={ScrollText} title="No logs" command={troupe("logs", addressOf(instance), "--follow")}>
            Console output and errors appear here.
          </EmptyState>
        }
      />
      <PrunedNote instance={instance} />
    </Section>
  );
}
