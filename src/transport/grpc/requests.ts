/**
 * Non-Raft requests between nodes. Each is a unary gRPC call on a dedicated connection, with the
 * same handshake checks as a stream. On request, one idle connection per node is kept for reuse.
 *
 * @module
 */

import type { sendUnaryData, ServerUnaryCall } from "@grpc/grpc-js";
import { clearTimeout, setTimeout } from "node:timers";
import { GrpcStatus, type StatusError } from "../net/status.ts";
import {
  type AskRequest,
  type AskResponse,
  decodeAskRequest,
  decodeAskResponse,
  encodeAskRequest,
  encodeAskResponse,
} from "../wire/mod.ts";
import { NoResponseError } from "../errors.ts";
import { NO_PROCESS, SECOND_PROCESS_DIALED } from "../processes.ts";
import {
  callerRejection,
  processRejection,
  recordRejection,
  rejectionOf,
  type StreamRejection,
} from "./admission.ts";
import { PeerClient } from "./client.ts";
import { ANY_NODE, type Context } from "./context.ts";
import { peerCertificate } from "./server.ts";
import { errorMessage } from "../../base/error_message.ts";

/** Time after which a connection is not reused, so that new certificates take effect. */
const REUSE_MS = 30_000;

/** A connection for requests. */
interface Connection {
  readonly client: PeerClient;
  /** The node ID and the address. Discovery has the same node ID for all addresses. */
  readonly target: string;
  readonly openedAt: number;
}

/** Sends requests to other nodes. */
export class RequestClient {
  readonly #context: Context;
  /** Cancellation functions of the in-flight requests. */
  readonly #open = new Set<() => void>();
  /** Idle connections by target, with the timers that close them. */
  readonly #idle = new Map<string, [Connection, ReturnType<typeof setTimeout>]>();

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
    return (await this.#call(nodeId, address, { body, probe: false }, timeoutMs, reuse)).body;
  }

  /** Returns the ID of the node's process at `address`, or `NO_PROCESS` if none responds. */
  probe(nodeId: number, address: string): Promise<string> {
    const request = { body: new Uint8Array(), probe: true };
    return this.#call(nodeId, address, request, this.#context.options.connectTimeoutMs, false)
      .then(({ process }) => process, () => NO_PROCESS);
  }

  /** Cancels all in-flight requests and closes idle connections. */
  close(): void {
    for (const cancel of [...this.#open]) cancel();
    for (const target of [...this.#idle.keys()]) this.#takeIdle(target)?.client.close();
  }

  #connect(nodeId: number, address: string, reuse: boolean): Connection {
    const target = `${nodeId} ${address}`;
    const idle = reuse ? this.#takeIdle(target) : undefined;
    if (idle !== undefined) return idle;
    const client = new PeerClient(this.#context, nodeId, address);
    return { client, target, openedAt: performance.now() };
  }

  #takeIdle(target: string): Connection | undefined {
    const [connection, timer] = this.#idle.get(target) ?? [];
    clearTimeout(timer);
    this.#idle.delete(target);
    return connection;
  }

  #keepIdle(connection: Connection): void {
    const { target } = connection;
    const leftMs = connection.openedAt + REUSE_MS - performance.now();
    if (leftMs <= 0 || this.#idle.has(target)) return connection.client.close();
    const timer = setTimeout(() => this.#takeIdle(target)?.client.close(), leftMs);
    this.#idle.set(target, [connection, timer]);
  }

  #call(
    nodeId: number,
    address: string,
    request: Omit<AskRequest, "hello">,
    timeoutMs: number,
    reuse: boolean,
  ): Promise<AskResponse> {
    return new Promise((resolve, reject) => {
      const encoded = this.#encode(nodeId, request);
      const connection = this.#connect(nodeId, address, reuse);
      const { client } = connection;
      const release = (keep = false): void => {
        clearTimeout(timer);
        this.#open.delete(cancel);
        if (keep) this.#keepIdle(connection);
        else client.close();
      };
      const fail = (reason: string, code: number = GrpcStatus.UNKNOWN): void => {
        release();
        const mayHaveArrived = client.hasConnected && !NOT_PROCESSED.has(code);
        const isUnimplemented = code === GrpcStatus.UNIMPLEMENTED;
        reject(new NoResponseError(nodeId, reason, mayHaveArrived, { isUnimplemented }));
      };
      const timer = setTimeout(
        () =>
          fail(client.hasConnected ? "timed out waiting for the response" : "timed out connecting"),
        timeoutMs,
      );
      const cancel = (): void => fail("the local node is shutting down");
      this.#open.add(cancel);
      client.ask(encoded, (error, bytes) => {
        if (error) return fail(error.details || `status ${error.code}`, error.code);
        let response: AskResponse;
        try {
          response = decodeAskResponse(bytes!);
        } catch (cause) {
          return fail(errorMessage(cause));
        }
        const process = request.probe || nodeId === ANY_NODE ? NO_PROCESS : response.process;
        this.#context.processes.check(nodeId, process, true, (isAccepted) => {
          if (!this.#open.has(cancel)) return;
          if (!isAccepted) return fail(SECOND_PROCESS_DIALED);
          release(reuse);
          resolve(response);
        });
      });
    });
  }

  #encode(toNode: number, request: Omit<AskRequest, "hello">): Uint8Array {
    try {
      return encodeAskRequest({ hello: this.#context.hello(toNode), ...request });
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

/**
 * Serves one call of `RaftService.Ask`.
 *
 * @param onJoining Called for an accepted caller that has no cluster identity yet.
 */
export function serveRequest(
  context: Context,
  call: AskCall,
  callback: sendUnaryData<Uint8Array>,
  onJoining: (nodeId: number) => void,
): void {
  respond(context, call, onJoining).then((body) =>
    encodeAskResponse({ body, process: context.process })
  ).then(
    (response) => callback(null, response),
    (error) => callback(error),
  );
}

/**
 * Validates the handshake and runs the request handler.
 *
 * @throws An error with a gRPC status if either fails.
 */
async function respond(
  context: Context,
  call: AskCall,
  onJoining: (nodeId: number) => void,
): Promise<Uint8Array> {
  const peer = call.getPeer();
  const { hello, body, probe } = open(context, call, peer);
  if (probe) return new Uint8Array();
  const { fromNode, process } = hello;
  const isAccepted = hello.toNode === ANY_NODE || context.processes.isAccepted(fromNode, process) ||
    await new Promise((done) => context.processes.check(fromNode, process, false, done));
  if (!isAccepted) throw handshakeRejection(context, peer, processRejection(context, fromNode));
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
  // Such a caller cannot open its own stream yet. Dialing it only after that would delay its first
  // message by three round trips.
  if (hello.identity === "") onJoining(fromNode);
  try {
    return await handler.respond(fromNode, body);
  } catch (error) {
    counters.handlerErrors++;
    const text = errorMessage(error);
    log.warn("respond", `failed to handle a request from ${context.describe(fromNode)}: ${text}`);
    throw rejection(GrpcStatus.UNKNOWN, text);
  }
}

function open(context: Context, call: AskCall, peer: string): AskRequest {
  let request: AskRequest;
  try {
    request = decodeAskRequest(call.request);
  } catch (error) {
    const reason = errorMessage(error);
    throw handshakeRejection(context, peer, { counter: "rejectedHandshake", reason });
  }
  // A node gets its cluster identity by sending requests. Requiring one here would keep it from
  // ever bootstrapping or joining.
  const identity = request.hello.identity && context.identity;
  const isDiscovery = request.hello.toNode === ANY_NODE && context.handler?.describe !== undefined;
  const rejected = isDiscovery
    ? callerRejection(request.hello, context, peerCertificate(call))
    : rejectionOf(request.hello, context, identity, peerCertificate(call));
  if (rejected === undefined) {
    if (!isDiscovery) context.slots.identify(peer, request.hello.fromNode);
    return request;
  }
  // Another cluster may use the caller's node ID for another name, so its certificate is checked as
  // for discovery.
  const isMisdirected = !isDiscovery &&
    callerRejection({ ...request.hello, toNode: ANY_NODE }, context, peerCertificate(call)) ===
      undefined;
  if (isMisdirected) {
    // The request was meant for the former member at this address. It may be the only way for a
    // wiped replica to learn where its cluster is.
    context.callHandler((handler) => handler.misdirected?.(request.body));
  }
  throw handshakeRejection(context, peer, rejected);
}

function handshakeRejection(context: Context, peer: string, cause: StreamRejection): Error {
  return rejection(GrpcStatus.FAILED_PRECONDITION, recordRejection(context, peer, cause));
}

function rejection(code: StatusError["code"], details: string): Error {
  return Object.assign(new Error(details), { code, details });
}
