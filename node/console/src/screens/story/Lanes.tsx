// Draws a story as one lane per recipient, with an arrow from each message to those that it caused.
import { useMediaQuery } from "@mantine/hooks";
import type { CustomSeriesOption, DataZoomComponentOption, EChartsOption, ScatterSeriesOption } from "echarts";
import { type ReactNode, useCallback, useMemo } from "react";
import { Chart, type ChartColors } from "../../components/Chart";
import { formatDuration } from "../../lib/format";
import { statusTone } from "../../lib/status";
import type { Entry, Story } from "./model";

const LANE_HEIGHT = 46;
const DOT_SIZE = 11;
/** The number of lanes and messages in view before the chart scrolls. */
const VISIBLE_LANES = 8;
const VISIBLE_MESSAGES = { wide: 16, narrow: 4 };

/** Failures differ in shape as well as in colour. */
const SYMBOLS: Record<string, string | undefined> = { danger: "triangle", warning: "diamond", info: "emptyCircle" };

function describe({ message, number, offsetMs }: Entry): string {
  const route = message.from ? `${message.from} → ${message.to}` : `to ${message.to}`;
  return `${number}. ${message.kind}\n${route}\n${message.outcome}, +${formatDuration(offsetMs)}`;
}

/** A custom series, because the arrowheads of a line series would be hidden by the dots that they point at. */
function arrows({ entries }: Story, colors: ChartColors): CustomSeriesOption {
  const data = entries.flatMap(({ cause, number, lane }) =>
    // The start that a first message triggers precedes that message in its own lane, and needs no arrow.
    cause && !(cause.lane === lane && cause.number > number) ? [[cause.number - 1, cause.lane, number - 1, lane]] : [],
  );
  return {
    type: "custom",
    silent: true,
    clip: true,
    data,
    encode: { x: [0, 2], y: [1, 3] },
    renderItem({ dataIndex }, chart) {
      const ends = data[dataIndex] ?? [];
      const [x = 0, y = 0] = chart.coord(ends.slice(0, 2));
      const [toX = 0, toY = 0] = chart.coord(ends.slice(2));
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

function dots({ entries }: Story, selected: Entry | undefined, colors: ChartColors): ScatterSeriesOption {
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
    data: entries.map(({ message, number, lane }) => {
      const tone = statusTone(message.outcome);
      const isLater = selected !== undefined && number > selected.number;
      return {
        value: [number - 1, lane],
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
      data: selected ? [{ xAxis: selected.number - 1 }] : [],
    },
  };
}

/** Returns the scroll bars that the story needs. They start at the selected message. */
function scrollBars(story: Story, selected: Entry | undefined, visible: number): DataZoomComponentOption[] {
  const common = {
    type: "slider",
    filterMode: "none",
    showDetail: false,
    showDataShadow: false,
    brushSelect: false,
  } as const;
  const around = (index: number, size: number, total: number): { startValue: number; endValue: number } => {
    const startValue = Math.max(0, Math.min(index - Math.floor(size / 2), total - size));
    return { startValue, endValue: startValue + size - 1 };
  };
  const [messages, lanes] = [story.entries.length, story.lanes.length];
  const bars: DataZoomComponentOption[] = [];
  if (messages > visible) {
    bars.push({ ...common, xAxisIndex: 0, height: 16, bottom: 6, ...around(selected?.number ?? 0, visible, messages) });
  }
  if (lanes > VISIBLE_LANES) {
    bars.push({ ...common, yAxisIndex: 0, width: 16, right: 4, ...around(selected?.lane ?? 0, VISIBLE_LANES, lanes) });
  }
  return bars;
}

interface Props {
  story: Story;
  selected: Entry | undefined;
  onSelect: (entry: Entry) => void;
}

/** Messages are spaced evenly, because most of a story happens within milliseconds and the rest over days. */
export function Lanes({ story, selected, onSelect }: Props): ReactNode {
  const isNarrow = useMediaQuery("(max-width: 48em)", false, { getInitialValueInEffect: false });
  const option = useCallback(
    (colors: ChartColors): EChartsOption => {
      const dataZoom = scrollBars(story, selected, VISIBLE_MESSAGES[isNarrow ? "narrow" : "wide"]);
      const labelWidth = isNarrow ? 84 : 140;
      return {
        grid: { left: labelWidth + 12, right: 28, top: 8, bottom: dataZoom.length > 0 ? 52 : 28 },
        tooltip: { trigger: "item" },
        dataZoom,
        xAxis: {
          type: "category",
          data: story.entries.map(({ offsetMs }) => `+${formatDuration(offsetMs)}`),
          axisTick: { show: false },
        },
        yAxis: {
          type: "category",
          inverse: true,
          data: story.lanes,
          axisLine: { show: false },
          axisTick: { show: false },
          axisLabel: { color: colors.text, fontSize: 12, width: labelWidth, overflow: "truncate", interval: 0 },
          splitLine: { show: true, interval: 0 },
        },
        series: [dots(story, selected, colors), arrows(story, colors)],
      };
    },
    [story, selected, isNarrow],
  );
  const table = useMemo(
    () => ({
      columns: ["Number", "Lane", "Message", "Caused by", "Time"],
      rows: story.entries.map(({ number, message, cause, offsetMs }) => [
        number,
        message.to,
        message.kind,
        cause ? `${cause.number}. ${cause.message.kind}` : "",
        `+${formatDuration(offsetMs)}`,
      ]),
    }),
    [story],
  );
  return (
    <Chart
      label="Messages by recipient, with arrows from cause to effect"
      height={Math.min(story.lanes.length, VISIBLE_LANES) * LANE_HEIGHT + 60}
      option={option}
      table={table}
      onClick={({ seriesType, dataIndex }) => {
        const entry = story.entries[dataIndex];
        if (seriesType === "scatter" && entry) onSelect(entry);
      }}
    />
  );
}
