// The load by user, and the connections of clients.
import type { ReactNode } from "react";
import { call } from "../../api/client";
import { useQuery } from "../../state/query";
import { count, rate, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Action, ActionDialog } from "../../ui/action";
import { Alert, Card, Heading, Loaded } from "../../ui/blocks";
import { Table } from "../../ui/table";
import { fetchSample, labelOf, type Sample } from "./owners";

const ROWS_MAX = 100;

/** `target` is an owner's label or an address. */
function Disconnect({ target }: { target: string }): ReactNode {
  const [, field = "address", name = target] = /^(user|keyspace):(.*)$/s.exec(target) ?? [];
  const run = async (): Promise<void> => {
    const { failed_stores } = await call("Monitor/Disconnect", { [field]: name });
    if (failed_stores.length > 0)
      throw new Error(`These stores did not respond: ${failed_stores.join(", ")}`);
  };
  return (
    <Action label="Disconnect">
      <ActionDialog
        title={`Disconnect ${target}`}
        verb="Disconnect"
        danger
        command={kvctl("client", "disconnect", target)}
        run={run}
      >
        <p>Its calls and streams end. The client can connect again.</p>
      </ActionDialog>
    </Action>
  );
}

function Owners({ owners }: Sample): ReactNode {
  const busiest = [...owners]
    .sort(([, a], [, b]) => b.requests + b.waiting - a.requests - a.waiting || b.disk - a.disk)
    .slice(0, ROWS_MAX);
  return (
    <Card title="Load by owner">
      <Table
        columns={[
          "Owner",
          "Requests",
          "In",
          "Out",
          "Rejected",
          "Waiting",
          "Memory",
          "Streams",
          "Jobs",
          "Disk",
          "Holds",
          "",
        ]}
        numeric={[1, 2, 3, 4, 5, 6, 7, 8, 9, 11]}
        rows={busiest.map(([label, owner]) => [
          label,
          rate(owner.requests),
          `${size(Math.round(owner.received_bytes))}/s`,
          `${size(Math.round(owner.sent_bytes))}/s`,
          rate(owner.rejected),
          count(owner.waiting),
          size(owner.memory),
          count(owner.streams),
          count(owner.jobs),
          size(owner.disk),
          [...owner.held].map(([kind, held]) => `${count(held)} ${kind}`).join(", ") || "–",
          label !== "anonymous" && <Disconnect target={label} />,
        ])}
      />
    </Card>
  );
}

function Connections({ stores }: Sample): ReactNode {
  const all = stores
    .flatMap(({ store_id, owners }) =>
      owners.flatMap((owner) =>
        owner.connections.map((one) => ({ ...one, store_id, label: labelOf(owner) })),
      ),
    )
    .sort((a, b) => Number(b.usage?.requests) - Number(a.usage?.requests));
  return (
    <Card title={all.length > ROWS_MAX ? `The ${ROWS_MAX} busiest connections` : "Connections"}>
      <Table
        columns={["Address", "Owner", "Streams", "Store", "Requests", "In", "Out", ""]}
        numeric={[3, 4, 5, 6, 7]}
        empty="No calls within the last minute."
        rows={all.slice(0, ROWS_MAX).map(({ address, label, store_id, usage }) => [
          address,
          label,
          Object.entries(usage?.streams ?? {})
            .map(([method, open]) => `${open} ${method}`)
            .sort()
            .join(", ") || "–",
          store_id,
          count(usage?.requests ?? 0),
          size(usage?.received_bytes ?? 0),
          size(usage?.sent_bytes ?? 0),
          <Disconnect target={address} />,
        ])}
      />
    </Card>
  );
}

export function Clients(): ReactNode {
  return (
    <>
      <Heading title="Clients" />
      <Loaded query={useQuery<Sample>([], fetchSample, 2000)}>
        {(sample) => (
          <>
            {sample.stores
              .filter(({ error }) => error)
              .map(({ store_id, error }) => (
                <Alert
                  key={store_id}
                >{`The clients of store ${store_id} are missing: ${error}`}</Alert>
              ))}
            <Owners {...sample} />
            <Connections {...sample} />
          </>
        )}
      </Loaded>
    </>
  );
}
