// The stores by zone.
import type { ReactNode } from "react";
import type { Store } from "../../api/stores";
import type { Query } from "../../state/query";
import { plural, size } from "../../text/format";
import { Badge, Card, Loaded } from "../../ui/blocks";

function Tile({ store }: { store: Store }): ReactNode {
  const total = Number(store.details?.disk_size ?? 0);
  const free = Number(store.details?.disk_free);
  const leads = store.replicas.filter(({ role }) => role === "LEADER").length;
  return (
    <article className="tile" aria-label={`Store ${store.store_id}`} title={store.error}>
      <header>
        <b>Store {store.store_id}</b>
        <Badge tone={store.tone}>{store.condition}</Badge>
      </header>
      <small className="key">{store.address}</small>
      <small>
        {plural(store.replicas.length, "replica")}
        {!store.error && `, leads ${leads}`}
        {total > 0 && ` · ${size(free)} of ${size(total)} free`}
      </small>
      {total > 0 && <progress aria-label="Disk usage" max={total} value={total - free} />}
    </article>
  );
}

export function Zones({ query }: { query: Query<Store[]> }): ReactNode {
  return (
    <Card title="Stores">
      <Loaded query={query}>
        {(stores) => {
          const zones = [...new Set(stores.map(({ zone }) => zone))].sort();
          return (
            <div className="zones">
              {zones.map((zone) => (
                <div key={zone}>
                  {(zone || zones.length > 1) && <h3>{zone ? `Zone ${zone}` : "No zone"}</h3>}
                  <div className="tiles">
                    {stores
                      .filter((store) => store.zone === zone)
                      .map((store) => (
                        <Tile key={store.store_id} store={store} />
                      ))}
                  </div>
                </div>
              ))}
            </div>
          );
        }}
      </Loaded>
    </Card>
  );
}
