// The state of a view is its URL: #/PAGE?NAME=VALUE. A fragment keeps keys out of server logs.
import { useSyncExternalStore } from "react";

export type Params = Record<string, string | undefined>;

interface Route {
  page: string;
  params: Params;
}

function parse(hash: string): Route {
  const [page = "", ...query] = hash.replace(/^#\/?/, "").split("?");
  return { page, params: Object.fromEntries(new URLSearchParams(query.join("?"))) };
}

function subscribe(changed: () => void): () => void {
  addEventListener("hashchange", changed);
  return () => removeEventListener("hashchange", changed);
}

export function useRoute(): Route {
  return parse(useSyncExternalStore(subscribe, () => location.hash));
}

export function link(page: string, params: Params = {}): string {
  const given = Object.entries(params).filter(
    (pair): pair is [string, string] => pair[1] !== undefined,
  );
  const query = String(new URLSearchParams(given)).replaceAll("%2F", "/");
  return `#/${page}${query && `?${query}`}`;
}

/** The current view with other parameters. */
export function linkWith(changes: Params): string {
  const { page, params } = parse(location.hash);
  return link(page, { ...params, ...changes });
}
