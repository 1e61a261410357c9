// Draws a story as one lane per recipient, with an arrow from each message to those that it caused.
import { ActionIcon, Group, Text } from "@mantine/core";
import { useMediaQuery } from "@mantine/hooks";
import type { CustomSeriesOption, EChartsOption, ScatterSeriesOption } from "echarts";
import { ChevronLeft, ChevronRight } from "lucide-react";
import { type ReactNode, useCallback, useMemo, useState } from "react";
import { Chart, type ChartColors } from "../../components/Chart";
import { Section } from "../../components/Section";
import { formatCount, formatDuration } from "../../lib/format";
import { outcomeLabel, statusTone } from "../../lib/status";
import type { Entry, Story } from "./model";

const LANE_HEIGHT = 46;
const DOT_SIZE = 11;
/** The chart is at most as high as this many lanes. Further lanes share that height. */
const HEIGHT_IN_LANES = 8;

/** Failures differ in shape as well as in colour. */
const SYMBOLS: Record<string, string | undefined> = { danger: "triangle", warning: "diamond", info: "emptyCircle" };

/** The consecutive messages that the chart shows, and the lanes that they and their causes need. */
interface Excerpt {
  entries: Entry[];
  lanes: string[];
}

function excerptOf(story: Story, start: number, size: number): Excerpt {
  const entries = story.entries.slice(start, start + size);
  const used = new Set(entries.flatMap(({ message, cause }) => [message.to, cause?.message.to]));
  return { entries, lanes: story.lanes.filter((lane) => used.has(lane)) };
}

function describe({ message, number, offsetMs }: Entry): string {
  const route = message.from ? `${message.from} → ${message.to}` : `to ${message.to}`;
  return `${number}. ${message.kind}\n${route}\n${outcomeLabel(message.kind, message.outcome)}, +${formatDuration(offsetMs)}`;
}

/** A custom series, because the arrowheads of a line series would be hidden by the dots that they point at. */
function arrows({ entries, lanes }: Excerpt, colors: ChartColors): CustomSeriesOption {
  return {
    type: "custom",
    silent: true,
    data: entries.map(({ message }, index) => [index, lanes.indexOf(message.to)]),
    renderItem({ dataIndex, coordSys }, chart) {
      const { message, number = 0, cause } = entries[dataIndex] ?? {};
      // The start that a first message triggers precedes that message in its own lane, and needs no arrow.
      if (!message || !cause || (cause.message.to === message.to && cause.number > number)) return undefined;
      const causeIndex = entries.indexOf(cause);
      const [causeX = 0, y = 0] = chart.coord([Math.max(causeIndex, 0), lanes.indexOf(cause.message.to)]);
      // A cause outside the excerpt lies beyond the left edge.
      const x = causeIndex < 0 && "x" in coordSys ? Number(coordSys.x) : causeX;
      const [toX = 0, toY = 0] = chart.coord([dataIndex, lanes.indexOf(message.to)]);
      const tip = Math.hypot(toX - x, toY - y) - DOT_SIZE / 2 - 2;
      const head = [
        [tip, 0],
        [tip - 8, -3.5],
        [tip - 8, 3.5],
      ];
      return {
        type: "group",
        x,
        y,
        rotation: -Math.atan2(toY - y, toX - x),
        children: [
          {
            type: "line",
            shape: { x1: 0, y1: 0, x2: tip - 8, y2: 0 },
            style: { stroke: colors.neutral, lineWidth: 1.2 },
          },
          { type: "polygon", shape: { points: head }, style: { fill: colors.neutral } },
        ],
      };
    },
  };
}

function dots({ entries, lanes }: Excerpt, selected: Entry | undefined, colors: ChartColors): ScatterSeriesOption {
  return {
    type: "scatter",
    z: 3,
    symbolSize: DOT_SIZE,
    labelLayout: { hideOverlap: true },
    label: {
      show: true,
      position: "right",
      distance: 3,
      opacity: 1,
      color: colors.text,
      backgroundColor: colors.surface,
      padding: [1, 2],
      fontSize: 11,
      formatter: ({ dataIndex }) => entries[dataIndex]?.message.kind.slice(0, 24) ?? "",
    },
    tooltip: { formatter: ({ dataIndex }) => (entries[dataIndex] ? describe(entries[dataIndex]) : "") },
    data: entries.map(({ message, number }, index) => {
      const tone = statusTone(message.outcome);
      const isLater = selected !== undefined && number > selected.number;
      return {
        value: [index, lanes.indexOf(message.to)],
        symbol: SYMBOLS[tone] ?? "circle",
        itemStyle: { color: colors[tone], opacity: isLater ? 0.35 : 1 },
      };
    }),
    markLine: {
      silent: true,
      z: 1,
      symbol: "none",
      label: { show: false },
      lineStyle: { color: colors.warning, type: "solid", width: 2 },
      data: selected && entries.includes(selected) ? [{ xAxis: entries.indexOf(selected) }] : [],
    },
  };
}

/** Messages are spaced evenly, because most of a story happens within milliseconds and the rest over days. */
function axes({ entries, lanes }: Excerpt, labelWidth: number, colors: ChartColors): EChartsOption {
  return {
    grid: { left: labelWidth + 12, right: 28, top: 8, bottom: 28 },
    xAxis: {
      type: "category",
      data: entries.map(({ offsetMs }) => `+${formatDuration(offsetMs)}`),
      axisTick: { show: false },
    },
    yAxis: {
      type: "category",
      inverse: true,
      data: lanes,
      axisLine: { show: false },
      axisTick: { show: false },
      axisLabel: { color: colors.text, fontSize: 12, width: labelWidth, overflow: "truncate", interval: 0 },
      splitLine: { show: true, interval: 0 },
    },
  };
}

interface PagerProps {
  start: number;
  size: number;
  total: number;
  onChange: (start: number) => void;
}

function Pager({ start, size, total, onChange }: PagerProps): ReactNode {
  return (
    <Group gap="xs">
      <Text size="xs" c="dimmed">
        {formatCount(start + 1)}–{formatCount(Math.min(start + size, total))} of {formatCount(total)}
      </Text>
      <ActionIcon.Group>
        <ActionIcon
          variant="default"
          aria-label="Earlier messages"
          disabled={start === 0}
          onClick={() => onChange(Math.max(0, start - size))}
        >
          <ChevronLeft size={16} />
        </ActionIcon>
        <ActionIcon
          variant="default"
          aria-label="Later messages"
          disabled={start + size >= total}
          onClick={() => onChange(start + size)}
        >
          <ChevronRight size={16} />
        </ActionIcon>
      </ActionIcon.Group>
    </Group>
  );
}

interface Props {
  story: Story;
  selected: Entry | undefined;
  onSelect: (entry: Entry) => void;
  /** Further controls for the heading. */
  actions: ReactNode;
}

/** A long story is shown in pages, which follow the time bar. */
export function Lanes({ story, selected, onSelect, actions }: Props): ReactNode {
  const isNarrow = useMediaQuery("(max-width: 48em)", false, { getInitialValueInEffect: false });
  const [size, total] = [isNarrow ? 4 : 16, story.entries.length];
  const [paged, setPaged] = useState<{ start: number; from: number | undefined }>();
  if (paged && paged.from !== selected?.number) setPaged(undefined);
  const start = total <= size ? 0 : (paged?.start ?? Math.floor(((selected?.number ?? 1) - 1) / size) * size);
  const excerpt = useMemo(() => excerptOf(story, start, size), [story, start, size]);
  const option = useCallback(
    (colors: ChartColors): EChartsOption => ({
      ...axes(excerpt, isNarrow ? 84 : 140, colors),
      tooltip: { trigger: "item" },
      series: [dots(excerpt, selected, colors), arrows(excerpt, colors)],
    }),
    [excerpt, selected, isNarrow],
  );
  const rows = excerpt.entries.map(({ number, message, cause, offsetMs }) => [
    number,
    message.to,
    message.kind,
    cause ? `${cause.number}. ${cause.message.kind}` : "",
    `+${formatDuration(offsetMs)}`,
  ]);
  const pager = total > size && (
    <Pager
      start={start}
      size={size}
      total={total}
      onChange={(next) => setPaged({ start: next, from: selected?.number })}
    />
  );
  return (
    <Section
      title="Lanes"
      description="Each arrow leads from a message to one that it caused."
      actions={
        <>
          {actions}
          {pager}
        </>
      }
    >
      <Chart
        label="Messages by recipient, with arrows from cause to effect"
        height={Math.min(story.lanes.length, HEIGHT_IN_LANES) * LANE_HEIGHT + 40}
        option={option}
        table={{ columns: ["Number", "Lane", "Message", "Caused by", "Time"], rows }}
        onClick={({ seriesType, dataIndex }) => {
          const entry = excerpt.entries[dataIndex];
          if (seriesType === "scatter" && entry) onSelect(entry);
        }}
      />
    </Section>
  );
}
