// Finds queues and collections by their keys, because the stores keep no list of their names.
// docs/internals/queues.md and collections.md describe these keys.
import { type Bytes, prefixEnd } from "../text/bytes";
import { type Row, range, scanPage } from "./keys";

/** The state of a search. The names are in the order in which they were found. */
export interface Names {
  queues: Set<Bytes>;
  collections: Set<Bytes>;
  /** The names that have the key NAME#. Each belongs to a queue or to a lock. */
  counters: Set<Bytes>;
  /** The key at which the search continues; undefined once it is complete. */
  next?: Bytes;
}

const SCAN_KEYS = 250;
const SCANS_MAX = 40;

export function startSearch(prefix: Bytes): Names {
  return { queues: new Set(), collections: new Set(), counters: new Set(), next: prefix };
}

function recognise({ key, version }: Row, names: Names): void {
  const [, name = "", suffix] = /^(.+)(!\.|#|\/\.collection|\/@?\d{16})$/s.exec(key) ?? [];
  if (suffix === undefined) return;
  if (suffix === "!.") names.queues.add(name);
  else if (suffix === "#") names.counters.add(name);
  else if (suffix === "/.collection") names.collections.add(name);
  // Clients up to 0.4.0 write no mark, and no counter for a delayed item. A key with a lease is a
  // place in the line of a lock.
  else if (!version?.leased && (names.counters.has(name) || suffix.startsWith("/@")))
    names.queues.add(name);
}

/** The end of the records, index entries or items that include the key; otherwise empty. */
function endOfContents(key: Bytes, { queues, collections }: Names): Bytes {
  for (const { index } of key.matchAll(/\/[bir](?=\/)/g))
    if (collections.has(key.slice(0, index))) return prefixEnd(key.slice(0, index + 3));
  const [, name = "", kind, delayed] = /^(.+)(\/|![#=>?]?)(@?)\d{16}$/s.exec(key) ?? [];
  // The attempts of a queue precede its mark.
  if (kind !== "!#" && !queues.has(name)) return "";
  // The queue NAME/7 lies among the item numbers of NAME, so their first six digits are kept.
  return delayed ? `${key.slice(0, -16)}:` : prefixEnd(key.slice(0, -10));
}

/** The first part of the ranges from `from` to `end`. An empty end is the end of all keys. */
function firstPart(ranges: v1.KeyRange[], from: Bytes, end: Bytes): [Bytes, Bytes] | undefined {
  return ranges
    .map((part): [Bytes, Bytes] => {
      const [first, last] = [atob(part.start), atob(part.end)];
      return [first > from ? first : from, last && (!end || last < end) ? last : end];
    })
    .filter(([first, last]) => !last || first < last)
    .sort(([a], [b]) => (a < b ? -1 : 1))[0];
}

/** Continues a search of the readable keys with the prefix, for a bounded number of scans. */
export async function continueSearch(
  before: Names,
  prefix: Bytes,
  readable: v1.KeyRange[],
  signal: AbortSignal,
): Promise<Names> {
  const names = structuredClone(before);
  for (let scans = 0; names.next !== undefined; scans++) {
    const part = firstPart(readable, names.next, prefixEnd(prefix));
    names.next = part?.[0];
    if (!part || scans === SCANS_MAX) break;
    const page = await scanPage({ range: range(...part), keys_only: true }, signal, SCAN_KEYS);
    for (const row of page.rows) recognise(row, names);
    const next = page.next ?? part[1];
    const skipped = endOfContents(page.rows.at(-1)?.key ?? "", names);
    names.next = next === "" ? undefined : skipped > next ? skipped : next;
  }
  return names;
}
