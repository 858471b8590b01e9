// The load history. Only new steps are fetched.
import { type Query, useQuery } from "../state/query";
import { useRoute } from "../state/route";
import { call } from "./client";
import { storeNow } from "./session";

export interface Load extends v1.GetLoadResponse {
  /** The time axis, in milliseconds. */
  from: number;
  to: number;
}

export const SPANS = { hour: "Last hour", day: "Last day" };
const PAGE_STEPS = 60;
const AXIS_STEPS_MIN = 12;

async function fetchLoad(
  coarse: boolean,
  keys: boolean,
  known: v1.LoadStep[],
  signal: AbortSignal,
): Promise<Load> {
  const oldest = storeNow() - (coarse ? 24 : 1) * 3_600_000;
  // The last step may have been read before all stores had recorded it.
  const steps = known
    .slice(0, -1)
    .filter(({ end_ms }) => Number(end_ms) > oldest && Number(end_ms) < storeNow());
  for (;;) {
    const page = await call(
      "Monitor/GetLoad",
      { coarse, keys, after_ms: steps.at(-1)?.end_ms ?? String(oldest) },
      signal,
    );
    steps.push(...page.steps);
    if (keys && page.steps.length === PAGE_STEPS) continue;
    const stepMs = Number(page.step_ms);
    const to = Number(steps.at(-1)?.end_ms ?? storeNow());
    const from = Math.min(Number(steps[0]?.end_ms ?? to) - stepMs, to - AXIS_STEPS_MIN * stepMs);
    return { ...page, steps, from, to };
  }
}

export function useLoad(keys: boolean): Query<Load> {
  const coarse = useRoute().params.span === "day";
  return useQuery<Load>(
    [coarse, keys],
    (signal, last) => fetchLoad(coarse, keys, last?.steps ?? [], signal),
    5000,
  );
}

export function sum(values: number[] = []): number {
  return values.reduce((total, value) => total + value, 0);
}

/** Interpolates within a bucket, as Prometheus does. NaN without requests. */
export function quantile(counts: number[], bounds: number[], share: number): number {
  let rank = sum(counts) * share;
  for (const [bucket, count] of counts.entries()) {
    const lower = bounds[bucket - 1] ?? 0;
    if (count > 0 && rank <= count)
      return lower + (((bounds[bucket] ?? lower) - lower) * rank) / count;
    rank -= count;
  }
  return Number.NaN;
}
