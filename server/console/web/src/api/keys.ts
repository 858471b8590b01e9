// Reads pages of keys, the prefixes below a prefix, and table descriptors.
import { csvParseRows } from "d3-dsv";
import { type Bytes, prefixEnd, toText } from "../text/bytes";
import { call, type Request, stream } from "./client";
import { sleep } from "./sleep";

export interface Row {
  key: Bytes;
  value: Bytes;
  version?: v1.Version;
}

export interface Page {
  rows: Row[];
  /** The first key of the next page. */
  next?: Bytes;
  timestamp: string;
}

export interface Layout {
  prefix: Bytes;
  format: string;
  delimiter: string;
  columns: string[];
}

export const PAGE_ROWS = 50;
const PAGE_BYTES = 2 << 20;
const PREFIX_SCANS_MAX = 24;
export const DESCRIPTORS = ".kvd/tables/";
/** Ends the key that follows a descriptor and holds the types of its columns. */
export const TYPES_SUFFIX = "\0types";

/** Whether the key holds a descriptor, and not the types or the import rules of one. */
export function isDescriptor(key: Bytes): boolean {
  return !key.endsWith(TYPES_SUFFIX) && !key.endsWith("\0rules");
}

export function range(start: Bytes, end: Bytes): v1.KeyRange {
  return { start: btoa(start), end: btoa(end) };
}

export function at(timestamp: string | bigint): Request<v1.ReadOptions> {
  return { consistency: "SNAPSHOT", timestamp: String(timestamp) };
}

export async function scanPage(
  request: Request<v1.ScanRequest>,
  signal: AbortSignal,
  rowsMax = PAGE_ROWS,
): Promise<Page> {
  const page: Page = { rows: [], timestamp: "0" };
  let bytes = 0;
  for await (const response of stream(
    "Kv/Scan",
    { ...request, limit: String(rowsMax + 1) },
    signal,
  )) {
    page.timestamp = response.read_timestamp;
    for (const { key, version } of response.rows) {
      if (bytes > PAGE_BYTES) return { ...page, next: atob(key) };
      const value = atob(version?.value ?? "");
      page.rows.push({ key: atob(key), value, version });
      bytes += value.length;
    }
  }
  if (page.rows.length > rowsMax) page.next = page.rows.pop()?.key;
  return page;
}

/** Skips the keys below each prefix found, so the cost does not depend on their number. */
export async function listPrefixes(
  prefix: Bytes,
  from: Bytes,
  signal: AbortSignal,
): Promise<{ prefixes: Bytes[]; next?: Bytes }> {
  const found = new Set<Bytes>();
  const childOf = (key: Bytes): Bytes => key.slice(0, key.indexOf("/", prefix.length) + 1);
  let next: Bytes | undefined = from;
  for (
    let scans = 0;
    next !== undefined && scans < PREFIX_SCANS_MAX && found.size < PREFIX_SCANS_MAX;
    scans++
  ) {
    const page = await scanPage({ range: range(next, prefixEnd(prefix)), keys_only: true }, signal);
    for (const { key } of page.rows) if (childOf(key)) found.add(childOf(key));
    next = page.next && found.has(childOf(page.next)) ? prefixEnd(childOf(page.next)) : page.next;
  }
  return { prefixes: [...found], next };
}

/** The descriptors of the prefixes of the first key, and of all prefixes up to the last key. */
async function readDescriptors(
  first: Bytes,
  last: Bytes,
  timestamp: string,
  signal: AbortSignal,
): Promise<Row[]> {
  const read = at(timestamp);
  const keys = Array.from(first, (_, length) => DESCRIPTORS + first.slice(0, length));
  const { items } = await call("Kv/MultiGet", { keys: keys.map((key) => btoa(key)), read }, signal);
  const { rows } = await scanPage(
    { range: range(DESCRIPTORS + first, `${DESCRIPTORS}${last}\0`), read },
    signal,
  );
  return [
    ...items.flatMap(({ version }, index) =>
      version ? [{ key: keys[index] ?? "", value: atob(version.value) }] : [],
    ),
    ...rows,
  ].filter(({ key }) => isDescriptor(key));
}

/** The layout of the page's rows, if they all belong to one table. */
export async function layoutOf(
  { rows, timestamp }: Page,
  signal: AbortSignal,
): Promise<Layout | undefined> {
  const first = rows[0]?.key;
  const last = rows.at(-1)?.key;
  if (!first || !last) return undefined;
  const descriptor = (await readDescriptors(first, last, timestamp, signal)).at(-1);
  const prefix = descriptor?.key.slice(DESCRIPTORS.length) ?? "";
  if (!descriptor || !first.startsWith(prefix) || !last.startsWith(prefix)) return undefined;
  const [format = "", delimiter = ",", ...columns] =
    csvParseRows(toText(descriptor.value) ?? "")[0] ?? [];
  return { prefix, format, delimiter, columns };
}

/**
 * Returns once the range has changed after the timestamp. All windows of a browser share six
 * connections to a store, so the watch pauses between short turns.
 */
export async function awaitChange(
  keys: v1.KeyRange,
  after: string,
  signal: AbortSignal,
): Promise<void> {
  const request = { range: keys, keys_only: true, page_bytes: "1024", progress_ms: "200" };
  let position: Request<v1.WatchRequest> = { after };
  for (;;) {
    const turnEnd = Date.now() + (document.hasFocus() ? 3000 : 200);
    for await (const response of stream("Kv/Watch", { ...request, ...position }, signal)) {
      if (response.events.length > 0) return;
      position = { resume: response.resume };
      if (Date.now() > turnEnd && !response.searching) break;
    }
    await sleep(1000, signal);
  }
}
