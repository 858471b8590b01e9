// Calls the store's HTTP API. The namespace v1 is generated from the .proto files by check.sh.
import { sleep } from "./sleep";

export type Request<T> = T extends (infer Item)[]
  ? Request<Item>[]
  : T extends object
    ? { [Field in keyof T]?: Request<T[Field]> }
    : T;

export const Code = {
  noResponse: -1,
  unknown: 2,
  deadlineExceeded: 4,
  permissionDenied: 7,
  outOfRange: 11,
  unauthenticated: 16,
};
export const TOKEN_ITEM = "kvd-token";
const BUSY_ATTEMPTS_MAX = 8;
const TIMEOUT_MS = 20_000;

export class ApiError extends Error {
  readonly code: number;
  readonly detail?: v1.ErrorDetail;

  constructor(status: Omit<v1.Status, "reason">) {
    super(status.message);
    this.code = status.code;
    this.detail = status.details[0] as v1.ErrorDetail | undefined;
  }
}

export function hasCode(error: unknown, ...codes: number[]): error is ApiError {
  return error instanceof ApiError && codes.includes(error.code);
}

function noResponse(): never {
  throw new ApiError({
    code: Code.noResponse,
    message: `the store at ${location.host} is not responding`,
    details: [],
  });
}

/** The console's own reads must not appear in its heat map. */
function unsampled(method: string, request: unknown): unknown {
  if (!["Kv/Get", "Kv/MultiGet", "Kv/Scan"].includes(method)) return request;
  return { ...(request as object), header: { unsampled: true } };
}

async function post(
  method: string,
  request: unknown,
  signal: AbortSignal,
  attempt = 1,
): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN_ITEM);
  const response = await fetch(`api/v1/${method}`, {
    method: "POST",
    headers: {
      "Content-Type": "application/json",
      ...(token && { Authorization: `Bearer ${token}` }),
    },
    body: JSON.stringify(unsampled(method, request)),
    signal,
  }).catch(noResponse);
  if (response.ok) return response;
  if (response.headers.get("Content-Type") !== "application/json")
    throw new Error(await response.text());
  const error = new ApiError(await response.json());
  // A request above the user's rate limit was not executed.
  const busy = error.detail?.busy;
  if (!busy || attempt === BUSY_ATTEMPTS_MAX) throw error;
  await sleep(Math.min(Number(busy.retry_after_ms), 1000) + 500 * Math.random(), signal);
  return post(method, request, signal, attempt + 1);
}

export async function call<Method extends keyof v1.Calls>(
  method: Method,
  request: Request<v1.Calls[Method][0]>,
  signal?: AbortSignal,
): Promise<v1.Calls[Method][1]> {
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const response = await post(
    method,
    request,
    signal ? AbortSignal.any([signal, timeout]) : timeout,
  );
  return response.json().catch(noResponse);
}

/** Leaving the loop cancels the call. */
export async function* stream<Method extends keyof v1.Streams>(
  method: Method,
  request: Request<v1.Streams[Method][0]>,
  signal: AbortSignal,
): AsyncGenerator<v1.Streams[Method][1]> {
  const { body } = await post(method, request, signal);
  if (!body) return;
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let partial = ""; ;) {
      const { value } = await reader.read().catch(noResponse);
      if (value === undefined) return;
      const lines = value.split("\n");
      lines[0] = partial + lines[0];
      partial = lines.pop() ?? "";
      for (const line of lines) {
        const { result, error } = JSON.parse(line);
        if (error) throw new ApiError(error);
        yield result;
      }
    }
  } finally {
    await Promise.allSettled([reader.cancel()]);
  }
}
