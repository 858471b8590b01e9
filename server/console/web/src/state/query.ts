// Loads data for a view, and keeps it current while the page is visible.
import { useEffect, useRef, useState } from "react";
import { call, type Request } from "../api/client";
import { sleep } from "../api/sleep";

/** After an error, `data` is the last result. */
export interface Query<T> {
  data?: T;
  error?: Error;
}

/** A period in milliseconds, or a function that returns when the data is outdated. */
type Refresh<T> = number | ((data: T, signal: AbortSignal) => Promise<void>);

export const ONCE = 2 ** 31 - 1;
const RETRY_MS = 3000;
const PAUSE_MS_MIN = 700;
const RELOAD_EVENTS = ["kvd-changed", "visibilitychange"];

/** Reloads all queries. */
export function reload(): void {
  document.dispatchEvent(new Event("kvd-changed"));
}

/** Starts again without data when `inputs` change, and reloads when `revision` changes. */
export function useQuery<T>(
  inputs: unknown[],
  load: (signal: AbortSignal, last?: T) => Promise<T>,
  refresh: Refresh<T> = 3000,
  revision?: string,
): Query<T> {
  const id = JSON.stringify(inputs);
  const [state, setState] = useState<Query<T> & { id?: string }>({});
  const latest = useRef({ load, refresh, state });
  latest.current = { load, refresh, state };
  // biome-ignore lint/correctness/useExhaustiveDependencies: a new revision restarts the effect
  useEffect(() => {
    let data = latest.current.state.id === id ? latest.current.state.data : undefined;
    let running = new AbortController();
    const follow = async (signal: AbortSignal): Promise<void> => {
      while (!signal.aborted) {
        try {
          const loaded = await latest.current.load(signal, data);
          if (signal.aborted) return;
          data = loaded;
          setState({ id, data });
          const { refresh } = latest.current;
          await sleep(typeof refresh === "number" ? refresh : PAUSE_MS_MIN, signal);
          if (typeof refresh !== "number") await refresh(loaded, signal);
        } catch (error) {
          if (!signal.aborted) setState({ id, data, error: error as Error });
          await sleep(RETRY_MS, signal);
        }
      }
    };
    const restart = (): void => {
      running.abort();
      running = new AbortController();
      if (!document.hidden) follow(running.signal);
    };
    restart();
    for (const name of RELOAD_EVENTS) document.addEventListener(name, restart);
    return () => {
      running.abort();
      for (const name of RELOAD_EVENTS) document.removeEventListener(name, restart);
    };
  }, [id, revision]);
  return state.id === id ? state : {};
}

export function useCall<Method extends keyof v1.Calls>(
  method: Method,
  request: Request<v1.Calls[Method][0]>,
  refresh?: Refresh<v1.Calls[Method][1]>,
): Query<v1.Calls[Method][1]> {
  return useQuery([method, request], (signal) => call(method, request, signal), refresh);
}
