// The stores as they respond now, with the controller's details if it is available.
import { type Query, useCall } from "../state/query";

export type Tone = "good" | "warning" | "bad" | "info" | "neutral";

export interface Store extends v1.ListReplicasResponse.Store {
  zone: string;
  condition: string;
  tone: Tone;
  details?: v1.ListStoresResponse.Store;
}

export function useStores(): Query<Store[]> {
  const live = useCall("Monitor/ListReplicas", {}, 2000);
  const listed = useCall("Controller/ListStores", {});
  const byId = new Map(listed.data?.stores.map((details) => [details.store?.store_id, details]));
  const data = live.data?.stores.map((store): Store => {
    const details = byId.get(store.store_id);
    const known = { ...store, details, zone: details?.store?.labels.zone ?? "" };
    if (store.error && !store.older_release)
      return { ...known, condition: "unreachable", tone: "bad" };
    if (!details || listed.error) return { ...known, condition: "reachable", tone: "neutral" };
    if (details.condition === "draining" && details.replicas === 0)
      return { ...known, condition: "drained", tone: "info" };
    return {
      ...known,
      condition: details.condition,
      tone: details.condition === "serving" ? "good" : "warning",
    };
  });
  return { data, error: live.error };
}
