// The user's identity, and the store's clock.
import { createContext, useContext } from "react";
import { type Bytes, fromText, prefixEnd, showKey } from "../text/bytes";
import { call, TOKEN_ITEM } from "./client";

export const readOnly = document.documentElement.dataset.mode === "read-only";
/** False on a page that the user may only view. */
export const MayChange = createContext(true);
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

/** The prefixes that make up the range; none if they are many, or it has other keys too. */
export function prefixesOf(range: v1.KeyRange): Bytes[] {
  const end = atob(range.end);
  const prefixes = [atob(range.start)];
  let next = prefixEnd(atob(range.start));
  for (; next && (!end || next < end); next = prefixEnd(next)) prefixes.push(next);
  return next === end && prefixes.length <= 100 ? prefixes : [];
}

export function rangeText({ start, end }: v1.KeyRange): string {
  const [from, to] = [atob(start), atob(end)];
  if (to === `${from}\0`) return `key ${showKey(from)}`;
  return `from ${showKey(from)} to ${to ? showKey(to) : "the end"}`;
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
