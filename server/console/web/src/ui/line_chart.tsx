// Quantities of the load history over time.
import {
  Chart,
  type ChartOptions,
  Filler,
  LinearScale,
  LineController,
  LineElement,
  PointElement,
  Tooltip,
} from "chart.js";
import { type ReactNode, useEffect, useRef } from "react";
import type { Load } from "../api/load";
import { themeColor, useTheme } from "../state/theme";
import { clock } from "../text/format";
import { Card } from "./blocks";

Chart.register(Filler, LineController, LineElement, LinearScale, PointElement, Tooltip);

interface Props {
  title: string;
  load: Load;
  series: { label: string; color: string; of: (step: v1.LoadStep) => number }[];
  format: (value: number) => string;
}

function optionsOf({ load, format }: Props): ChartOptions<"line"> {
  const ticks = {
    color: themeColor("muted"),
    font: { size: 11, family: getComputedStyle(document.body).fontFamily },
    maxRotation: 0,
  };
  const minutes =
    [1, 2, 5, 15, 30, 60, 180].find((step) => step * 60_000 * 5 >= load.to - load.from) ?? 360;
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: "index", intersect: false },
    scales: {
      x: {
        type: "linear",
        min: load.from,
        max: load.to,
        afterBuildTicks: (axis) => {
          const step = minutes * 60_000;
          axis.ticks = [0, 1, 2, 3, 4, 5]
            .map((n) => ({ value: (Math.ceil(load.from / step) + n) * step }))
            .filter(({ value }) => value <= load.to);
        },
        grid: { display: false },
        ticks: {
          ...ticks,
          callback: (ms) => clock(Number(ms)).slice(0, 5),
        },
      },
      y: {
        beginAtZero: true,
        grid: { color: themeColor("line") },
        border: { display: false },
        ticks: { ...ticks, maxTicksLimit: 4, callback: (value) => format(Number(value)) },
      },
    },
    plugins: {
      tooltip: {
        callbacks: {
          title: ([item]) =>
            item
              ? `${clock(Number(item.parsed.x))}, stores reporting: ${load.steps[item.dataIndex]?.stores}`
              : "",
          label: (item) => `${item.dataset.label} ${format(Number(item.parsed.y))}`,
        },
      },
    },
  };
}

export function LineChart(props: Props): ReactNode {
  const { title, load, series, format } = props;
  const canvas = useRef<HTMLCanvasElement>(null);
  const chart = useRef<Chart<"line">>(undefined);
  useTheme();
  useEffect(() => () => chart.current?.destroy(), []);
  useEffect(() => {
    if (!canvas.current) return;
    const options = optionsOf(props);
    chart.current ??= new Chart(canvas.current, { type: "line", data: { datasets: [] }, options });
    chart.current.options = options;
    chart.current.data.datasets = series.map(({ label, color, of }) => ({
      label,
      data: load.steps.map((step) => ({ x: Number(step.end_ms), y: of(step) })),
      borderColor: themeColor(color),
      backgroundColor: `${themeColor(color)}1c`,
      borderWidth: 1.5,
      pointRadius: 0.7,
      fill: true,
      spanGaps: Number(load.step_ms),
    }));
    chart.current.update();
  });
  const last = load.steps.at(-1);
  const legend = series.map(({ label, color, of }) => (
    <span key={label} className="legend">
      <i style={{ background: `var(--${color})` }} />
      {label} <b>{last && format(of(last))}</b>
    </span>
  ));
  return (
    <Card title={title} tools={legend}>
      <div className="chart">
        <canvas ref={canvas} aria-label={`${title} over time`} />
      </div>
    </Card>
  );
}
