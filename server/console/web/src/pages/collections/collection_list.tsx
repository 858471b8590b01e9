// The indexes of several collections, and a warning for each collection that needs a repair.
import type { ReactNode } from "react";
import { call } from "../../api/client";
import type { Tone } from "../../api/stores";
import { useQuery } from "../../state/query";
import { link } from "../../state/route";
import { type Bytes, showKey } from "../../text/bytes";
import { kvctl } from "../../text/kvctl";
import { Alert, Badge, Failure, Loaded } from "../../ui/blocks";
import { Command } from "../../ui/command";
import { Table } from "../../ui/table";

interface Collection {
  name: Bytes;
  description?: v1.GetCollectionResponse;
  error?: Error;
}

const TONES: Record<string, Tone> = { READY: "good", BUILDING: "info", DROPPING: "warning" };

/** The stores remove one trailing slash from a name. */
function argumentOf(name: Bytes): Bytes {
  return name.endsWith("/") ? `${name}/` : name;
}

function fetchCollection(name: Bytes, signal: AbortSignal): Promise<Collection> {
  return call("Kv/GetCollection", { name: btoa(argumentOf(name)) }, signal).then(
    (description) => ({ name, description }),
    (error: Error) => ({ name, error }),
  );
}

function indexCells({ name, fields, unique, state }: v1.IndexDefinition): ReactNode[] {
  return [
    name,
    <span className="key">{fields.join(", ")}</span>,
    unique ? "Yes" : "No",
    <Badge tone={TONES[state] ?? "neutral"}>{state.toLowerCase()}</Badge>,
  ];
}

function rowsOf({ name, description, error }: Collection): ReactNode[][] {
  const title = (
    <>
      <a className="key" href={link("keys", { prefix: showKey(`${name}/r/`) })}>
        {showKey(name)}
      </a>
      {description?.needs_repair && " "}
      {description?.needs_repair && <Badge tone="bad">needs repair</Badge>}
    </>
  );
  const rows = description?.indexes.map(indexCells) ?? [];
  if (rows.length === 0) rows.push([error ? <Failure of={error} /> : "None", "", "", ""]);
  return rows.map((cells, row) => [row === 0 && title, ...cells]);
}

function RepairWarning({ name }: { name: Bytes }): ReactNode {
  return (
    <>
      <Alert>
        {`A write has bypassed the indexes of ${showKey(name)}. Until you repair the collection, its queries may miss records, and its unique indexes may accept duplicates.`}
      </Alert>
      <Command>{kvctl("collection", "repair", { data: argumentOf(name) })}</Command>
    </>
  );
}

export function CollectionList({ names }: { names: Bytes[] }): ReactNode {
  const query = useQuery(
    names,
    (signal) => Promise.all(names.map((name) => fetchCollection(name, signal))),
    5000,
  );
  return (
    <Loaded query={query}>
      {(collections) => (
        <>
          {collections.map(
            ({ name, description }) =>
              description?.needs_repair && <RepairWarning key={name} name={name} />,
          )}
          <Table
            columns={["Collection", "Index", "Fields", "Unique", "State"]}
            rows={collections.flatMap(rowsOf)}
            empty="No collections were found."
          />
        </>
      )}
    </Loaded>
  );
}
