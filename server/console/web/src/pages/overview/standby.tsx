// The cluster's role and its lag. A primary without standbys shows nothing.
import type { ReactNode } from "react";
import { useCall } from "../../state/query";
import { dateTime, duration } from "../../text/format";
import { Facts } from "../../ui/blocks";

const ROLES: Record<v1.StandbyStatus["state"], string> = {
  STATE_UNSPECIFIED: "Unknown",
  PRIMARY: "Primary",
  FENCING: "Becoming read-only",
  READ_ONLY: "Read-only, without a primary",
  DISCARDING: "Standby, discarding its own writes",
  COPYING: "Standby, copying all keys",
  FOLLOWING: "Standby, following",
  STOPPED: "Standby, stopped",
  PROMOTING: "Being promoted",
};

function roleOf({ state, role, saving }: v1.StandbyStatus): string {
  if (saving) return "Saving the keys that it discards";
  const replaced = state === "READ_ONLY" && role?.kind === "REPLACED";
  return replaced ? `Replaced by cluster ${role.peer_cluster_id}` : ROLES[state];
}

function progressOf(follower: v1.StandbyStatus.Follower): string {
  const { expected, promoted, replicated, silent_s } = follower;
  if (promoted) return "It has been promoted";
  if (expected) return "The former primary, not following yet";
  const copy = replicated === "0" ? "No complete copy" : `Replicated up to ${dateTime(replicated)}`;
  return `${copy}, last heard ${silent_s} s ago`;
}

export function Standby(): ReactNode {
  const { data: status, error } = useCall("Standby/GetStandby", {});
  if (!status || (status.state === "PRIMARY" && status.standbys.length === 0)) return null;
  const follows = status.addresses.length > 0;
  const lag = error ? "Unknown" : duration(Number(status.lag_ms));
  const kept = status.promotable
    ? `The writes up to ${dateTime(status.replicated)}`
    : "Nothing yet";
  return (
    <section className="card" aria-label="Replication">
      <Facts
        facts={{
          Role: roleOf(status),
          "Also writable": status.other_primaries.map((id) => `Cluster ${id}`).join(", "),
          Primary: status.addresses.join(", "),
          Lag: follows && status.replicated !== "0" && lag,
          "A promotion keeps": follows && kept,
          Error: error?.message ?? status.error,
          ...Object.fromEntries(
            status.standbys.map((one) => [`Standby ${one.cluster_id}`, progressOf(one)]),
          ),
        }}
      />
    </section>
  );
}
