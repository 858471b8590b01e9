// The shard map, in pages.
import type { ReactNode } from "react";
import { call } from "../../api/client";
import { useQuery } from "../../state/query";
import { link, linkWith, useRoute } from "../../state/route";
import { type Bytes, parseKey, showKey } from "../../text/bytes";
import { rate, size } from "../../text/format";
import { Card, Loaded, Search } from "../../ui/blocks";
import { Pager, Table } from "../../ui/table";
import { Move } from "./actions";

async function fetchShards(key: Bytes, signal: AbortSignal): Promise<v1.QueryResponse> {
  const first = key
    ? await call("Controller/DescribeShard", { key: btoa(key) }, signal)
    : undefined;
  return call(
    "Controller/Query",
    { next_key: first?.shard?.start, loads: true, limit: 25 },
    signal,
  );
}

function cellsOf(shard: v1.RoutingResponse.Shard, load?: v1.QueryResponse.Load): ReactNode[] {
  const from = showKey(atob(shard.start));
  const figures = load?.known
    ? [size(load.bytes), rate(load.reads), rate(load.writes)]
    : ["–", "–", "–"];
  return [
    shard.shard_id,
    <a className="key" href={link("keys", { from })}>
      {from || "(first key)"}
    </a>,
    shard.group_id,
    ...figures,
    <Move shard={shard} />,
  ];
}

export function Shards(): ReactNode {
  const { shard } = useRoute().params;
  const query = useQuery([shard], (signal) => fetchShards(parseKey(shard), signal));
  return (
    <Card
      title="Shards"
      tools={
        <Search
          label="Find the shard of a key"
          value={shard}
          target={(key) => linkWith({ shard: key || undefined })}
        />
      }
    >
      <Loaded query={query}>
        {({ shards, loads, next_key }) => (
          <>
            <Table
              columns={["Shard", "First key", "Group", "Size", "Reads at the leader", "Writes", ""]}
              numeric={[2, 3, 4, 5, 6]}
              rows={shards.map((one, index) => cellsOf(one, loads[index]))}
              empty="No shards."
            />
            <Pager param="shard" next={showKey(atob(next_key)) || undefined} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
