// The usage of each owner over all stores. The stores report totals, so rates need two samples.
import { call } from "../../api/client";
import { sum } from "../../api/load";

const TOTALS = ["requests", "received_bytes", "sent_bytes", "rejected"] as const;

/** The totals are per second. */
export type Owner = Record<
  (typeof TOTALS)[number] | "waiting" | "memory" | "streams" | "jobs" | "disk",
  number
> & { held: Map<string, number> };

export interface Sample {
  stores: v1.ListClientsResponse.Store[];
  owners: Map<string, Owner>;
  takenAt: number;
}

export function labelOf({ kind, name }: Pick<v1.ClientOwner, "kind" | "name">): string {
  return name === "" ? "anonymous" : `${kind.toLowerCase()}:${name}`;
}

export async function fetchSample(signal: AbortSignal, last?: Sample): Promise<Sample> {
  const { stores } = await call("Monitor/ListClients", { connections: true }, signal);
  const takenAt = performance.now();
  const seconds = (takenAt - (last?.takenAt ?? 0)) / 1000;
  const owners = new Map<string, Owner>();
  const rowOf = (label: string): Owner => {
    const row = owners.get(label) ?? {
      requests: 0,
      received_bytes: 0,
      sent_bytes: 0,
      rejected: 0,
      waiting: 0,
      memory: 0,
      streams: 0,
      jobs: 0,
      disk: 0,
      held: new Map<string, number>(),
    };
    owners.set(label, row);
    return row;
  };
  for (const store of stores) {
    const earlier = last?.stores.find(
      ({ store_id, error }) => store_id === store.store_id && !error,
    );
    const before = new Map((earlier ?? store).owners.map((owner) => [labelOf(owner), owner.usage]));
    for (const owner of store.owners) {
      const row = rowOf(labelOf(owner));
      for (const total of TOTALS) {
        const added =
          Number(owner.usage?.[total] ?? 0) - Number(before.get(labelOf(owner))?.[total] ?? 0);
        row[total] += Math.max(0, added) / seconds;
      }
      for (const { kind, count } of owner.holdings)
        row.held.set(kind, (row.held.get(kind) ?? 0) + Number(count));
      row.waiting += Number(owner.waiting);
      row.memory += Number(owner.memory_bytes);
      row.disk += Number(owner.disk_bytes);
      row.streams += sum(Object.values(owner.usage?.streams ?? {}).map(Number));
    }
  }
  const { jobs } = await call("Jobs/ListJobs", { open: true, limit: 1000 }, signal);
  for (const { spec } of jobs)
    rowOf(labelOf({ kind: "USER", name: spec?.submitter ?? "" })).jobs += 1;
  return { stores, owners, takenAt };
}
