// The exact length of one queue, and its next items.
import type { ReactNode } from "react";
import { countItems, peekItems } from "../../api/queues";
import { type Bytes, preview, showKey } from "../../text/bytes";
import { count, size } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { Card, Facts, Loaded } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Table } from "../../ui/table";
import { oldestAge, usePacedQuery } from "./counts";

const PEEK_ITEMS = 10;

function itemCells({ id, value, attempt }: v1.QueueItem): ReactNode[] {
  const bytes = atob(value);
  return [
    <span className="key">{id}</span>,
    <span className="key">{preview(bytes)}</span>,
    size(bytes.length),
    count(attempt),
  ];
}

export function QueueDetails({ title, name }: { title: string; name: Bytes }): ReactNode {
  const query = usePacedQuery([name], async (signal) => {
    const [counts, { items, next_page_token }] = await Promise.all([
      countItems(name, Number.POSITIVE_INFINITY, signal),
      peekItems(name, PEEK_ITEMS, signal),
    ]);
    return { counts, rows: items.map(itemCells), truncated: next_page_token !== "" };
  });
  return (
    <Card title={title}>
      <Loaded query={query}>
        {({ counts, rows, truncated }) => (
          <>
            <Facts
              facts={{
                Name: <span className="key">{showKey(name)}</span>,
                Ready: count(counts.ready),
                Taken: count(counts.taken),
                Delayed: count(counts.delayed),
                "Oldest ready item": oldestAge(counts),
              }}
            />
            <Table
              columns={["Next items", "Value", "Size", "Attempts"]}
              numeric={[2, 3]}
              rows={rows}
              empty="No item is ready."
            />
            {truncated && <small>The command below lists more items.</small>}
          </>
        )}
      </Loaded>
      <Command>{kvctl("queue", "peek", { data: name }, "--limit", String(PEEK_ITEMS))}</Command>
    </Card>
  );
}
