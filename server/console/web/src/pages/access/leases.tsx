// A page of leases with their keys, and the locks among those keys.
import type { ReactNode } from "react";
import { call } from "../../api/client";
import { sleep } from "../../api/sleep";
import { useQuery } from "../../state/query";
import { useRoute } from "../../state/route";
import { duration, plural } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Action, ActionDialog } from "../../ui/action";
import { Card, KeyLink, Loaded } from "../../ui/blocks";
import { Pager, Table } from "../../ui/table";
import { Locks, lockOf } from "./locks";

type Lease = v1.LeaseResponse.Lease;

interface LeasePage {
  leases: Lease[];
  total: number;
  next?: string;
}

const PAGE_LEASES = 25;
const KEYS_SHOWN = 3;

async function fetchLeases(from: string, signal: AbortSignal): Promise<LeasePage> {
  const all = (await call("Kv/Lease", {}, signal)).leases;
  const rest = all.filter(({ lease_id }) => BigInt(lease_id) >= BigInt(from));
  const shown = await Promise.all(
    rest
      .slice(0, PAGE_LEASES)
      .map(({ lease_id }) => call("Kv/Lease", { lease_ids: [lease_id], keys: true }, signal)),
  );
  return {
    leases: shown.flatMap(({ leases }) => leases).filter(({ ttl_ms }) => ttl_ms !== "0"),
    total: all.length,
    next: rest[PAGE_LEASES]?.lease_id,
  };
}

function cellsOf({ lease_id, owner, ttl_ms, left_ms, keys, more_keys }: Lease): ReactNode[] {
  const total = `${more_keys ? "over " : ""}${plural(keys.length, "key")}`;
  return [
    <span className="key">{lease_id}</span>,
    owner || "–",
    <>
      {keys.slice(0, KEYS_SHOWN).map((key) => (
        <div key={key}>
          <KeyLink of={atob(key)} />
        </div>
      ))}
      {keys.length > KEYS_SHOWN && <small>{total} in all</small>}
    </>,
    duration(ttl_ms),
    duration(left_ms),
    <Action label="Revoke">
      <ActionDialog
        title={`Revoke lease ${lease_id}`}
        verb="Revoke"
        danger
        command={kvctl("lease", "revoke", lease_id)}
        run={() => call("Kv/Lease", { action: "REVOKE", lease_ids: [lease_id] })}
      >
        <p>
          This deletes {total}
          {lockOf(atob(keys[0] ?? "")) && ", which ends its claim on a lock"}.
        </p>
      </ActionDialog>
    </Action>,
  ];
}

export function Leases(): ReactNode {
  const { lease = "0" } = useRoute().params;
  // The store lists all leases at once, so a long list is read less often.
  const query = useQuery<LeasePage>(
    [lease],
    (signal) => fetchLeases(lease, signal),
    ({ total }, signal) => sleep(4000 + total, signal),
  );
  return (
    <Loaded query={query}>
      {({ leases, total, next }) => (
        <>
          <Locks
            title={total > PAGE_LEASES ? "Locks of the leases on this page" : "Locks"}
            names={[
              ...new Set(leases.flatMap(({ keys }) => lockOf(atob(keys[0] ?? "")) ?? [])),
            ].sort()}
            leases={leases}
          />
          <Card
            title="Leases"
            tools={
              <Pager param="lease" next={next}>
                {plural(total, "lease")}
              </Pager>
            }
          >
            <Table
              columns={["Lease", "User", "Keys", "TTL", "Expires in", ""]}
              numeric={[3, 4, 5]}
              rows={leases.map(cellsOf)}
              empty="No leases."
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}
