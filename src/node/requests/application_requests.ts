/**
 * Requests between the applications of two nodes, outside the Raft log.
 *
 * @module
 */

import { PeerRequest } from "../../proto/generated/raft.ts";
import type { Transport } from "../../transport/contract.ts";
import { NodeRequestError } from "../contract/errors.ts";

/** Implements `Node.request`, `Node.serveRequests` and `Node.serveReports`. */
export class ApplicationRequests {
  handler: ((request: Uint8Array) => Promise<Uint8Array>) | undefined;
  /** Returns an encoded `DashboardReport`. */
  report: () => Uint8Array = () => {
    throw new NodeRequestError("this node has no dashboard");
  };
  readonly #transport: Pick<Transport, "request">;

  constructor(transport: Pick<Transport, "request">) {
    this.#transport = transport;
  }

  send(nodeId: number, application: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const request = PeerRequest.encode({ application });
    return this.#transport.request(nodeId, request, timeoutMs, { reuseConnection: true });
  }

  /** Passes a request to the handler. Throws `NodeRequestError` if none is set. */
  respond(application: Uint8Array): Promise<Uint8Array> {
    if (this.handler === undefined) throw new NodeRequestError("no request handler is set");
    return this.handler(application);
  }
}
