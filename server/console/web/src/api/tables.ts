// Lists the tables and their columns.
import { csvParseRows } from "d3-dsv";
import { type Bytes, prefixEnd, toText } from "../text/bytes";
import { DESCRIPTORS, isDescriptor, range, scanPage, TYPES_SUFFIX } from "./keys";

export interface TableInfo {
  prefix: Bytes;
  /** Each is a name, followed by its type if that is known. */
  columns: string[];
}

const KEYS_MAX = 200;

function fieldsOf(value: Bytes = ""): string[] {
  return csvParseRows(toText(value) ?? "")[0] ?? [];
}

function columnsOf(descriptor: Bytes, storedTypes?: Bytes): string[] {
  const [format, , ...names] = fieldsOf(descriptor);
  const [typedFormat, ...fields] = fieldsOf(storedTypes);
  const types = new Map<string, string>();
  for (let at = 0; format === typedFormat && at + 2 < fields.length; at += 3)
    types.set(fields[at] ?? "", fields[at + 1] ?? "");
  const columns = format === "csv" || format === "text" ? names : [...types.keys()];
  return columns.map((name) => `${name} ${types.get(name) ?? ""}`.trim());
}

export async function listTables(
  signal: AbortSignal,
): Promise<{ tables: TableInfo[]; more: boolean }> {
  const page = await scanPage(
    { range: range(DESCRIPTORS, prefixEnd(DESCRIPTORS)) },
    signal,
    KEYS_MAX,
  );
  const values = new Map(page.rows.map(({ key, value }) => [key, value]));
  const tables = page.rows
    .filter(({ key }) => isDescriptor(key))
    .map(({ key, value }) => ({
      prefix: key.slice(DESCRIPTORS.length),
      columns: columnsOf(value, values.get(key + TYPES_SUFFIX)),
    }));
  return { tables, more: page.next !== undefined };
}
