import type { ReactNode } from "react";
import { type Load, quantile, SPANS, sum, useLoad } from "../../api/load";
import { useStores } from "../../api/stores";
import { useRoute } from "../../state/route";
import { duration, rate, size } from "../../text/format";
import { Empty, Heading, Loaded, Tabs } from "../../ui/blocks";
import { LineChart } from "../../ui/line_chart";
import { Health } from "./health";
import { Standby } from "./standby";
import { StoreCharts } from "./store_charts";
import { Zones } from "./zones";

function Charts({ load }: { load: Load }): ReactNode {
  if (load.steps.length === 0)
    return (
      <Empty>No history yet. The stores record their load every {duration(load.step_ms)}.</Empty>
    );
  const latency = (share: number) => (step: v1.LoadStep) =>
    1000 * quantile(step.requests, load.latency_bounds, share);
  return (
    <div className="columns">
      <LineChart
        title="Requests"
        load={load}
        format={rate}
        series={[{ label: "Reads and writes", color: "accent", of: (step) => sum(step.requests) }]}
      />
      <LineChart
        title="Latency"
        load={load}
        format={duration}
        series={[
          { label: "p50", color: "accent", of: latency(0.5) },
          { label: "p99", color: "second", of: latency(0.99) },
        ]}
      />
      <LineChart
        title="Errors"
        load={load}
        format={rate}
        series={[{ label: "Failed requests", color: "bad", of: (step) => step.errors }]}
      />
      <LineChart
        title="Disk"
        load={load}
        format={(mebibytes) => size(mebibytes * 2 ** 20)}
        series={[
          {
            label: "Used by reporting stores",
            color: "good",
            of: (step) => step.disk_bytes / 2 ** 20,
          },
        ]}
      />
    </div>
  );
}

export function Overview(): ReactNode {
  const stores = useStores();
  const history = useLoad(false);
  return (
    <>
      <Heading title="Overview">
        <Tabs param="span" current={useRoute().params.span} options={SPANS} />
      </Heading>
      <Health stores={stores.data} />
      <Standby />
      <Loaded query={history}>{(load) => <Charts load={load} />}</Loaded>
      <Zones query={stores} />
      {history.data && <StoreCharts load={history.data} />}
    </>
  );
}
