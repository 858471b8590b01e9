// Formats the counts of a queue, and limits the load that reading them causes.
import { sleep } from "../../api/sleep";
import { type Query, useQuery } from "../../state/query";
import { count, duration } from "../../text/format";

const PAUSE_MS_MIN = 3000;
const PAUSE_FACTOR = 10;

export function itemCount(counts: v1.GetQueueResponse, items: string | number): string {
  return `${counts.next_page_token ? "≥ " : ""}${count(items)}`;
}

export function oldestAge({ ready, oldest_ready_ms }: v1.GetQueueResponse): string {
  return ready === "0" ? "–" : duration(oldest_ready_ms);
}

/** A store reads every key of a queue to count it, so a slow query is repeated less often. */
export function usePacedQuery<T>(
  inputs: unknown[],
  load: (signal: AbortSignal) => Promise<T>,
): Query<T> {
  const { data, error } = useQuery<{ result: T; ms: number }>(
    inputs,
    async (signal) => {
      const began = performance.now();
      return { result: await load(signal), ms: performance.now() - began };
    },
    ({ ms }, signal) => sleep(Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * ms), signal),
  );
  return { data: data?.result, error };
}
