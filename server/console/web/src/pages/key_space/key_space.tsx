import { type ReactNode, useMemo } from "react";
import { type Load, SPANS, useLoad } from "../../api/load";
import { link, useRoute } from "../../state/route";
import { parseKey } from "../../text/bytes";
import { duration, rate, size } from "../../text/format";
import { Card, Empty, Heading, Loaded, Tabs } from "../../ui/blocks";
import { heatRows, METRICS, type Metric } from "./heat_grid";
import { HeatMap } from "./heat_map";
import { RangeDetails } from "./range_details";

const TITLES = {
  reads: "Keys read per second",
  writes: "Keys written per second",
  bytes: "Size of shards, by first key",
};

function clip(load: Load, fromText?: string, toText?: string): Load {
  const stepMs = Number(load.step_ms);
  const from = Math.max(load.from, Math.floor(Number(fromText) / stepMs) * stepMs || 0);
  const to = Math.min(load.to, Math.ceil(Number(toText) / stepMs) * stepMs || load.to);
  return {
    ...load,
    from,
    to,
    steps: load.steps.filter(({ end_ms }) => Number(end_ms) > from && Number(end_ms) <= to),
  };
}

function Heat({ whole, metric }: { whole: Load; metric: Metric }): ReactNode {
  const { start, end, from, to, row } = useRoute().params;
  const load = useMemo(() => clip(whole, from, to), [whole, from, to]);
  const rows = useMemo(
    () => heatRows(load.steps, metric, parseKey(start), parseKey(end)),
    [load, metric, start, end],
  );
  if (rows.length === 0)
    return (
      <Empty>
        Nothing was recorded here. The stores sample keys every {duration(load.step_ms)}.
      </Empty>
    );
  const hottest = rows.reduce((a, b) => (b.mean > a.mean ? b : a));
  const selected =
    rows.find(({ end }) => row !== undefined && (!end || parseKey(row) < end)) ?? hottest;
  const format = metric === "bytes" ? size : rate;
  return (
    <div className="with-details">
      <Card title={TITLES[metric]}>
        <HeatMap load={load} rows={rows} selected={selected} format={format} />
      </Card>
      <RangeDetails row={selected} metric={metric} format={format} />
    </div>
  );
}

export function KeySpace(): ReactNode {
  const { metric: requested, span, start, end, from } = useRoute().params;
  const metric = requested === "writes" || requested === "bytes" ? requested : "reads";
  return (
    <>
      <Heading title="Key space">
        {(start || end || from) && (
          <a className="button" href={link("key-space", { metric, span })}>
            Reset zoom
          </a>
        )}
        <Tabs param="metric" current={metric} options={METRICS} />
        <Tabs
          param="span"
          current={span}
          options={SPANS}
          resets={{ from: undefined, to: undefined }}
        />
      </Heading>
      <Loaded query={useLoad(true)}>{(load) => <Heat whole={load} metric={metric} />}</Loaded>
    </>
  );
}
