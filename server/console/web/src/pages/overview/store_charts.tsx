// CPU, memory and disk of one store over time.
import { type ReactNode, useState } from "react";
import type { Load } from "../../api/load";
import { size } from "../../text/format";
import { LineChart } from "../../ui/line_chart";

const MIB = 2 ** 20;
const mebibytes = (value: number): string => size(value * MIB);
const CHARTS = [
  {
    title: "CPU",
    label: "Cores",
    field: "cpu_cores",
    unit: 1,
    format: (cores: number) => cores.toFixed(2),
  },
  { title: "Memory", label: "Resident", field: "memory_bytes", unit: MIB, format: mebibytes },
  { title: "Disk", label: "Used", field: "disk_bytes", unit: MIB, format: mebibytes },
] as const;

export function StoreCharts({ load }: { load: Load }): ReactNode {
  const [chosen, choose] = useState("");
  const stores = [
    ...new Set(load.steps.flatMap(({ usage }) => usage.map(({ store_id }) => store_id))),
  ].sort((a, b) => Number(a) - Number(b));
  const store = stores.includes(chosen) ? chosen : stores[0];
  if (store === undefined) return null;
  const usageOf = (step: v1.LoadStep) => step.usage.find(({ store_id }) => store_id === store);
  const own = { ...load, steps: load.steps.filter(usageOf) };
  return (
    <>
      <div className="tools">
        <select
          aria-label="Store of the charts"
          value={store}
          onChange={(event) => choose(event.target.value)}
        >
          {stores.map((id) => (
            <option key={id} value={id}>
              Store {id}
            </option>
          ))}
        </select>
      </div>
      <div className="columns">
        {CHARTS.map(({ title, label, field, unit, format }) => (
          <LineChart
            key={title}
            title={`${title} of store ${store}`}
            load={own}
            format={format}
            series={[
              { label, color: "second", of: (step) => (usageOf(step)?.[field] ?? 0) / unit },
            ]}
          />
        ))}
      </div>
    </>
  );
}
