/**
 * Dispatches the requests of other nodes (`PeerRequest` in `proto/peer.proto`).
 *
 * @module
 */

import { PeerRequest } from "../../proto/generated/raft.ts";
import { decodePayload } from "../common/payloads.ts";
import { NodeRequestError } from "../contract/errors.ts";

type Kind = NonNullable<PeerRequest["request"]>;

/** The preconditions and the handler of one kind of request. */
interface Entry<Request> {
  /** `identified` is any node that passed the transport's handshake. */
  readonly callers: "identified" | "members";
  readonly needsBootstrap: boolean;
  readonly respond: (fromNodeId: number, request: Request) => Uint8Array | Promise<Uint8Array>;
}

/** The requests that a node serves. */
export type RequestTable = { readonly [K in Kind]?: Entry<NonNullable<PeerRequest[K]>> };

/**
 * Returns a function that decodes a request, checks its preconditions and calls its handler. It
 * rejects with `NodeRequestError` if the request is malformed, unsupported or not permitted.
 */
export function dispatcher(
  table: RequestTable,
  bootstrap: { readonly isComplete: boolean; readonly waitsFor: string | undefined },
  isMember: (nodeId: number) => boolean,
): (fromNodeId: number, bytes: Uint8Array) => Promise<Uint8Array> {
  return async (fromNodeId, bytes) => {
    const request = decodePayload(PeerRequest, bytes);
    const kind = request.request;
    const entry = kind && table[kind] as Entry<unknown> | undefined;
    if (kind === undefined || entry === undefined) {
      throw new NodeRequestError(`unsupported kind of PeerRequest: ${kind ?? "unknown"}`);
    }
    if (entry.needsBootstrap && !bootstrap.isComplete) {
      throw new NodeRequestError(`the cluster is not bootstrapped: ${bootstrap.waitsFor}`);
    }
    if (entry.callers === "members" && !isMember(fromNodeId)) {
      throw new NodeRequestError(`node ${fromNodeId} is not a member`);
    }
    return await entry.respond(fromNodeId, request[kind]);
  };
}
