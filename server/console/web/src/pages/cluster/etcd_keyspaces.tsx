// The keyspaces of etcd's API. Hidden in a cluster without any.
import type { ReactNode } from "react";
import { useCall } from "../../state/query";
import { link } from "../../state/route";
import { count, size } from "../../text/format";
import { Badge, Card } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";

function cellsOf(entry: v1.ListEtcdKeyspacesResponse.Entry): ReactNode[] {
  const { keyspace } = entry;
  const known = entry.leader_store_id !== "0";
  return [
    <a href={link("keys", { prefix: atob(entry.prefix) })}>{keyspace?.name}</a>,
    <Badge tone={entry.state === "serving" ? "neutral" : "info"}>{entry.state}</Badge>,
    keyspace?.port_offset ? `+${keyspace.port_offset}` : keyspace?.port || "–",
    Number(keyspace?.group_id) || "–",
    known ? count(entry.revision) : "–",
    known ? size(entry.bytes) : "–",
    keyspace && keyspace.quota_bytes !== "0" ? size(keyspace.quota_bytes) : "–",
  ];
}

export function EtcdKeyspaces(): ReactNode {
  const keyspaces = useCall("Controller/ListEtcdKeyspaces", {}, 2000).data?.keyspaces ?? [];
  if (keyspaces.length === 0) return null;
  return (
    <Card title="etcd keyspaces">
      <Paged param="keyspaces" items={keyspaces} size={10}>
        {(shown) => (
          <Table
            columns={["Name", "State", "Port", "Group", "Revision", "Size", "Quota"]}
            numeric={[4, 5, 6]}
            rows={shown.map(cellsOf)}
            empty="No keyspaces."
          />
        )}
      </Paged>
    </Card>
  );
}
