// The storage quotas that the caller may see, with their usage.
import type { ReactNode } from "react";
import { useCall } from "../../state/query";
import { size } from "../../text/format";
import { Badge, Card, Loaded, PrefixLink } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";

function quotaCells(entry: v1.ListQuotasResponse.Entry): ReactNode[] {
  const { prefix = "", bytes = "0", history_bytes = "0" } = entry.quota ?? {};
  const ofKeyspace = bytes !== "0" && bytes === entry.keyspace_quota_bytes;
  return [
    <PrefixLink of={atob(prefix)} />,
    <Badge tone={entry.state === "ok" && entry.complete ? "good" : "warning"}>
      {entry.state === "ok" && !entry.complete ? "measuring" : entry.state}
    </Badge>,
    size(ofKeyspace ? entry.keyspace_bytes : entry.live_bytes),
    bytes === "0" ? "–" : size(bytes),
    size(entry.history_bytes),
    size(entry.recent_history_bytes),
    history_bytes === "0" ? `${size(10 * Number(bytes))} per 10 min` : size(history_bytes),
    entry.complete ? size(entry.unmeasured_bytes) : "unknown",
  ];
}

export function Quotas(): ReactNode {
  return (
    <Loaded query={useCall("Access/ListQuotas", {}, 5000)}>
      {({ quotas }) =>
        quotas.length > 0 && (
          <Card title="Storage quotas">
            <Paged param="quotas" items={quotas}>
              {(shown) => (
                <Table
                  columns={[
                    "Prefix",
                    "State",
                    "Size",
                    "Quota",
                    "History",
                    "Last 10 min",
                    "History limit",
                    "Unmeasured",
                  ]}
                  numeric={[2, 3, 4, 5, 6, 7]}
                  rows={shown.map(quotaCells)}
                />
              )}
            </Paged>
          </Card>
        )
      }
    </Loaded>
  );
}
