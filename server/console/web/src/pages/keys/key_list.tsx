// A page of keys, which is read again when it changes.
import type { ReactNode } from "react";
import {
  awaitChange,
  type Layout,
  layoutOf,
  PAGE_ROWS,
  type Page,
  type Row,
  range,
  scanPage,
} from "../../api/keys";
import { useQuery } from "../../state/query";
import { link, useRoute } from "../../state/route";
import { type Bytes, prefixEnd, preview, showKey } from "../../text/bytes";
import { dateTime, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { numericColumns, toCells } from "../../text/tables";
import { Badge, Card, Empty, KeyLink, Loaded, Tabs } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Pager, Table } from "../../ui/table";

interface Listing extends Page {
  layout?: Layout;
  previous?: Bytes;
}

async function fetchListing(prefix: Bytes, from: Bytes, signal: AbortSignal): Promise<Listing> {
  const page = await scanPage({ range: range(from, prefixEnd(prefix)) }, signal);
  // The rows are readable even if the groups of the descriptors or of earlier keys are not.
  const [layout, before] = await Promise.all([
    layoutOf(page, signal).catch(() => undefined),
    from > prefix
      ? scanPage({ range: range(prefix, from), reverse: true, keys_only: true }, signal).catch(
          () => undefined,
        )
      : undefined,
  ]);
  return { ...page, layout, previous: before?.rows.at(-1)?.key };
}

function pairCells({ key, value, version }: Row): ReactNode[] {
  return [
    <KeyLink of={key} />,
    <span className="key">{preview(value)}</span>,
    <>
      {version?.leased && <Badge tone="info">lease</Badge>}
      {version?.expires_at !== "0" && <Badge tone="warning">TTL</Badge>}
    </>,
    size(value.length),
    dateTime(version?.version),
  ];
}

export function KeyList({ prefix, from }: { prefix: Bytes; from: Bytes }): ReactNode {
  const { view } = useRoute().params;
  const end = prefixEnd(prefix);
  const query = useQuery<Listing>(
    [prefix, from],
    (signal) => fetchListing(prefix, from, signal),
    (page, signal) => awaitChange(range(from, page.next ?? end), page.timestamp, signal),
  );
  const layout = query.data?.layout;
  const table = layout && toCells(layout, query.data?.rows.map(({ value }) => value) ?? []);
  const asTable = table && view !== "pairs";
  const bounds =
    from === prefix
      ? [prefix !== "" && { data: prefix }]
      : ["--start", { data: from }, ...(end ? ["--end", { data: end }] : [])];
  const tools = (
    <>
      {query.data && !query.error && <Badge tone="good">live</Badge>}
      {table && (
        <Tabs param="view" current={view} options={{ table: "Table", pairs: "Keys and values" }} />
      )}
    </>
  );
  return (
    <Card title={asTable ? `Table ${showKey(layout.prefix)}` : "Keys"} tools={tools}>
      <Loaded query={query}>
        {({ rows, next, previous }) => (
          <>
            {asTable ? (
              <Table
                columns={["Key", ...table.columns]}
                numeric={numericColumns(table).map((column) => column + 1)}
                rows={rows.map(({ key }, index) => [
                  <KeyLink of={key} />,
                  ...(table.rows[index] ?? []),
                ])}
              />
            ) : (
              <Table
                columns={["Key", "Value", "", "Size", "Written"]}
                numeric={[3, 4]}
                rows={rows.map(pairCells)}
              />
            )}
            {rows.length === 0 && (
              <Empty>
                No keys here.{" "}
                {prefix && (
                  <a href={link("keys", { key: showKey(prefix) })}>
                    Look for deleted versions of this key.
                  </a>
                )}
              </Empty>
            )}
            <Pager
              param="from"
              next={next && showKey(next)}
              previous={previous && showKey(previous)}
            />
          </>
        )}
      </Loaded>
      <Command>
        {kvctl(
          "scan",
          ...bounds,
          "--limit",
          String(PAGE_ROWS),
          Boolean(asTable) && layout?.format === "csv" && "--table",
        )}
      </Command>
    </Card>
  );
}
