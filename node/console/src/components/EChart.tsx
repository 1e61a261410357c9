// Binds an ECharts instance to React and to the theme. Screens use it through `Chart.tsx`.
import { useComputedColorScheme } from "@mantine/core";
import type { EChartsOption } from "echarts";
import { BarChart, CustomChart, LineChart, LinesChart, ScatterChart } from "echarts/charts";
import {
  DataZoomComponent,
  GridComponent,
  LegendComponent,
  MarkAreaComponent,
  MarkLineComponent,
  TooltipComponent,
} from "echarts/components";
import { type ECElementEvent, type ECharts, init, use as register } from "echarts/core";
import { CanvasRenderer } from "echarts/renderers";
import { type ReactNode, useEffect, useEffectEvent, useRef, useState } from "react";
import { HUES, NEUTRALS, type Scheme } from "../lib/palette";
import type { Tone } from "../lib/status";
import { useTimeZone } from "../lib/time";

register([BarChart, CustomChart, LineChart, LinesChart, ScatterChart, CanvasRenderer]);
register([DataZoomComponent, GridComponent, LegendComponent, MarkAreaComponent, MarkLineComponent, TooltipComponent]);

export type ChartColors = Record<Tone | "text" | "dimmed" | "border" | "surface" | "subtle", string> & {
  series: string[];
};

export interface EChartProps {
  /** The accessible name. */
  label: string;
  height: number;
  /** Builds the chart. It is drawn again whenever this function changes. */
  option: (colors: ChartColors) => EChartsOption;
  onClick?: (event: ECElementEvent) => void;
}

function colorsOf(scheme: Scheme): ChartColors {
  const { indigo, blue, green, yellow, red, gray, teal, grape } = HUES;
  return {
    ...NEUTRALS[scheme],
    accent: indigo.mark,
    info: blue.mark,
    success: green.mark,
    warning: yellow.mark,
    danger: red.mark,
    neutral: gray.mark,
    series: [indigo, teal, yellow, grape, blue, green, red, gray].map((hue) => hue.mark),
  };
}

function themeOf({ series, text, dimmed, border, surface }: ChartColors): object {
  const axis = {
    axisLine: { lineStyle: { color: border } },
    axisTick: { lineStyle: { color: border } },
    axisLabel: { color: dimmed, fontSize: 11, hideOverlap: true },
    nameTextStyle: { color: dimmed },
    splitLine: { lineStyle: { color: border } },
  };
  return {
    color: series,
    textStyle: { fontFamily: "Inter, system-ui, sans-serif", color: dimmed },
    legend: { textStyle: { color: dimmed }, inactiveColor: border },
    dataZoom: { borderColor: border, textStyle: { color: dimmed } },
    // HTML tooltips would interpret values as markup, and need inline styles.
    tooltip: {
      renderMode: "richText",
      confine: true,
      backgroundColor: surface,
      borderColor: border,
      textStyle: { color: text, fontSize: 12 },
    },
    categoryAxis: axis,
    valueAxis: axis,
    timeAxis: axis,
    logAxis: axis,
  };
}

/** Returns the option with the range that the user has zoomed to, so that new data does not reset it. */
function keepZoom(option: EChartsOption, zoom: { start: number; end: number } | undefined): EChartsOption {
  if (!zoom || !option.dataZoom) return option;
  return { ...option, dataZoom: [option.dataZoom].flat().map((control) => ({ ...control, ...zoom })) };
}

export default function EChart({ label, height, option, onClick }: EChartProps): ReactNode {
  const element = useRef<HTMLDivElement>(null);
  const zoom = useRef<{ start: number; end: number }>(undefined);
  const [chart, setChart] = useState<ECharts>();
  const scheme = useComputedColorScheme("light", { getInitialValueInEffect: false });
  const [zone] = useTimeZone();
  const click = useEffectEvent((event: ECElementEvent) => onClick?.(event));

  useEffect(() => {
    const created = init(element.current, themeOf(colorsOf(scheme)));
    created.on("click", (event) => click(event));
    created.on("datazoom", () => {
      const [{ start = 0, end = 100 } = {}] = [(created.getOption() as EChartsOption).dataZoom].flat();
      zoom.current = { start, end };
    });
    const observer = new ResizeObserver(() => created.resize());
    observer.observe(created.getDom());
    setChart(created);
    return () => {
      observer.disconnect();
      created.dispose();
    };
  }, [scheme]);

  useEffect(() => {
    if (!chart || chart.isDisposed()) return;
    const built = keepZoom(option(colorsOf(scheme)), zoom.current);
    chart.setOption({ animation: false, useUTC: zone === "utc", ...built }, { notMerge: true });
  }, [chart, option, scheme, zone]);

  return (
    <div ref={element} role="img" aria-label={label} style={{ height, overflow: "hidden", contain: "inline-size" }} />
  );
}
