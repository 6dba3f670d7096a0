/**
 * Requests between the applications of two nodes, outside the Raft log.
 *
 * @module
 */

import { PeerRequest } from "../../proto/generated/raft.ts";
import type { Transport } from "../../transport/contract.ts";
import { decodePayload } from "../common/payloads.ts";
import { NodeRequestError } from "../contract/errors.ts";
import type { NodeMembers } from "../membership/node_members.ts";
import type { Region } from "../region/region.ts";

/** Dependencies of `ApplicationRequests`. */
export interface ApplicationRequestDeps {
  readonly transport: Pick<Transport, "request">;
  readonly regions: ReadonlyMap<number, Region>;
  readonly members: NodeMembers;
}

/** Implements `Node.request` and `Node.serveRequests`. */
export class ApplicationRequests {
  handler: ((request: Uint8Array) => Promise<Uint8Array>) | undefined;
  readonly #deps: ApplicationRequestDeps;

  constructor(deps: ApplicationRequestDeps) {
    this.#deps = deps;
  }

  send(nodeId: number, application: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const request = PeerRequest.encode({ application });
    return this.#deps.transport.request(nodeId, request, timeoutMs, { reuseConnection: true });
  }

  /**
   * Handles a `PeerRequest`, or returns undefined if it is of another kind.
   *
   * @throws NodeRequestError if the sender is neither a member nor a registered node, or no
   * handler is set.
   */
  respond(fromNodeId: number, request: Uint8Array): Promise<Uint8Array> | undefined {
    const { application } = decodePayload(PeerRequest, request);
    if (application === undefined) return undefined;
    const { regions, members } = this.#deps;
    const isMember = members.hasNode(fromNodeId) ||
      [...regions.values()].some(({ peer }) => members.hasMemberOn(peer, fromNodeId));
    if (!isMember) throw new NodeRequestError(`node ${fromNodeId} is not a member`);
    if (this.handler === undefined) throw new NodeRequestError("no request handler is set");
    return this.handler(application);
  }
}
