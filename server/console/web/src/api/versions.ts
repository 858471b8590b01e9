// Reads the retained versions of a key, the newest first. Snapshot reads step back through puts,
// so a key with millions of versions costs no more than another one. A watch finds the deletes.
import type { Bytes } from "../text/bytes";
import { Code, call, hasCode, stream } from "./client";
import { at, range } from "./keys";

export interface KeyVersion {
  timestamp: string;
  /** Absent for a delete. */
  value?: Bytes;
}

const PAGE_VERSIONS = 10;
const PAGE_BYTES = 2 << 20;

async function lastDelete(
  key: Bytes,
  until: bigint,
  after: string,
  signal: AbortSignal,
): Promise<KeyVersion | undefined> {
  let found: KeyVersion | undefined;
  try {
    for await (const response of stream(
      "Kv/Watch",
      { range: range(key, `${key}\0`), after, only: "DELETES", progress_ms: "100" },
      signal,
    )) {
      for (const { version } of response.events) {
        if (version && BigInt(version.version) <= until) found = { timestamp: version.version };
      }
      if (BigInt(response.resolved) >= until) break;
    }
    return found;
  } catch (error) {
    // The refusal names the beginning of the retained history.
    const oldest = hasCode(error, Code.outOfRange) && error.detail?.limit_exceeded?.limit;
    if (!oldest || BigInt(oldest) <= BigInt(after)) throw error;
    return lastDelete(key, until, oldest, signal);
  }
}

/** With `more`, the last version is the first one of the next page. */
export async function listVersions(
  key: Bytes,
  newest: string,
  signal: AbortSignal,
): Promise<{ versions: KeyVersion[]; more: boolean }> {
  const versions: KeyVersion[] = [];
  let until = BigInt(newest);
  let bytes = 0;
  try {
    while (versions.length < 2 || (versions.length <= PAGE_VERSIONS && bytes < PAGE_BYTES)) {
      const { version, read_timestamp } = await call(
        "Kv/Get",
        { key: btoa(key), read: at(until) },
        signal,
      );
      const found = version
        ? { timestamp: version.version, value: atob(version.value) }
        : await lastDelete(key, BigInt(read_timestamp), "1", signal);
      if (!found) return { versions, more: false };
      versions.push(found);
      bytes += found.value?.length ?? 0;
      until = BigInt(found.timestamp) - 1n;
    }
    return { versions, more: true };
  } catch (error) {
    if (!hasCode(error, Code.outOfRange)) throw error;
    return { versions, more: false };
  }
}
