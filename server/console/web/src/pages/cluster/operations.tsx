// Moves, repairs and bulk changes: the running ones, and then the latest.
import type { ReactNode } from "react";
import { call } from "../../api/client";
import { storeNow } from "../../api/session";
import { showKey } from "../../text/bytes";
import { dateTime, duration, millisOf, plural, sentence } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Action, ActionDialog } from "../../ui/action";
import { Badge } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";

export type Operation = v1.ListOperationsResponse.Operation;

export function isOpen({ phase }: Operation): boolean {
  return phase !== "done" && phase !== "cancelled";
}

function describe(operation: Operation): string {
  const {
    kind,
    shard_id,
    group_id,
    added_stores,
    removed_replicas,
    ranges: [range],
  } = operation;
  if (range)
    return `${kind} at ${showKey(atob(range.start)) || "the first key"}, ${plural(operation.staged_rows, "row")} staged`;
  if (kind === "move")
    return `move shard ${shard_id} from group ${group_id} to ${operation.to_group_id}`;
  if (kind === "split") return `split shard ${shard_id} at ${showKey(atob(operation.key))}`;
  if (kind === "merge") return `merge shards ${shard_id} and ${operation.other_shard_id}`;
  if (kind !== "change-replicas") return `${kind.replace("-", " ")} ${group_id}`;
  const changes = added_stores.map((store) => `add store ${store}`);
  if (removed_replicas.length > 0)
    changes.push(`remove ${plural(removed_replicas.length, "replica")}`);
  return `group ${group_id}: ${changes.join(", ")}`;
}

function cellsOf(operation: Operation): ReactNode[] {
  const { operation_id, trouble, opened } = operation;
  const open = isOpen(operation);
  return [
    operation_id,
    <div className="wrap">
      {sentence(describe(operation))}
      <br />
      <small className={trouble && "note"}>{trouble || operation.reason}</small>
    </div>,
    <Badge tone={open ? "info" : "neutral"}>{operation.phase}</Badge>,
    dateTime(opened),
    duration((open ? storeNow() : millisOf(operation.changed)) - millisOf(opened)),
    open && (
      <Action label="Cancel">
        <ActionDialog
          title={`Cancel operation ${operation_id}`}
          verb="Roll back"
          danger
          command={kvctl("op", "cancel", operation_id)}
          run={() => call("Controller/Cancel", { operation_id })}
        />
      </Action>
    ),
  ];
}

export function Operations({ all }: { all: Operation[] }): ReactNode {
  const sorted = [...all].sort(
    (a, b) => Number(isOpen(b)) - Number(isOpen(a)) || Number(b.opened) - Number(a.opened),
  );
  return (
    <Paged param="operations" items={sorted} size={5}>
      {(shown) => (
        <Table
          columns={["ID", "Operation", "Phase", "Started", "Duration", ""]}
          numeric={[4, 5]}
          rows={shown.map(cellsOf)}
          empty="No moves or repairs so far."
        />
      )}
    </Paged>
  );
}
