// The rows and columns of the timeline's list. Runs of attempts and progress reports fold into one row.
import { Anchor, Group, Text } from "@mantine/core";
import { ChevronDown, ChevronRight, Circle } from "lucide-react";
import { createElement, type ReactNode } from "react";
import type { Column } from "../../../components/DataTable";
import { InstanceLink, MessageLink, TraceLink } from "../../../components/links";
import { StatusBadge } from "../../../components/StatusBadge";
import { Time } from "../../../components/Time";
import { formatCount, formatDuration } from "../../../lib/format";
import { outcomeLabel } from "../../../lib/status";
import { handlerTerm } from "../../../lib/terms";
import type { Instance, Step } from "../model";
import { callDuration, describeInput, errorOf, inputLabel, INPUTS } from "./inputs";
import { describeSteps } from "./stepNames";

export interface StepRow {
  step: Step;
  /** Set on the newest step of a series. The oldest step identifies it, because new steps join at the other end. */
  series?: { oldest: number; size: number; isOpen: boolean };
}

/** Folds consecutive reports of one sender, except for the series in `opened`. `steps` is newest first. */
export function foldSteps(steps: Step[], opened: ReadonlySet<number>): StepRow[] {
  const groups: [Step, ...Step[]][] = [];
  for (const step of steps) {
    const group = groups.at(-1);
    const isReport = (step.input === "attempt" || step.input === "progress") && !step.error && !group?.[0].error;
    const isAlike = group?.[0].input === step.input && group[0].from === step.from;
    if (isReport && isAlike && describeSteps(group[0]) === describeSteps(step)) group.push(step);
    else groups.push([step]);
  }
  return groups.flatMap(([step, ...older]): StepRow[] => {
    const oldest = older.at(-1)?.step;
    if (oldest === undefined) return [{ step }];
    const isOpen = opened.has(oldest);
    const head = { step, series: { oldest, size: older.length + 1, isOpen } };
    return isOpen ? [head, ...older.map((item) => ({ step: item }))] : [head];
  });
}

function InputCell({ step }: { step: Step }): ReactNode {
  return (
    <Group gap={6} wrap="nowrap">
      {createElement(INPUTS[step.input]?.icon ?? Circle, { size: 14, color: "var(--mantine-color-dimmed)" })}
      {inputLabel(step)}
    </Group>
  );
}

function Details({ row: { step, series }, onToggle }: { row: StepRow; onToggle: (oldest: number) => void }): ReactNode {
  const isError = errorOf(step) !== undefined || step.input === "attempt";
  const text = errorOf(step)?.slice(0, 300) ?? describeInput(step, 300);
  return (
    <Group gap={8} wrap="nowrap">
      {series && (
        <Anchor
          component="button"
          inherit
          lh="24px"
          flex="none"
          aria-expanded={series.isOpen}
          onClick={() => onToggle(series.oldest)}
        >
          <Group component="span" gap={2} wrap="nowrap">
            {series.isOpen ? <ChevronDown size={14} /> : <ChevronRight size={14} />}
            {formatCount(series.size)} turns
          </Group>
        </Anchor>
      )}
      <Text inherit truncate c={isError ? "red" : "dimmed"} title={text}>
        {isError ? text : <span className="mono">{text}</span>}
      </Text>
    </Group>
  );
}

function Outcome({ step, handler }: { step: Step; handler: string }): ReactNode {
  const { input, outcome, attempt, call, handler_errors } = step;
  if (input === "attempt") {
    const title = attempt?.retry_ms == null ? undefined : `Next attempt after ${formatDuration(attempt.retry_ms)}`;
    return (
      <span title={title}>
        <StatusBadge status="retrying" />
      </span>
    );
  }
  if (outcome === "taken" && handler_errors)
    return <StatusBadge status="failed" label={`${handler.toLowerCase()} failed`} />;
  if (outcome === "taken" && call?.error) return <StatusBadge status="failed" label="call failed" />;
  return <StatusBadge status={outcome} label={outcomeLabel(input, outcome)} />;
}

function stepNumbers({ step, series }: StepRow): string {
  return series && !series.isOpen ? `${series.oldest}–${step.step}` : String(step.step);
}

function duration({ step }: StepRow): string {
  const ms = callDuration(step);
  return ms === undefined ? "" : formatDuration(ms);
}

const STEP_NAMES: Column<StepRow> = {
  id: "step-names",
  header: "Step",
  grow: 2,
  minWidth: 112,
  wrap: true,
  cell: ({ step }) => (
    <Text inherit lineClamp={2} title={describeSteps(step)}>
      {describeSteps(step)}
    </Text>
  ),
};

export function stepColumns(
  instance: Instance,
  hasSteps: boolean,
  onToggle: (oldest: number) => void,
): Column<StepRow>[] {
  const digits = String(instance.step).length;
  const handler = handlerTerm(instance.model);
  return [
    { id: "step", header: "Turn", width: 32 + 17 * digits, cell: stepNumbers },
    {
      id: "time",
      header: "Time",
      width: 194,
      cell: ({ step }) => <Time ms={step.at_ms} mode="datetime" />,
    },
    ...(hasSteps ? [STEP_NAMES] : []),
    { id: "input", header: "Input", width: 132, cell: ({ step }) => <InputCell step={step} /> },
    {
      id: "from",
      header: "From",
      minWidth: 110,
      cell: ({ step }) => (step.from ? <InstanceLink address={step.from} /> : step.input === "message" && "Client"),
    },
    {
      id: "details",
      header: "Details",
      grow: 3,
      minWidth: 120,
      cell: (row) => <Details row={row} onToggle={onToggle} />,
    },
    { id: "duration", header: "Duration", width: 92, align: "right", hideBelow: "md", cell: duration },
    { id: "outcome", header: "Outcome", width: 140, cell: ({ step }) => <Outcome step={step} handler={handler} /> },
    {
      id: "story",
      header: "Story",
      width: 176,
      hideBelow: "xl",
      cell: ({ step }) => (
        <Group gap="sm" wrap="nowrap">
          {step.id && <MessageLink id={step.id} />}
          <TraceLink trace={step.trace} />
        </Group>
      ),
    },
  ];
}
