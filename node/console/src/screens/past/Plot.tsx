// Plots an expression over the steps of an instance.
import { Anchor, Group, NumberInput, Progress, Stack, Text } from "@mantine/core";
import { useDebouncedValue, useThrottledValue } from "@mantine/hooks";
import { type ReactNode, useCallback, useMemo, useState } from "react";
import type { Schemas } from "../../api/client";
import { Chart, type ChartProps } from "../../components/Chart";
import { ErrorAlert } from "../../components/ErrorAlert";
import { Section } from "../../components/Section";
import { option, troupe } from "../../lib/command";
import { formatCount, plural } from "../../lib/format";
import { useUrlState } from "../../lib/navigation";
import { exampleExpression, EXPRESSION_HELP, ExpressionInput } from "./ExpressionInput";
import { toFunction } from "./expressions";
import classes from "./past.module.css";
import { useGoToStep } from "./position";
import { addressOf } from "./queries";
import { collectSamples, type Point, type Samples } from "./samples";
import { TaskButton } from "./TaskButton";
import { type Task, useTask } from "./useTask";

function plotOption({ points, from, to, reached }: Samples, step: number): ChartProps["option"] {
  const last = points.at(-1);
  const closed: Point[] = last && last[0] < reached ? [...points, [reached, last[1]]] : points;
  // Other values are plotted by their index in `names`. A category axis would turn the line's steps sideways.
  const isNumeric = points.every(([, value]) => typeof value !== "string");
  const names = isNumeric ? [] : [...new Set(points.flatMap(([, value]) => value ?? []))];
  const indexes = new Map(names.map((name, index) => [name, index]));
  const data = isNumeric ? closed : closed.map(([at, value]) => [at, value === null ? null : indexes.get(value)]);
  const nameAxis = {
    type: "value",
    max: Math.max(names.length - 1, 1),
    minInterval: 1,
    splitNumber: Math.min(names.length, 10),
    axisLabel: { width: 120, overflow: "truncate", formatter: (index: number) => String(names[index] ?? "") },
  } as const;
  return (colors) => ({
    grid: { left: 8, right: 24, top: 24, bottom: 54 },
    tooltip: {
      trigger: "axis",
      formatter: (params) => {
        const [at, value] = closed[[params].flat()[0]?.dataIndex ?? 0] ?? [from, null];
        return `Turn ${formatCount(at)}: ${value ?? "no value"}`;
      },
    },
    xAxis: { type: "value", min: from, max: Math.max(to, from + 1), minInterval: 1, splitLine: { show: false } },
    yAxis: isNumeric ? { type: "value", scale: true } : nameAxis,
    dataZoom: [
      {
        type: "slider",
        height: 18,
        bottom: 8,
        filterMode: "none",
        showDetail: false,
        showDataShadow: false,
        brushSelect: false,
      },
    ],
    series: [
      {
        type: "line",
        step: "end",
        data,
        color: colors.accent,
        lineStyle: { width: 1.5 },
        showSymbol: data.length <= 200,
        symbolSize: 7,
        markLine: {
          silent: true,
          symbol: "none",
          lineStyle: { color: colors.warning, type: "solid", width: 2 },
          label: { formatter: `Turn ${formatCount(step)}`, color: colors.text },
          data: [{ xAxis: step }],
        },
      },
    ],
  });
}

function PlotChart({ samples, step }: { samples: Samples; step: number }): ReactNode {
  const goToStep = useGoToStep();
  // Redrawing a long history takes too long to do for every page, or for every position of the time bar.
  const drawn = useThrottledValue(samples, 500);
  const [marked] = useDebouncedValue(step, 200);
  const chartOption = useMemo(() => plotOption(drawn, marked), [drawn, marked]);
  const table = useMemo(
    () => ({
      columns: ["From turn", "Value"],
      rows: drawn.points.map(([at, value]) => [
        <Anchor key="step" component="button" size="sm" onClick={() => goToStep(at)}>
          {formatCount(at)}
        </Anchor>,
        String(value ?? "no value"),
      ]),
    }),
    [drawn, goToStep],
  );
  const onClick = useCallback(
    ({ value }: { value?: unknown }) => {
      if (Array.isArray(value) && typeof value[0] === "number") goToStep(value[0]);
    },
    [goToStep],
  );
  return (
    <Chart label={`${samples.expression} by turn`} height={260} option={chartOption} table={table} onClick={onClick} />
  );
}

function describe({ status, data }: Task<Samples>): string {
  if (!data) return status === "running" ? "Evaluating…" : status === "stopped" ? "Stopped." : EXPRESSION_HELP;
  const range = `turns ${formatCount(data.from)} to ${formatCount(data.reached)}`;
  if (status === "running") return `Evaluated ${range}…`;
  if (data.points.length === 0) return "The range has no retained turns.";
  if (data.points.every(([, value]) => value === null)) return `The expression has no value in ${range}.`;
  const changes = plural(data.points.length - 1, "change");
  return `${status === "done" ? "" : "Stopped. "}${changes} in ${range}. Select a point to go to its turn.`;
}

/** The node evaluates the expression, on request; the plot grows as pages arrive. */
export function Plot({ instance, step }: { instance: Schemas["InstanceView"]; step: number }): ReactNode {
  const [params, setParams] = useUrlState();
  const [text, setText] = useState(params.plot ?? exampleExpression(instance.state));
  const [from, setFrom] = useState<number | string>("");
  const [to, setTo] = useState<number | string>("");
  const task = useTask<Samples>();
  const samples = task.data;
  const range = {
    expression: text.trim(),
    show: toFunction(text.trim()),
    from: Math.min(Math.max(Number(from), instance.history_first), instance.step),
    to: Math.min(Number(to) || instance.step, instance.step),
  };
  const start = (): void => {
    setParams({ plot: text }, { replace: true });
    task.start((signal, report) => collectSamples(instance, range, signal, report));
  };
  const bound = { w: 100, min: 1, allowDecimal: false, allowNegative: false, hideControls: true };
  const flags = [option("--show", range.show), option("--from", from), option("--to", to)];
  const command = troupe("replay", addressOf(instance), flags, "--limit", Math.max(1, range.to - range.from + 1));
  return (
    <Section title="Plot a value">
      <Stack gap="xs">
        <Group gap="xs" align="flex-end">
          <ExpressionInput
            label="Expression"
            placeholder="s.balance"
            value={text}
            onChange={setText}
            onSubmit={start}
          />
          <NumberInput
            {...bound}
            label="From turn"
            placeholder={String(instance.history_first)}
            value={from}
            onChange={setFrom}
          />
          <NumberInput {...bound} label="To turn" placeholder={String(instance.step)} value={to} onChange={setTo} />
          <TaskButton label="Plot" task={task} disabled={range.expression === ""} command={command} onStart={start} />
        </Group>
        <Text component="output" size="sm" c="dimmed">
          {describe(task)}
        </Text>
        {samples && task.status === "running" && (
          <Progress
            size="xs"
            aria-label="Turns evaluated"
            value={(100 * (samples.reached - samples.from + 1)) / (samples.to - samples.from + 1)}
          />
        )}
        <ErrorAlert error={task.error} />
        {samples?.firstError && (
          <Text size="sm" c="red" className={classes.wrap}>
            The expression threw at {plural(samples.threw, "turn")}, first at {samples.firstError}
          </Text>
        )}
        {samples?.points.some(([, value]) => value !== null) && <PlotChart samples={samples} step={step} />}
      </Stack>
    </Section>
  );
}
