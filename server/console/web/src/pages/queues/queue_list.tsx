// The lengths of several queues, each with its dead letters.
import type { ReactNode } from "react";
import { countItems, DEAD_SUFFIX } from "../../api/queues";
import { link } from "../../state/route";
import { type Bytes, showKey } from "../../text/bytes";
import { Badge, Failure, Loaded } from "../../ui/blocks";
import { Paged, Table } from "../../ui/table";
import { itemCount, oldestAge, usePacedQuery } from "./counts";

const COUNT_CALLS_MAX = 3;

/** Whether the queue appears as the dead letters in the row of another queue. */
function isInOtherRow(name: Bytes, queues: Set<Bytes>): boolean {
  const source = name.slice(0, -DEAD_SUFFIX.length);
  return name.endsWith(DEAD_SUFFIX) && queues.has(source) && !isInOtherRow(source, queues);
}

function countCells(counts: v1.GetQueueResponse): ReactNode[] {
  const { ready, taken, delayed } = counts;
  return [...[ready, taken, delayed].map((items) => itemCount(counts, items)), oldestAge(counts)];
}

function deadCell(counts: v1.GetQueueResponse): ReactNode {
  const total = Number(counts.ready) + Number(counts.taken) + Number(counts.delayed);
  return total === 0 ? "0" : <Badge tone="bad">{itemCount(counts, total)}</Badge>;
}

async function fetchRow(name: Bytes, signal: AbortSignal): Promise<ReactNode[]> {
  const [cells, dead] = await Promise.all([
    countItems(name, COUNT_CALLS_MAX, signal).then(countCells, (error: Error) => [
      <Failure of={error} />,
      "",
      "",
      "",
    ]),
    countItems(name + DEAD_SUFFIX, COUNT_CALLS_MAX, signal).then(deadCell, (error: Error) => (
      <Failure of={error} />
    )),
  ]);
  return [
    <a className="key" href={link("queues", { name: showKey(name) })}>
      {showKey(name)}
    </a>,
    ...cells,
    dead,
  ];
}

function Lengths({ names }: { names: Bytes[] }): ReactNode {
  const query = usePacedQuery(names, (signal) =>
    Promise.all(names.map((name) => fetchRow(name, signal))),
  );
  return (
    <Loaded query={query}>
      {(rows) => (
        <Table
          columns={["Queue", "Ready", "Taken", "Delayed", "Oldest ready item", "Dead letters"]}
          numeric={[1, 2, 3, 4, 5]}
          rows={rows}
          empty="No queues were found."
        />
      )}
    </Loaded>
  );
}

export function QueueList({ queues }: { queues: Set<Bytes> }): ReactNode {
  return (
    <Paged param="from" items={[...queues].filter((name) => !isInOtherRow(name, queues)).sort()}>
      {(names) => <Lengths names={names} />}
    </Paged>
  );
}
