// The first rows of a job's output.
import type { ReactNode } from "react";
import { Code, hasCode, stream } from "../../api/client";
import { at, type Row, range, scanPage } from "../../api/keys";
import { ONCE, useQuery } from "../../state/query";
import { prefixEnd, preview, showKey, showValue } from "../../text/bytes";
import { count, plural } from "../../text/format";
import { kvctl } from "../../text/kvctl";
import { numberColumns, sqlCells } from "../../text/sql";
import { type Cells, csvRows, numericColumns } from "../../text/tables";
import { Card, Loaded } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Paged, Table } from "../../ui/table";

const ROWS_MAX = 1000;
const BYTES_MAX = 2 << 20;

interface Output {
  rows: Row[];
  more: boolean;
}

async function readFiles(job_id: string, signal: AbortSignal): Promise<Output> {
  const rows: Row[] = [];
  let bytes = 0;
  for await (const page of stream("Jobs/FetchResult", { job_id }, signal)) {
    for (const { key, value } of page.rows) {
      if (rows.length === ROWS_MAX || bytes > BYTES_MAX) return { rows, more: true };
      rows.push({ key: atob(key), value: atob(value) });
      bytes += value.length;
    }
  }
  return { rows, more: false };
}

/** A later job may have replaced the keys, so they are read as of their publication. */
async function readKeys(prefix: string, timestamp: string, signal: AbortSignal): Promise<Output> {
  try {
    const page = await scanPage(
      { range: range(prefix, prefixEnd(prefix)), read: at(timestamp) },
      signal,
      ROWS_MAX,
    );
    return { rows: page.rows, more: page.next !== undefined };
  } catch (error) {
    if (!hasCode(error, Code.outOfRange)) throw error;
    throw new Error(
      `the output is older than the retained history; the page Keys shows the current contents of ${showKey(prefix)}`,
    );
  }
}

function cellsOf(columns: string[], rows: Row[]): Cells {
  if (columns.length > 0) return { columns, rows: rows.flatMap(({ value }) => csvRows(value)) };
  return {
    columns: ["Key", "Value"],
    rows: rows.map(({ key, value }) => [showKey(key), preview(value)]),
  };
}

function sqlRow({ value }: Row): ReactNode[] {
  return sqlCells(value).map((cell) =>
    cell === null ? <i className="null">NULL</i> : showValue(cell),
  );
}

/** The columns of an SQL result have types, and its cells may be NULL. */
function tableOf(
  job: v1.JobStatus,
  rows: Row[],
): { columns: string[]; rows: ReactNode[][]; numeric: number[] } {
  if (job.spec?.query)
    return {
      columns: job.output_columns,
      rows: rows.map(sqlRow),
      numeric: numberColumns(job.output_types),
    };
  const cells = cellsOf(job.output_columns, rows);
  return { ...cells, numeric: numericColumns(cells) };
}

export function Result({ job }: { job: v1.JobStatus }): ReactNode {
  const prefix = atob(job.spec?.output?.prefix ?? "");
  const timestamp = job.standing ? "0" : job.output_timestamp;
  const query = useQuery(
    [job.job_id],
    (signal) => (prefix ? readKeys(prefix, timestamp, signal) : readFiles(job.job_id, signal)),
    ONCE,
    job.standing?.runs,
  );
  const cells = tableOf(job, query.data?.rows ?? []);
  const extent = query.data?.more
    ? `Only the first ${count(cells.rows.length)} rows`
    : plural(cells.rows.length, "row");
  return (
    <Card
      title={job.spec?.output?.kind === "MERGE" ? "Output prefix after the merge" : "Result"}
      tools={query.data && <small>{extent}</small>}
    >
      <Loaded query={query}>
        {() => (
          <Paged param="rows" items={cells.rows}>
            {(rows) => (
              <Table
                columns={cells.columns}
                numeric={cells.numeric}
                rows={rows}
                empty="The output has no rows."
              />
            )}
          </Paged>
        )}
      </Loaded>
      <Command>
        {prefix
          ? kvctl("scan", { data: prefix }, ...(timestamp === "0" ? [] : ["--at", timestamp]))
          : kvctl("job", "result", job.job_id)}
      </Command>
    </Card>
  );
}
