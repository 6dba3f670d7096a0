/**
 * Non-Raft requests between nodes. Each is a unary gRPC call on a dedicated connection, with the
 * same handshake checks as a stream. On request, one idle connection per node is kept for reuse.
 *
 * @module
 */

import type { sendUnaryData, ServerUnaryCall } from "@grpc/grpc-js";
import { clearTimeout, setTimeout } from "node:timers";
import { CallRejection, GrpcStatus, type StatusError } from "../../grpc/status.ts";
import {
  type AskRequest,
  decodeAskRequest,
  decodeAskResponse,
  encodeAskRequest,
  encodeAskResponse,
} from "../../wire/mod.ts";
import { NoResponseError } from "../errors.ts";
import { callerRejection, nameOf, recordRejection, rejectionOf } from "./admission.ts";
import { PeerClient } from "./client.ts";
import { ANY_NODE, type Context } from "./context.ts";
import { peerCertificate } from "./server.ts";
import { errorMessage } from "../../base/error_message.ts";

/** Time after which a connection is not reused, so that new certificates take effect. */
const REUSE_MS = 30_000;

/** A connection for requests. */
interface Connection {
  readonly client: PeerClient;
  readonly address: string;
  readonly openedAt: number;
}

/** Sends requests to other nodes. */
export class RequestClient {
  readonly #context: Context;
  /** Cancellation functions of the in-flight requests. */
  readonly #open = new Set<() => void>();
  /** Idle connections by node ID, with the timers that close them. */
  readonly #idle = new Map<number, [Connection, ReturnType<typeof setTimeout>]>();

  constructor(context: Context) {
    this.#context = context;
  }

  /**
   * Sends a request to a node.
   *
   * @throws NoResponseError if the request fails or times out.
   */
  async request(
    nodeId: number,
    address: string,
    body: Uint8Array,
    timeoutMs: number,
    reuse = false,
  ): Promise<Uint8Array> {
    const request = this.#encode(nodeId, body);
    const response = await this.#call(nodeId, address, request, timeoutMs, reuse);
    try {
      return decodeAskResponse(response);
    } catch (cause) {
      throw new NoResponseError(nodeId, (cause as Error).message, true, { cause });
    }
  }

  /** Cancels all in-flight requests and closes idle connections. */
  close(): void {
    for (const cancel of [...this.#open]) cancel();
    for (const nodeId of [...this.#idle.keys()]) this.#takeIdle(nodeId)?.client.close();
  }

  #connect(nodeId: number, address: string, reuse: boolean): Connection {
    const idle = reuse ? this.#takeIdle(nodeId) : undefined;
    if (idle?.address === address) return idle;
    idle?.client.close();
    const client = new PeerClient(
      this.#context.options,
      nodeId,
      address,
      this.#context.dialCursors,
    );
    return { client, address, openedAt: performance.now() };
  }

  #takeIdle(nodeId: number): Connection | undefined {
    const [connection, timer] = this.#idle.get(nodeId) ?? [];
    clearTimeout(timer);
    this.#idle.delete(nodeId);
    return connection;
  }

  #keepIdle(nodeId: number, connection: Connection): void {
    const leftMs = connection.openedAt + REUSE_MS - performance.now();
    if (leftMs <= 0 || this.#idle.has(nodeId)) return connection.client.close();
    const timer = setTimeout(() => this.#takeIdle(nodeId)?.client.close(), leftMs);
    this.#idle.set(nodeId, [connection, timer]);
  }

  #call(
    nodeId: number,
    address: string,
    request: Uint8Array,
    timeoutMs: number,
    reuse: boolean,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const connection = this.#connect(nodeId, address, reuse);
      const { client } = connection;
      const release = (keep = false): void => {
        clearTimeout(timer);
        this.#open.delete(cancel);
        if (keep) this.#keepIdle(nodeId, connection);
        else client.close();
      };
      const fail = (reason: string, wasRejected = false): void => {
        release();
        reject(new NoResponseError(nodeId, reason, client.hasConnected && !wasRejected));
      };
      const timer = setTimeout(
        () =>
          fail(client.hasConnected ? "timed out waiting for the response" : "timed out connecting"),
        timeoutMs,
      );
      const cancel = (): void => fail("the local node is shutting down");
      this.#open.add(cancel);
      client.ask(request, (error, response) => {
        if (error) {
          return fail(error.details || `status ${error.code}`, NOT_PROCESSED.has(error.code));
        }
        release(reuse);
        resolve(response!);
      });
    });
  }

  #encode(toNode: number, body: Uint8Array): Uint8Array {
    try {
      return encodeAskRequest({ hello: this.#context.hello(toNode), body });
    } catch (cause) {
      throw new NoResponseError(toNode, (cause as Error).message, false, { cause });
    }
  }
}

/** Statuses that guarantee that the peer's handler did not run. */
const NOT_PROCESSED: ReadonlySet<number> = new Set([
  GrpcStatus.FAILED_PRECONDITION,
  GrpcStatus.UNIMPLEMENTED,
]);

type AskCall = ServerUnaryCall<Uint8Array, Uint8Array>;

/** Serves one call of `RaftService.Ask`. */
export function serveRequest(
  context: Context,
  call: AskCall,
  callback: sendUnaryData<Uint8Array>,
): void {
  respond(context, call).then(encodeAskResponse).then(
    (response) => callback(null, response),
    (error) => callback(error instanceof CallRejection ? error.status : error),
  );
}

/**
 * Validates the handshake and runs the request handler.
 *
 * @throws CallRejection if either fails.
 */
async function respond(context: Context, call: AskCall): Promise<Uint8Array> {
  const { hello, body } = open(context, call);
  const { handler, counters, log } = context;
  if (handler === undefined) throw rejection(GrpcStatus.UNAVAILABLE, "the node is shutting down");
  if (hello.toNode === ANY_NODE) {
    const certificate = peerCertificate(call);
    const mayClaim = (name: string) => context.options.tls?.mayClaim(name, certificate) ?? true;
    return await handler.describe!(body, mayClaim).catch((error) => {
      throw rejection(GrpcStatus.UNAVAILABLE, errorMessage(error));
    });
  }
  if (handler.respond === undefined) {
    throw rejection(GrpcStatus.FAILED_PRECONDITION, "the node has no request handler");
  }
  try {
    return await handler.respond(hello.fromNode, body);
  } catch (error) {
    counters.handlerErrors++;
    const text = errorMessage(error);
    log.warn("respond", `Failed to handle a request from node ${hello.fromNode}: ${text}`);
    throw rejection(GrpcStatus.UNKNOWN, text);
  }
}

function open(context: Context, call: AskCall): AskRequest {
  const peer = call.getPeer();
  const sender = nameOf(undefined, peer);
  let request: AskRequest;
  try {
    request = decodeAskRequest(call.request);
  } catch (error) {
    const { message } = error as Error;
    context.recordRejection("rejectedHandshake", sender, message);
    throw rejection(GrpcStatus.FAILED_PRECONDITION, message);
  }
  // A node without a cluster identity may send requests, which it needs to bootstrap or join.
  const identity = request.hello.identity && context.identity;
  const isDiscovery = request.hello.toNode === ANY_NODE && context.handler?.describe !== undefined;
  const rejected = isDiscovery
    ? callerRejection(request.hello, context.options, peerCertificate(call))
    : rejectionOf(request.hello, context.options, identity, peerCertificate(call));
  if (rejected === undefined) {
    if (!isDiscovery) context.slots.identify(peer, request.hello.fromNode);
    return request;
  }
  throw rejection(GrpcStatus.FAILED_PRECONDITION, recordRejection(context, sender, rejected));
}

function rejection(code: StatusError["code"], details: string): CallRejection {
  return new CallRejection({ code, details });
}
