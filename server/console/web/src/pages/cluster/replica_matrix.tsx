// Stores against groups. With several pages, groups that need attention come first.
import type { ReactNode } from "react";
import type { Store } from "../../api/stores";
import { count } from "../../text/format";
import { Badge } from "../../ui/blocks";
import { Paged } from "../../ui/table";
import { Drain } from "./actions";
import type { Operation } from "./operations";

const MARKS = {
  leader: "L",
  follower: "F",
  learner: "+",
  candidate: "C",
  rebuilding: "R",
  unreachable: "×",
  unknown: "?",
};
type State = keyof typeof MARKS;

interface Group {
  id: string;
  commit: number;
  replicas: Map<string, { state: State; applied?: number }>;
  note: string;
}

const PAGE_GROUPS = 12;
// The stores respond at slightly different times, which looks like lag under load.
const LAG_NOTABLE = 500;

function stateOf(store: Store, replica: v1.ListReplicasResponse.Replica): State {
  if (store.error) return store.older_release ? "unknown" : "unreachable";
  return replica.rebuilding ? "rebuilding" : (replica.role.toLowerCase() as State);
}

function noteOf(group: Group, operations: Operation[]): string {
  const replicas = [...group.replicas.values()];
  const has = (...states: State[]): boolean => replicas.some(({ state }) => states.includes(state));
  if (!has("leader", "unknown")) return "no leader";
  if (has("learner", "rebuilding")) return "copying";
  if (has("unreachable")) return "degraded";
  if (replicas.some(({ applied = group.commit }) => group.commit - applied > LAG_NOTABLE))
    return "lagging";
  const move = operations.find(({ kind, group_id }) => kind === "move" && group_id === group.id);
  return move ? `shard → ${move.to_group_id}` : "";
}

function groupsOf(stores: Store[], operations: Operation[]): Group[] {
  const groups = new Map<string, Group>();
  for (const store of stores) {
    for (const replica of store.replicas) {
      const id = replica.group_id;
      const group = groups.get(id) ?? { id, commit: 0, replicas: new Map(), note: "" };
      group.commit = Math.max(group.commit, Number(replica.commit_index));
      group.replicas.set(store.store_id, {
        state: stateOf(store, replica),
        applied: store.error ? undefined : Number(replica.applied_index),
      });
      groups.set(id, group);
    }
  }
  const noted = [...groups.values()].map((group) => ({
    ...group,
    note: noteOf(group, operations),
  }));
  const rank = ({ note }: Group): number =>
    noted.length > PAGE_GROUPS ? Number(note !== "no leader") + Number(!note) : 0;
  return noted.sort((a, b) => rank(a) - rank(b) || Number(a.id) - Number(b.id));
}

function Cell({ group, store }: { group: Group; store: string }): ReactNode {
  const replica = group.replicas.get(store);
  if (!replica) return <td />;
  const lag = group.commit - (replica.applied ?? group.commit);
  const label = `Group ${group.id} on store ${store}: ${replica.state}${lag > 0 ? `, ${count(lag)} entries behind` : ""}`;
  return (
    <td title={label} aria-label={label}>
      <span className={`replica ${replica.state}`}>{MARKS[replica.state]}</span>
      {lag > LAG_NOTABLE && <small className="note">lag {count(lag)}</small>}
    </td>
  );
}

export function ReplicaLegend(): ReactNode {
  const states: State[] = ["leader", "follower", "learner", "candidate", "unreachable"];
  return states.map((state) => (
    <span key={state} className="legend">
      <span className={`replica ${state}`}>{MARKS[state]}</span>
      {state}
    </span>
  ));
}

export function ReplicaMatrix({
  stores,
  operations,
}: {
  stores: Store[];
  operations: Operation[];
}): ReactNode {
  return (
    <Paged param="groups" items={groupsOf(stores, operations)} size={PAGE_GROUPS}>
      {(groups) => (
        <div className="scroll tall">
          <table className="matrix">
            <thead>
              <tr>
                <th>Store</th>
                <th>State</th>
                {groups.map(({ id, note }) => (
                  <th key={id}>
                    {id === "1" ? "Controller" : `Group ${id}`}
                    <small className="note">{note}</small>
                  </th>
                ))}
                <td />
              </tr>
            </thead>
            <tbody>
              {stores.map((store) => (
                <tr key={store.store_id} aria-label={`Store ${store.store_id}`}>
                  <td>
                    <b>Store {store.store_id}</b>{" "}
                    <small>{store.zone && `zone ${store.zone}`}</small>
                    <br />
                    <small className="key">{store.address}</small>
                  </td>
                  <td title={store.error}>
                    <Badge tone={store.tone}>{store.condition}</Badge>
                  </td>
                  {groups.map((group) => (
                    <Cell key={group.id} group={group} store={store.store_id} />
                  ))}
                  <td>
                    <Drain store={store} />
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Paged>
  );
}
