// The snapshots, log replays and shard moves in progress. Hidden while there are none.
import type { ReactNode } from "react";
import { duration, size } from "../../text/format";
import { Card } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";

function cellsOf(copy: v1.Copy): ReactNode[] {
  return [
    copy.kind === "SHARD" ? `shard ${copy.shard_id}` : copy.kind.toLowerCase(),
    copy.group_id,
    copy.store_id,
    size(copy.bytes),
    size(copy.total_bytes),
    `${size(copy.bytes_per_second)}/s`,
    copy.remaining_s === "0" ? "unknown" : duration(1000 * Number(copy.remaining_s)),
  ];
}

export function Copies({ copies }: { copies: v1.Copy[] }): ReactNode {
  if (copies.length === 0) return null;
  return (
    <Card title="Copies">
      <Paged param="copies" items={copies} size={10}>
        {(shown) => (
          <Table
            columns={["Copy", "Group", "To store", "Done", "Size", "Rate", "Remaining"]}
            numeric={[3, 4, 5, 6]}
            rows={shown.map(cellsOf)}
            empty="No copies."
          />
        )}
      </Paged>
    </Card>
  );
}
