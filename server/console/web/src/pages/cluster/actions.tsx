// Drain, split and move. The controller decides on refusals, as it does for kvctl.
import { type ReactNode, useState } from "react";
import { call } from "../../api/client";
import type { Store } from "../../api/stores";
import { useCall } from "../../state/query";
import { type Bytes, parseKey, showKey } from "../../text/bytes";
import { plural, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Action, ActionDialog } from "../../ui/action";
import { Alert, Field } from "../../ui/blocks";

const reason = "requested in the console";

export function Drain({ store }: { store: Store }): ReactNode {
  const draining = store.details?.store?.state === "DRAINING";
  const verb = draining ? "Undrain" : "Drain";
  const { store_id } = store;
  return (
    <Action label={verb}>
      <ActionDialog
        title={`${verb} store ${store_id}`}
        verb={verb}
        danger={!draining}
        command={kvctl("store", verb.toLowerCase(), store_id)}
        run={() =>
          call("Controller/SetStoreState", { store_id, state: draining ? "SERVING" : "DRAINING" })
        }
      >
        <p>
          {draining
            ? "The store may receive replicas again."
            : "All its replicas move to other stores, so that it can be stopped."}
        </p>
      </ActionDialog>
    </Action>
  );
}

function SplitDialog({ at }: { at: Bytes }): ReactNode {
  const [text, setText] = useState(showKey(at));
  const key = parseKey(text);
  return (
    <ActionDialog
      title="Split a shard"
      verb="Split"
      command={kvctl("shard", "split", { data: key })}
      run={() => call("Controller/Begin", { split: { key: btoa(key) }, reason })}
    >
      <Field
        label="Key"
        help="The first key of the new shard."
        required
        value={text}
        onChange={setText}
      />
    </ActionDialog>
  );
}

export function Split({ at }: { at: Bytes }): ReactNode {
  return (
    <Action label="Split a shard">
      <SplitDialog at={at} />
    </Action>
  );
}

function MoveDialog({ shard }: { shard: v1.RoutingResponse.Shard }): ReactNode {
  const groups = useCall("Controller/ListGroups", {});
  const [target, setTarget] = useState("");
  const { shard_id, group_id } = shard;
  const others = groups.data?.groups.filter(
    ({ group }) => group?.group_id !== "1" && group?.group_id !== group_id,
  );
  return (
    <ActionDialog
      title={`Move shard ${shard_id} from group ${group_id}`}
      verb="Move"
      command={kvctl("shard", "move", shard_id, target || "GROUP")}
      run={() => call("Controller/Begin", { move: { shard_id, to_group_id: target }, reason })}
    >
      <label>
        Target group
        <select
          name="Target group"
          required
          value={target}
          onChange={(event) => setTarget(event.target.value)}
        >
          <option value="">
            {others?.length === 0 ? "The cluster has no other data group" : "Select a group"}
          </option>
          {others?.map(({ group, shards, bytes, condition }) => (
            <option key={group?.group_id} value={group?.group_id}>
              Group {group?.group_id}: {plural(shards, "shard")}, {size(bytes)}, {condition}
            </option>
          ))}
        </select>
      </label>
      {groups.error && <Alert>{groups.error.message}</Alert>}
    </ActionDialog>
  );
}

export function Move({ shard }: { shard: v1.RoutingResponse.Shard }): ReactNode {
  return (
    <Action label="Move">
      <MoveDialog shard={shard} />
    </Action>
  );
}
