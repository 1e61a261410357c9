// Draws an instance's recent steps as one lane for each counterpart.
import type { CustomSeriesRenderItem, EChartsOption } from "echarts";
import { type ReactNode, useCallback, useMemo } from "react";
import { Chart, type ChartColors } from "../../../components/Chart";
import { formatDuration, formatTime, type TimeZone } from "../../../lib/format";
import { useTimeZone } from "../../../lib/time";
import { arrange, type Mark, type Scale, timeScale } from "./lanes";
import type { Step } from "../model";

const LANE_HEIGHT = 26;
const AXIS_HEIGHT = 40;
const BAR_HEIGHT = 16;
const CHARACTER_WIDTH = 6.2;
const CROSS = "M2 0L5 3L8 0L10 2L7 5L10 8L8 10L5 7L2 10L0 8L3 5L0 2Z";

interface Drawing {
  lanes: string[];
  marks: Mark[];
  scale: Scale;
  zone: TimeZone;
}

/** Draws each mark, with its label if there is room before the next mark of the lane. */
function renderer({ lanes, marks, scale }: Drawing, colors: ChartColors): CustomSeriesRenderItem {
  return ({ dataIndex }, api) => {
    const mark = marks[dataIndex];
    if (!mark) return undefined;
    const lane = lanes.indexOf(mark.lane);
    const pixel = (ms: number): number => api.coord([scale.position(ms), lane])[0] ?? 0;
    const [x, y] = [pixel(mark.startMs), api.coord([0, lane])[1] ?? 0];
    const color = colors[mark.tone];
    if (mark.shape === "failure") {
      const shape = { pathData: CROSS, x: x - 4.5, y: y - 4.5, width: 9, height: 9 };
      return { type: "path", shape, z2: 3, style: { fill: color } };
    }
    const isBar = mark.shape === "call" || mark.shape === "open";
    const right = isBar ? Math.max(x + 4, pixel(mark.endMs)) : x + 5;
    const others = marks.filter((other) => other.lane === mark.lane && other !== mark);
    const width = mark.label.length * CHARACTER_WIDTH + 12;
    const isFree = (from: number, to: number): boolean =>
      !others.some((other) => pixel(other.endMs) > from + 1 && pixel(other.startMs) < to - 1);
    // Of the points at one instant, only the last is labelled.
    const isCovered = marks.some(
      (other, index) =>
        index > dataIndex && other.lane === mark.lane && other.endMs === mark.endMs && other.startMs === mark.startMs,
    );
    const isInside = !isCovered && right - x > width && isFree(right - width, right);
    const isBeside = !isCovered && !isInside && right + width < api.getWidth() && isFree(right, right + width);
    const text = {
      type: "text" as const,
      z2: 4,
      style: {
        text: isInside || isBeside ? mark.label : "",
        x: isInside ? right - 6 : right + 5,
        y: y + 0.5,
        align: isInside ? ("right" as const) : ("left" as const),
        verticalAlign: "middle" as const,
        fill: colors.text,
        font: "11px Inter, system-ui, sans-serif",
      },
    };
    const bar = {
      type: "rect" as const,
      shape: { x, y: y - BAR_HEIGHT / 2, width: right - x, height: BAR_HEIGHT, r: 4 },
      style: {
        fill: color,
        fillOpacity: mark.shape === "open" ? 0.14 : 0.28,
        stroke: color,
        lineWidth: 1,
        lineDash: mark.shape === "open" ? [4, 3] : undefined,
      },
    };
    const dot = {
      type: "circle" as const,
      z2: 2,
      shape: { cx: x, cy: y, r: mark.shape === "progress" ? 2.5 : 5 },
      style: { fill: color, stroke: colors.surface, lineWidth: 1 },
    };
    return { type: "group", children: [isBar ? bar : dot, text] };
  };
}

function tooltip(mark: Mark | undefined, zone: TimeZone): string {
  if (!mark) return "";
  const when =
    formatTime(mark.endMs, zone, "precise") +
    (mark.shape === "call" ? `, after ${formatDuration(mark.endMs - mark.startMs)}` : "");
  const text = mark.step === undefined ? mark.description : `Turn ${mark.step} · ${when}\n${mark.description}`;
  // In a tooltip, `{name|text}` would be a style.
  return text.replaceAll("|", "∣");
}

function chartOption(drawing: Drawing, colors: ChartColors): EChartsOption {
  const { lanes, marks, scale, zone } = drawing;
  const date = (position: number): string => formatTime(scale.time(position), zone, "date");
  const spansDays = date(0) !== date(scale.length);
  const tick = (position: number): string => {
    if (position === 0 || spansDays) return `${date(position)}\n${formatTime(scale.time(position), zone, "time")}`;
    const ms = scale.time(position) - scale.startMs;
    return ms < 1 ? "" : `+${formatDuration(ms)}`;
  };
  return {
    grid: { left: 0, right: 36, top: 0, bottom: 0, outerBoundsMode: "same", outerBoundsContain: "axisLabel" },
    tooltip: { formatter: (item) => tooltip(marks[[item].flat()[0]?.dataIndex ?? -1], zone) },
    xAxis: {
      type: "value",
      min: 0,
      max: scale.length,
      interval: scale.length / 6,
      axisLabel: { formatter: tick, hideOverlap: true, lineHeight: 14 },
      axisLine: { show: false },
      axisTick: { show: false },
      splitLine: { lineStyle: { type: "dashed" } },
    },
    yAxis: {
      type: "category",
      data: lanes,
      inverse: true,
      axisLine: { show: false },
      axisTick: { show: false },
      axisLabel: { color: colors.text, fontSize: 12, margin: 16, width: 110, overflow: "truncate", interval: 0 },
    },
    series: {
      type: "custom",
      renderItem: renderer(drawing, colors),
      encode: { x: 0, y: 1 },
      data: marks.map((mark) => [scale.position(mark.startMs), lanes.indexOf(mark.lane)]),
    },
  };
}

export interface LaneChartProps {
  /** The steps to draw, newest first. */
  steps: Step[];
  open: Mark[];
  isCompressed: boolean;
  onStep: (step: number) => void;
}

export function LaneChart({ steps, open, isCompressed, onStep }: LaneChartProps): ReactNode {
  const [zone] = useTimeZone();
  const drawing = useMemo(() => {
    const { lanes, marks } = arrange(steps, open);
    return { lanes, marks, scale: timeScale(marks, isCompressed), zone };
  }, [steps, open, isCompressed, zone]);
  const option = useCallback((colors: ChartColors) => chartOption(drawing, colors), [drawing]);
  const rows = drawing.marks.map(({ lane, description, startMs, shape, label }) => [
    lane,
    description,
    formatTime(startMs, zone, "precise"),
    shape === "call" ? label : "",
  ]);
  return (
    <Chart
      label="Turns by counterpart"
      height={drawing.lanes.length * LANE_HEIGHT + AXIS_HEIGHT}
      option={option}
      table={{ columns: ["Counterpart", "Event", "Start", "Duration"], rows }}
      onClick={({ dataIndex }) => {
        const step = drawing.marks[dataIndex]?.step;
        if (step !== undefined) onStep(step);
      }}
    />
  );
}
