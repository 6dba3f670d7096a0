/**
 * Requests between nodes over gRPC: each is one unary call on a connection of its own, opened with
 * the hello of every stream, and so checked like one.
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
import { nameOf, noteRejection, rejectionOf } from "./admission.ts";
import { PeerClient } from "./client.ts";
import type { Context } from "./context.ts";
import { peerCertificate } from "./server.ts";
import { errorMessage } from "../../base/error_message.ts";

/** Sends requests to other nodes. */
export class RequestClient {
  readonly #context: Context;
  /** Gives up what is under way. */
  readonly #open = new Set<() => void>();

  constructor(context: Context) {
    this.#context = context;
  }

  /** Sends a request to a node. @throws NoResponseError by rejection */
  async request(
    nodeId: number,
    address: string,
    body: Uint8Array,
    deadlineMs: number,
  ): Promise<Uint8Array> {
    const request = this.#encode(nodeId, body);
    const response = await this.#call(nodeId, address, request, deadlineMs);
    try {
      return decodeAskResponse(response);
    } catch (cause) {
      throw new NoResponseError(nodeId, (cause as Error).message, true, { cause });
    }
  }

  /** Gives up what is under way. */
  close(): void {
    for (const giveUp of [...this.#open]) giveUp();
  }

  #call(
    nodeId: number,
    address: string,
    request: Uint8Array,
    deadlineMs: number,
  ): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const client = new PeerClient(this.#context.options, nodeId, address);
      const release = (): void => {
        clearTimeout(timer);
        this.#open.delete(cancel);
        client.close();
      };
      const fail = (reason: string, wasRejected = false): void => {
        release();
        reject(new NoResponseError(nodeId, reason, client.hasConnected && !wasRejected));
      };
      const timer = setTimeout(
        () => fail(client.hasConnected ? "no response came in time" : "no connection came in time"),
        deadlineMs,
      );
      const cancel = (): void => fail("this node ends");
      this.#open.add(cancel);
      client.ask(request, (error, response) => {
        if (error) {
          return fail(error.details || `status ${error.code}`, NEVER_ANSWERED.has(error.code));
        }
        release();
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

/** The statuses of a node that certainly did not begin to answer. */
const NEVER_ANSWERED: ReadonlySet<number> = new Set([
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

/** @throws CallRejection by rejection */
async function respond(context: Context, call: AskCall): Promise<Uint8Array> {
  const { hello, body } = open(context, call);
  const { handler, counters, log } = context;
  if (handler === undefined) throw refusal(GrpcStatus.UNAVAILABLE, "the node ends");
  if (handler.respond === undefined) {
    throw refusal(GrpcStatus.FAILED_PRECONDITION, "it answers nothing");
  }
  try {
    return await handler.respond(hello.fromNode, body);
  } catch (error) {
    counters.handlerErrors++;
    const text = errorMessage(error);
    log.warn("answer", `A request of node ${hello.fromNode} could not be answered: ${text}`);
    throw refusal(GrpcStatus.UNKNOWN, text);
  }
}

function open(context: Context, call: AskCall): AskRequest {
  const peer = call.getPeer();
  const who = nameOf(undefined, peer);
  let request: AskRequest;
  try {
    request = decodeAskRequest(call.request);
  } catch (error) {
    const { message } = error as Error;
    noteRejection(context, "rejectedHandshake", who, message);
    throw refusal(GrpcStatus.FAILED_PRECONDITION, message);
  }
  // Who takes no part yet has no identity to name, and asks what it needs to take part.
  const identity = request.hello.identity && context.identity;
  const refused = rejectionOf(request.hello, context.options, identity, peerCertificate(call));
  if (refused === undefined) {
    context.places.identify(peer, request.hello.fromNode);
    return request;
  }
  noteRejection(context, refused.counter, who, refused.reason);
  throw refusal(GrpcStatus.FAILED_PRECONDITION, refused.told ?? refused.reason);
}

function refusal(code: StatusError["code"], details: string): CallRejection {
  return new CallRejection({ code, details });
}
