/**
 * Transport errors, thrown by lifecycle methods and `request`. Message delivery failures are not
 * thrown: they are reported to the handler, counted and logged.
 *
 * @module
 */

import { RaftError } from "../raft/mod.ts";

/**
 * Transport error codes:
 *
 * - `LISTEN_FAILED`: the listen address could not be bound.
 * - `TRANSPORT_STATE`: the transport is already started, not yet started, or closed.
 * - `NO_RESPONSE`: a request or its response was not delivered.
 * @ignore
 */
export type TransportErrorCode = "LISTEN_FAILED" | "TRANSPORT_STATE" | "NO_RESPONSE";

/** A failed transport operation. */
export class TransportError extends RaftError {
  static {
    this.brand("TransportError");
  }

  /** Creates an error with a code and an optional cause. */
  constructor(code: TransportErrorCode, message: string, options?: { cause?: unknown }) {
    super(code, message, options);
  }
}

/** A request to another node failed without a response. */
export class NoResponseError extends TransportError {
  static {
    this.brand("NoResponseError");
  }

  /** Why the request failed, without the ID of the node. */
  readonly reason: string;
  /** Whether the node may have received and executed the request. */
  readonly mayHaveArrived: boolean;
  /** Whether the node is running but does not implement the request, like a raft-rs peer. */
  readonly isUnimplemented: boolean;

  /** Creates the error for a failed request to `nodeId`. */
  constructor(
    nodeId: number,
    reason: string,
    mayHaveArrived: boolean,
    options?: { cause?: unknown; isUnimplemented?: boolean },
  ) {
    super("NO_RESPONSE", `request to node ${nodeId} failed: ${reason}`, options);
    this.reason = reason;
    this.mayHaveArrived = mayHaveArrived;
    this.isUnimplemented = options?.isUnimplemented ?? false;
  }
}
