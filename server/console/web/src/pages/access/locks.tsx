// The lines of locks and elections. A place in the line of NAME is the key NAME/NUMBER, with a
// lease. Its value is x (exclusive) or s (shared), and then its owner.
import type { ReactNode } from "react";
import { range, scanPage } from "../../api/keys";
import { useQuery } from "../../state/query";
import { type Bytes, preview, showKey } from "../../text/bytes";
import { dateTime } from "../../text/format";
import { Badge, Card, Loaded } from "../../ui/blocks";
import { Table } from "../../ui/table";

export function lockOf(key: Bytes): Bytes | undefined {
  return /^(.+)\/\d{16}$/s.exec(key)?.[1];
}

async function fetchLine(
  name: Bytes,
  leases: v1.LeaseResponse.Lease[],
  signal: AbortSignal,
): Promise<ReactNode[][]> {
  const { rows } = await scanPage({ range: range(`${name}/0`, `${name}/:`) }, signal);
  const places = rows.filter(
    ({ key, value, version }) => lockOf(key) === name && version?.leased && /^[xs]/.test(value),
  );
  return places.map(({ key, value, version }, position) => {
    const holds =
      position === 0 || places.slice(0, position + 1).every((place) => place.value.startsWith("s"));
    return [
      <span className="key">{showKey(name)}</span>,
      <Badge tone={holds ? "good" : "neutral"}>
        {holds ? "holder" : `position ${position + 1}`}
      </Badge>,
      preview(value.slice(1)) || "–",
      value.startsWith("s") ? "shared" : "exclusive",
      <span className="key">{leases.find(({ keys }) => keys.includes(btoa(key)))?.lease_id}</span>,
      dateTime(version?.version),
    ];
  });
}

export function Locks({
  title,
  names,
  leases = [],
}: {
  title: string;
  names: Bytes[];
  leases?: v1.LeaseResponse.Lease[];
}): ReactNode {
  const query = useQuery(
    [title],
    (signal) => Promise.all(names.map((name) => fetchLine(name, leases, signal))),
    5000,
    names.join(),
  );
  return (
    <Card title={title}>
      <Loaded query={query}>
        {(lines) => (
          <>
            <Table
              columns={["Lock", "State", "Owner", "Mode", "Lease", "Requested"]}
              rows={lines.flat()}
              empty="No lock is held."
            />
            {lines.some((line) => line.length > 1) && (
              <small>A semaphore with N permits is held by the first N positions.</small>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
