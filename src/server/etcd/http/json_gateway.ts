/**
 * etcd's JSON gateway, for `curl` and clients without gRPC. Each HTTP request is converted to
 * protobuf and passed to the corresponding gRPC handler.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type Codec, LONGEST_TIMER_MS } from "../../../api/internal.ts";
import {
  type Call,
  CallRejection,
  GrpcStatus,
  type HttpRequest,
  type HttpResponse,
  type ServerCounts,
  type StreamCall,
  type StreamMethod,
  type UnaryMethod,
} from "../../client_port/mod.ts";
import { WireError } from "../../../api/wire.ts";
import type { MemberHandlers } from "../member/handlers.ts";
import { API_METHODS } from "../protocol/services.ts";
import { fromJson, JsonError, toJson, toJsonChunks } from "./json_codec.ts";

/** gRPC method for each HTTP path under `/v3/`. */
export const ROUTES: Readonly<Record<string, string>> = {
  "kv/range": "etcdserverpb.KV/Range",
  "kv/put": "etcdserverpb.KV/Put",
  "kv/deleterange": "etcdserverpb.KV/DeleteRange",
  "kv/txn": "etcdserverpb.KV/Txn",
  "kv/compaction": "etcdserverpb.KV/Compact",
  "watch": "etcdserverpb.Watch/Watch",
  "lease/grant": "etcdserverpb.Lease/LeaseGrant",
  "lease/revoke": "etcdserverpb.Lease/LeaseRevoke",
  "kv/lease/revoke": "etcdserverpb.Lease/LeaseRevoke",
  "lease/keepalive": "etcdserverpb.Lease/LeaseKeepAlive",
  "lease/timetolive": "etcdserverpb.Lease/LeaseTimeToLive",
  "kv/lease/timetolive": "etcdserverpb.Lease/LeaseTimeToLive",
  "lease/leases": "etcdserverpb.Lease/LeaseLeases",
  "kv/lease/leases": "etcdserverpb.Lease/LeaseLeases",
  "cluster/member/add": "etcdserverpb.Cluster/MemberAdd",
  "cluster/member/remove": "etcdserverpb.Cluster/MemberRemove",
  "cluster/member/update": "etcdserverpb.Cluster/MemberUpdate",
  "cluster/member/list": "etcdserverpb.Cluster/MemberList",
  "cluster/member/promote": "etcdserverpb.Cluster/MemberPromote",
  "maintenance/alarm": "etcdserverpb.Maintenance/Alarm",
  "maintenance/status": "etcdserverpb.Maintenance/Status",
  "maintenance/defragment": "etcdserverpb.Maintenance/Defragment",
  "maintenance/hash": "etcdserverpb.Maintenance/Hash",
  "maintenance/hashkv": "etcdserverpb.Maintenance/HashKV",
  "maintenance/snapshot": "etcdserverpb.Maintenance/Snapshot",
  "maintenance/transfer-leadership": "etcdserverpb.Maintenance/MoveLeader",
  "maintenance/downgrade": "etcdserverpb.Maintenance/Downgrade",
  "auth/enable": "etcdserverpb.Auth/AuthEnable",
  "auth/disable": "etcdserverpb.Auth/AuthDisable",
  "auth/status": "etcdserverpb.Auth/AuthStatus",
  "auth/authenticate": "etcdserverpb.Auth/Authenticate",
  "auth/user/add": "etcdserverpb.Auth/UserAdd",
  "auth/user/get": "etcdserverpb.Auth/UserGet",
  "auth/user/list": "etcdserverpb.Auth/UserList",
  "auth/user/delete": "etcdserverpb.Auth/UserDelete",
  "auth/user/changepw": "etcdserverpb.Auth/UserChangePassword",
  "auth/user/grant": "etcdserverpb.Auth/UserGrantRole",
  "auth/user/revoke": "etcdserverpb.Auth/UserRevokeRole",
  "auth/role/add": "etcdserverpb.Auth/RoleAdd",
  "auth/role/get": "etcdserverpb.Auth/RoleGet",
  "auth/role/list": "etcdserverpb.Auth/RoleList",
  "auth/role/delete": "etcdserverpb.Auth/RoleDelete",
  "auth/role/grant": "etcdserverpb.Auth/RoleGrantPermission",
  "auth/role/revoke": "etcdserverpb.Auth/RoleRevokePermission",
  "lock/lock": "v3lockpb.Lock/Lock",
  "lock/unlock": "v3lockpb.Lock/Unlock",
  "election/campaign": "v3electionpb.Election/Campaign",
  "election/proclaim": "v3electionpb.Election/Proclaim",
  "election/leader": "v3electionpb.Election/Leader",
  "election/observe": "v3electionpb.Election/Observe",
  "election/resign": "v3electionpb.Election/Resign",
};

/** Allowance for base64 and escapes when a message size limit is applied to JSON. */
const JSON_BYTES_PER_MESSAGE_BYTE = 2;

/** HTTP status codes, indexed by gRPC status code. */
const HTTP_STATUS = [
  200, // OK
  499, // CANCELLED
  500, // UNKNOWN
  400, // INVALID_ARGUMENT
  504, // DEADLINE_EXCEEDED
  404, // NOT_FOUND
  409, // ALREADY_EXISTS
  403, // PERMISSION_DENIED
  429, // RESOURCE_EXHAUSTED
  400, // FAILED_PRECONDITION
  409, // ABORTED
  400, // OUT_OF_RANGE
  501, // UNIMPLEMENTED
  500, // INTERNAL
  503, // UNAVAILABLE
  500, // DATA_LOSS
  401, // UNAUTHENTICATED
];

/** Whether a path belongs to the JSON gateway: `/v3/` or the legacy `/v3beta/`. */
export function isJsonPath(path: string): boolean {
  return /^\/v3(beta)?\//.test(path);
}

/** JSON body of an error response. */
interface Failure {
  readonly code: number;
  readonly message: string;
}

/** Formats the final line of a failed stream. */
function errorLine(failure: Failure): string {
  return `{"error":${JSON.stringify(failure)}}\n`;
}

/** Serves gRPC methods as JSON over HTTP. */
export class JsonGateway {
  readonly #handlers: MemberHandlers;
  readonly #counts: () => ServerCounts;

  /** @param counts As in etcd, JSON calls count as gRPC calls, unless their JSON is invalid. */
  constructor(handlers: MemberHandlers, counts: () => ServerCounts) {
    this.#handlers = handlers;
    this.#counts = counts;
  }

  /** Handles an HTTP request. Errors become JSON error responses. */
  async respond(request: HttpRequest): Promise<HttpResponse> {
    try {
      return await this.#serve(request);
    } catch (error) {
      const failure = this.#failure(error);
      return jsonResponse(JSON.stringify(failure), HTTP_STATUS[failure.code]);
    }
  }

  #failure(error: unknown): Failure {
    if (error instanceof JsonError) {
      return { code: GrpcStatus.INVALID_ARGUMENT, message: `json: ${error.message}` };
    }
    const { code, details } = this.#handlers.statusOf(error);
    return { code, message: details };
  }

  async #serve(request: HttpRequest): Promise<HttpResponse> {
    const route = request.url.pathname.replace(/^\/v3(beta)?\//, "");
    if (!Object.hasOwn(ROUTES, route)) throw rejection(GrpcStatus.NOT_FOUND, "Not Found");
    if (request.method !== "POST") throw rejection(GrpcStatus.UNIMPLEMENTED, "Method Not Allowed");
    const api = API_METHODS.get(`/${ROUTES[route]}`)!;
    const method = this.#handlers.methods.get(api.path)!;
    const count = <Result>(outcome: Promise<Result>) => this.#count(api.path, request, outcome);
    let body: Uint8Array;
    try {
      const admitted = Promise.resolve(method.admit?.(request) ?? Infinity);
      const messageBytesMax = await admitted.catch(() => count(admitted));
      body = await request.readBody(JSON_BYTES_PER_MESSAGE_BYTE * messageBytesMax);
      if (request.isOver) throw rejection(GrpcStatus.CANCELLED, "context canceled");
    } catch (error) {
      if (api.responseStream) return this.#failedStream(error);
      throw error;
    }
    const text = Buffer.from(body.buffer, body.byteOffset, body.length).toString();
    const messages = fromJson(api.request, text, api.requestStream);
    if (method.kind === "unary") {
      return jsonResponse(await count(callOnce(method, messages[0]!, request, api.response)));
    }
    const next = responsesOf(method, messages, request, api.response, count);
    if (!api.responseStream) return jsonResponse(await next() ?? "{}");
    try {
      const first = await next();
      return jsonResponse(first === undefined ? "" : this.#lines(first, next));
    } catch (error) {
      return this.#failedStream(error);
    }
  }

  /** Counts a call and its status, and returns `outcome`. */
  #count<Result>(path: string, { signal }: HttpRequest, outcome: Promise<Result>): Promise<Result> {
    const counts = this.#counts().calls.get(path)!;
    counts.started++;
    const { promise: code, resolve: end } = Promise.withResolvers<number>();
    outcome.then(() => end(GrpcStatus.OK), (error) => end(this.#failure(error).code));
    // A handler need not respond once its client is gone.
    signal.addEventListener("abort", () => end(GrpcStatus.CANCELLED));
    void code.then((code) => counts.ended[code]++);
    return outcome;
  }

  /** Responds to a stream that failed before its first response, and can still set the status. */
  #failedStream(error: unknown): HttpResponse {
    const failure = this.#failure(error);
    return jsonResponse(errorLine(failure), HTTP_STATUS[failure.code]);
  }

  /** Formats a response stream as newline-delimited JSON. */
  async *#lines(json: Json | undefined, next: NextResponse): AsyncGenerator<string> {
    let isInLine = false;
    async function* line(json: Json): AsyncGenerator<string> {
      if (typeof json === "string") return yield `{"result":${json}}\n`;
      isInLine = true;
      yield '{"result":';
      yield* json;
      yield "}\n";
      isInLine = false;
    }
    try {
      while (json !== undefined) {
        yield* line(json);
        // An idle stream must not retain its last response, which no budget accounts for.
        json = undefined;
        json = await next();
      }
    } catch (error) {
      // An error cannot follow a partial line, so abort the response instead.
      if (isInLine) throw error;
      yield errorLine(this.#failure(error));
    }
  }
}

function rejection(code: number, details: string): CallRejection {
  return new CallRejection({ code, details });
}

function jsonResponse(body: HttpResponse["body"], status = 200): HttpResponse {
  const headers = { "content-type": "application/json", "x-content-type-options": "nosniff" };
  return { status, headers, body };
}

/** Decodes a request. Exceeding a limit of the method's decoder is the client's error. */
function decode(method: { decode(bytes: Uint8Array): unknown }, message: Uint8Array): unknown {
  try {
    return method.decode(message);
  } catch (error) {
    throw error instanceof WireError ? new JsonError(error.message) : error;
  }
}

/** A JSON message: complete, or in chunks that are generated as the client reads. */
type Json = string | AsyncIterable<string>;

function callOnce(
  method: UnaryMethod<unknown, unknown>,
  message: Uint8Array,
  request: HttpRequest,
  codec: Codec<object>,
): Promise<Json> {
  return new Promise((resolve, reject) => {
    const sendChunks: Call["sendChunks"] = (_bytes, parts) => resolve(toJsonChunks(codec, parts));
    const call = Object.assign(request, { sendChunks });
    method.handle(decode(method, message), call, (error, response) => {
      if (error !== null) return reject(new CallRejection(error));
      const encoded = method.encode(response);
      const parts = encoded instanceof Uint8Array ? [encoded] : encoded;
      const bytes = Buffer.concat(parts);
      request.hold(bytes.length);
      resolve(parts.length === 1 ? toJson(codec, bytes) : toJsonChunks(codec, [bytes]));
    });
  });
}

/** A stream response that is queued for the client. */
interface QueuedResponse {
  readonly encoded: Uint8Array | AsyncIterable<Uint8Array>;
  readonly consumed: () => void;
}

/**
 * Marks the previous response as consumed and returns the next, or undefined at the end. A handler
 * error is thrown last.
 */
type NextResponse = () => Promise<Json | undefined>;

/** Runs a streaming method and converts its responses to JSON. */
function responsesOf(
  method: StreamMethod<unknown, unknown>,
  messages: readonly Uint8Array[],
  request: HttpRequest,
  codec: Codec<object>,
  count: (handled: Promise<void>) => Promise<void>,
): NextResponse {
  const { deadline, peer, metadata, certificate, whenCapacity, hold, retain } = request;
  const signal = signalOf(request);
  const waiting: QueuedResponse[] = [];
  let [wake, isOver, failure]: [() => void, boolean, unknown] = [() => {}, false, undefined];
  const enqueue = (encoded: QueuedResponse["encoded"]) =>
    new Promise<void>((consumed) => {
      waiting.push({ encoded, consumed });
      wake();
    });
  const call: StreamCall<unknown, unknown> = {
    ...{ deadline, peer, metadata, certificate, whenCapacity, hold, retain, signal },
    get isOver() {
      return signal.aborted;
    },
    requests: decoded(method, messages),
    send(response) {
      if (signal.aborted) return undefined;
      const encoded = method.encode(response).slice();
      hold(encoded.length);
      return enqueue(encoded).then(() => hold(-encoded.length));
    },
    sendChunks: (_bytes, parts) => signal.aborted ? Promise.resolve() : enqueue(parts),
  };
  const end = (error?: unknown): void => {
    failure = error;
    isOver = true;
    wake();
  };
  // After an abort no response is consumed, so release the handler's pending sends.
  signal.addEventListener("abort", () => waiting.forEach(({ consumed }) => consumed()));
  const handled = method.handle(call).finally(() => {
    // Report any abort as a timeout: a disconnected client never sees the error.
    if (signal.aborted) throw DEADLINE_EXCEEDED_ERROR;
  });
  count(handled).then(() => end(), end);
  let isFirst = true;
  return async () => {
    if (!isFirst) waiting.shift()?.consumed();
    isFirst = false;
    while (waiting.length === 0 && !isOver) await new Promise<void>((resolve) => wake = resolve);
    if (waiting.length === 0 && failure !== undefined) throw failure;
    if (waiting.length === 0) return undefined;
    const { encoded } = waiting[0];
    return encoded instanceof Uint8Array ? toJson(codec, encoded) : toJsonChunks(codec, encoded);
  };
}

const DEADLINE_EXCEEDED_ERROR = rejection(
  GrpcStatus.DEADLINE_EXCEEDED,
  "context deadline exceeded",
);

async function* decoded(
  method: StreamMethod<unknown, unknown>,
  messages: readonly Uint8Array[],
): AsyncGenerator<unknown> {
  for (const message of messages) yield decode(method, message);
}

/** Returns a signal that aborts when the client disconnects or the deadline passes. */
function signalOf({ signal, deadline }: HttpRequest): AbortSignal {
  if (deadline === Infinity) return signal;
  const leftMs = Math.max(0, Math.min(deadline - Date.now(), LONGEST_TIMER_MS));
  return AbortSignal.any([signal, AbortSignal.timeout(leftMs)]);
}
