// Sorts the sampled keys of the load history into the rows of a heat map. Rows follow the keys'
// prefixes. Rows with equal numbers of samples would all look equally hot.
import { type Bytes, prefixEnd, showKey } from "../../text/bytes";

export const METRICS = { reads: "Reads", writes: "Writes", bytes: "Bytes" };
export type Metric = keyof typeof METRICS;

export interface HeatRow {
  start: Bytes;
  end: Bytes;
  label: string;
  /** One for each step. */
  values: number[];
  mean: number;
  hotKey: Bytes;
  hotMean: number;
}

/** The stores truncate sampled keys to this length. */
export const SAMPLED_KEY_BYTES = 64;
const ROWS_MAX = 36;
const COLD_SHARE = 0.01;
/** The stores keep their records of leases under this prefix. */
export const LEASE_RECORDS = "\xff".repeat(64);

/** `keys` are sorted. */
function commonPrefix(keys: Bytes[]): Bytes {
  const [first = ""] = keys;
  const last = keys.at(-1) ?? "";
  let length = 0;
  while (length < first.length && first[length] === last[length]) length++;
  return first.slice(0, length);
}

/** Groups the keys by their first differing byte. */
function branches(keys: Bytes[]): Bytes[][] {
  const at = commonPrefix(keys).length;
  const groups: Bytes[][] = [];
  for (const [index, key] of keys.entries()) {
    if (index === 0 || key[at] !== keys[index - 1]?.[at]) groups.push([]);
    groups.at(-1)?.push(key);
  }
  return groups;
}

/** Each result is a row, as a list of adjacent branches. A cold branch gets one row. */
function partition(
  keys: Bytes[],
  rowsMax: number,
  isCold: (keys: Bytes[]) => boolean,
): Bytes[][][] {
  if (keys.length === 1 || rowsMax <= 1) return [[keys]];
  const groups = branches(keys);
  if (groups.length > rowsMax) {
    const each = Math.ceil(groups.length / rowsMax);
    return Array.from({ length: Math.ceil(groups.length / each) }, (_, row) =>
      groups.slice(row * each, (row + 1) * each),
    );
  }
  const divided = groups.filter((group) => group.length > 1 && !isCold(group));
  const each = 1 + Math.floor((rowsMax - groups.length) / divided.length);
  return groups.flatMap((group) => partition(group, divided.includes(group) ? each : 1, isCold));
}

function emptyRow(groups: Bytes[][], steps: number): HeatRow {
  const start = commonPrefix(groups[0] ?? []);
  const last = commonPrefix(groups.at(-1) ?? []);
  const exact = groups.at(-1)?.length === 1 && last.length < SAMPLED_KEY_BYTES;
  const shared = commonPrefix([start, last]).length;
  const upTo = groups.length > 1 ? ` – ${showKey(last.slice(shared, shared + 12))}` : "";
  const label = `${showKey(start) || "(first key)"}${upTo}${exact ? "" : "…"}`;
  return {
    start,
    end: exact ? `${last}\0` : prefixEnd(last),
    label: start === LEASE_RECORDS ? "(leases)" : label,
    values: Array(steps).fill(0),
    mean: 0,
    hotKey: start,
    hotMean: 0,
  };
}

export function heatRows(
  steps: v1.LoadStep[],
  metric: Metric,
  start: Bytes,
  end: Bytes,
): HeatRow[] {
  // Idle shards have rows too.
  const means = new Map<Bytes, number>(steps.at(-1)?.bytes?.keys.map((key) => [atob(key), 0]));
  const samples = steps.map((step) =>
    (step[metric]?.keys ?? []).map((key, index) => ({
      key: atob(key),
      value: step[metric]?.values[index] ?? 0,
    })),
  );
  for (const { key, value } of samples.flat())
    means.set(key, (means.get(key) ?? 0) + value / steps.length);
  const keys = [...means.keys()].filter((key) => key >= start && (!end || key < end)).sort();
  const meanOf = (branch: Bytes[]): number =>
    branch.reduce((sum, key) => sum + (means.get(key) ?? 0), 0);
  const coldBelow = meanOf(keys) * COLD_SHARE;
  const rowOf = new Map<Bytes, HeatRow>();
  const rows = partition(keys, ROWS_MAX, (branch) => meanOf(branch) < coldBelow).map((groups) => {
    const row = emptyRow(groups, steps.length);
    for (const key of groups.flat()) {
      const mean = means.get(key) ?? 0;
      rowOf.set(key, row);
      row.mean += mean;
      if (mean > row.hotMean) [row.hotKey, row.hotMean] = [key, mean];
    }
    return row;
  });
  for (const [column, sampled] of samples.entries()) {
    for (const { key, value } of sampled) {
      const values = rowOf.get(key)?.values;
      if (values) values[column] = (values[column] ?? 0) + value;
    }
  }
  return rows;
}
