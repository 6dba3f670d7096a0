/**
 * Client for the JSON gateway (`/v3/`) of the node that served the dashboard. Under `flaredb dev`,
 * requests fail over to another node.
 *
 * @module
 */

import type { Bytes } from "./bytes.ts";

/** A key-value pair as the JSON gateway encodes it: bytes in base64, 64-bit integers as strings. */
export interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly create_revision?: string;
  readonly mod_revision?: string;
  readonly version?: string;
  readonly lease?: string;
}

/** A put or deletion reported by a watch. */
export interface WatchEvent {
  readonly type?: "DELETE";
  readonly kv: KeyValue;
}

/** Creates the error for a server's error response. */
function callError(message: string): Error {
  return new Error(message.replace(/^(etcdserver|flaredb): /, ""));
}

/** Resolves after `ms` milliseconds. */
export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Prefix of all request paths: empty, or the `flaredb dev` proxy route to another node. */
export const route = { prefix: "" };

const TOKEN = "flaredb-token";
const UNAUTHENTICATED = 16;

/** Hook that is called when a request requires authentication. */
export const login = { onNeeded: (): void => {} };

/**
 * Sends an HTTP request with the stored auth token.
 *
 * @throws Error if the server rejects the request.
 * @throws TypeError if the node is unreachable.
 */
export async function send(path: string, body?: object, signal?: AbortSignal): Promise<Response> {
  const token = sessionStorage.getItem(TOKEN);
  const response = await fetch(route.prefix + path, {
    ...(body && { method: "POST", body: JSON.stringify(body) }),
    headers: {
      ...(body && { "content-type": "application/json" }),
      ...(token !== null && { authorization: token }),
    },
    signal,
  });
  if (response.ok) return response;
  const text = await response.text();
  const failure = text.startsWith("{") ? JSON.parse(text) : {};
  // Streaming methods wrap the status in an `error` field.
  const { code = 0, message = text } = failure.error ?? failure;
  if (code === UNAUTHENTICATED || /user name is empty|invalid auth token/.test(message)) {
    login.onNeeded();
    throw callError("Log in to see this.");
  }
  throw callError(message);
}

/** Calls a gateway method, such as `kv/range`. */
export async function call<Result>(method: string, body: object, signal?: AbortSignal) {
  return await (await send(`/v3/${method}`, body, signal)).json() as Result;
}

/**
 * Logs in and stores the auth token for later requests.
 *
 * @throws Error if the credentials are invalid.
 */
export async function authenticate(name: string, password: string): Promise<void> {
  sessionStorage.removeItem(TOKEN);
  const { token } = await call<{ token: string }>("auth/authenticate", { name, password });
  sessionStorage.setItem(TOKEN, token);
}

/** Result of a range request. */
export interface RangeResponse {
  readonly kvs?: readonly KeyValue[];
  readonly more?: boolean;
  readonly header: { readonly revision: string };
}

/**
 * Reads keys. The read is serializable by default, so it works without a leader.
 *
 * @param options Additional `RangeRequest` fields.
 */
export function range(
  key: Bytes,
  options: object = {},
  signal?: AbortSignal,
): Promise<RangeResponse> {
  return call<RangeResponse>(
    "kv/range",
    { key: btoa(key), serializable: true, ...options },
    signal,
  );
}

/**
 * Puts a key, or deletes it if `value` is undefined, provided that its mod revision equals
 * `revision` (0 for a new key). Resolves to an error message, which is `conflict` if the
 * comparison fails, or to an empty string on success.
 */
export async function change(
  key: Bytes,
  value: Bytes | undefined,
  revision: string,
  conflict: string,
  hasLease = false,
): Promise<string> {
  const name = btoa(key);
  const request = value === undefined
    ? { request_delete_range: { key: name } }
    : { request_put: { key: name, value: btoa(value), ignore_lease: hasLease } };
  return await call<{ succeeded?: boolean }>("kv/txn", {
    compare: [{ key: name, target: "MOD", result: "EQUAL", mod_revision: revision }],
    success: [request],
  }).then(({ succeeded }) => succeeded ? "" : conflict, (error) => error.message);
}

/** Yields batches of watch events from `start_revision` until `signal` is aborted. */
export async function* watch(
  key: Bytes,
  end: Bytes | undefined,
  signal: AbortSignal,
  start_revision = 0,
) {
  const range_end = end === undefined ? undefined : btoa(end);
  const body = { create_request: { key: btoa(key), range_end, start_revision } };
  const { body: stream } = await send("/v3/watch", body, signal);
  const reader = stream!.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "";;) {
    const { done, value } = await reader.read();
    if (done) return;
    const lines = (rest + value).split("\n");
    rest = lines.pop()!;
    for (const line of lines) {
      const { result, error } = JSON.parse(line);
      if (error !== undefined) throw callError(error.message);
      if (result.canceled) throw callError(result.cancel_reason ?? "the watch was canceled");
      yield (result.events ?? []) as readonly WatchEvent[];
    }
  }
}
