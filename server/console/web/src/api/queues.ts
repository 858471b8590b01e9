// Counts and lists the items of queues.
import type { Bytes } from "../text/bytes";
import { call } from "./client";

/** Follows the name of a queue in the default name of its dead-letter queue. */
export const DEAD_SUFFIX = "/dead";

/** If the response still has a page token after `callsMax` calls, its counts are lower bounds. */
export async function countItems(
  queue: Bytes,
  callsMax: number,
  signal: AbortSignal,
): Promise<v1.GetQueueResponse> {
  for (let calls = 1, page_token = ""; ; calls++) {
    const response = await call("Kv/GetQueue", { name: btoa(queue), page_token }, signal);
    page_token = response.next_page_token;
    if (!page_token || calls >= callsMax) return response;
  }
}

/** If the response has a page token, it has fewer items than were requested and available. */
export async function peekItems(
  queue: Bytes,
  peek: number,
  signal: AbortSignal,
): Promise<v1.GetQueueResponse> {
  for (let page_token = ""; ;) {
    const response = await call("Kv/GetQueue", { name: btoa(queue), peek, page_token }, signal);
    page_token = response.next_page_token;
    if (!page_token || response.items.length > 0) return response;
  }
}
