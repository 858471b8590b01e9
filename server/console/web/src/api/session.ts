// The user's identity, and the store's clock.
import { createContext, useContext } from "react";
import { type Bytes, fromText, prefixEnd } from "../text/bytes";
import { TOKEN_ITEM, call } from "./client";

export const readOnly = document.documentElement.dataset.mode === "read-only";
export const CallerContext = createContext<v1.GetCallerResponse | undefined>(undefined);

let clockOffsetMs = 0;
let renewal: number | undefined;

/** The browser's clock may be wrong. */
export function storeNow(): number {
  return Date.now() + clockOffsetMs;
}

export async function fetchCaller(signal: AbortSignal): Promise<v1.GetCallerResponse> {
  const caller = await call("Monitor/GetCaller", {}, signal);
  clockOffsetMs = Number(caller.now_ms) - Date.now();
  return caller;
}

export function useCaller(): v1.GetCallerResponse {
  const caller = useContext(CallerContext);
  if (!caller) throw new Error("the caller is not known");
  return caller;
}

export function covers(ranges: v1.KeyRange[], key: Bytes): boolean {
  return ranges.some(({ start, end }) => atob(start) <= key && (!end || key < atob(end)));
}

/** The store merges the ranges of adjacent prefixes. */
export function prefixesOf(range: v1.KeyRange): Bytes[] {
  const end = atob(range.end);
  const prefixes = [atob(range.start)];
  for (
    let next = prefixEnd(atob(range.start));
    next && (!end || next < end);
    next = prefixEnd(next)
  )
    prefixes.push(next);
  return prefixes;
}

/** The password stays in memory to renew the token, until the page is reloaded. */
export async function logIn(user: string, password: string): Promise<void> {
  const renew = async (): Promise<number> => {
    const response = await call("Access/Login", { user, password: btoa(fromText(password)) });
    sessionStorage.setItem(TOKEN_ITEM, response.token);
    return Number(response.seconds) * 1000;
  };
  const validMs = await renew();
  clearInterval(renewal);
  // If the renewals fail, the token expires and the login form returns.
  renewal = setInterval(() => Promise.allSettled([renew()]), validMs / 3);
}

export function logOut(): void {
  sessionStorage.removeItem(TOKEN_ITEM);
  location.reload();
}
