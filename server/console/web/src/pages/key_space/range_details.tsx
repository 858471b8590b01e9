// From a row of the heat map to its busiest key, that key's shard, and the controller's reasons.
import type { ReactNode } from "react";
import { useCall } from "../../state/query";
import { link, linkWith } from "../../state/route";
import { type Bytes, showKey } from "../../text/bytes";
import { sentence, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Card, Facts, KeyLink, Loaded, PrefixLink } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Move, Split } from "../cluster/actions";
import { type HeatRow, LEASE_RECORDS, METRICS, type Metric, SAMPLED_KEY_BYTES } from "./heat_grid";

function Explanation({ shard_id }: { shard_id: string }): ReactNode {
  return (
    <>
      <Loaded query={useCall("Controller/Explain", { shard_id }, 5000)}>
        {({ lines }) => (
          <ul>
            {lines.map((line) => (
              <li key={line}>{sentence(line)}</li>
            ))}
          </ul>
        )}
      </Loaded>
      <Command>{kvctl("explain", "shard", shard_id)}</Command>
    </>
  );
}

function ShardOf({ of }: { of: Bytes }): ReactNode {
  const query = useCall("Controller/DescribeShard", { key: btoa(of || "\0") }, 5000);
  return (
    <Card
      title="Shard"
      tools={
        query.data?.shard && (
          <>
            <Split at={of} />
            <Move shard={query.data.shard} />
          </>
        )
      }
    >
      <Loaded query={query}>
        {({ shard, load }) =>
          shard && (
            <>
              <Facts
                facts={{
                  ID: <a href={link("cluster", { shard: showKey(of) })}>{shard.shard_id}</a>,
                  Group: shard.group_id,
                  Size: load?.known && size(load.bytes),
                }}
              />
              <Explanation shard_id={shard.shard_id} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}

export function RangeDetails({
  row,
  metric,
  format,
}: {
  row: HeatRow;
  metric: Metric;
  format: (value: number) => string;
}): ReactNode {
  const start = showKey(row.start);
  const Link = row.hotKey && row.hotKey.length < SAMPLED_KEY_BYTES ? KeyLink : PrefixLink;
  return (
    <div className="stack">
      <Card
        title="Range"
        tools={
          <>
            <a className="button" href={linkWith({ start, end: showKey(row.end), row: undefined })}>
              Zoom in
            </a>
            <a className="button" href={link("keys", { from: start })}>
              Browse
            </a>
          </>
        }
      >
        <b className="key">{row.label}</b>
        <Facts
          facts={{
            [`${METRICS[metric]}, mean`]: format(row.mean),
            Peak: format(Math.max(...row.values)),
            "Busiest sampled key": metric !== "bytes" &&
              row.mean > 0 &&
              row.hotKey !== LEASE_RECORDS && (
                <>
                  <Link of={row.hotKey} /> ({Math.round((100 * row.hotMean) / row.mean)} %)
                </>
              ),
          }}
        />
      </Card>
      <ShardOf of={row.hotKey} />
    </div>
  );
}
