/**
 * Errors from starting a server.
 *
 * @module
 */

import { RaftError } from "../../api/raft.ts";

/**
 * Cause of a {@linkcode ServerError}.
 *
 * - `MEMBERS_REQUIRED`: a joining node has no data and no other member to contact.
 * - `PEER_ADDRESS_UNKNOWN`: no other member's address is stored or configured.
 * - `MEMBER_NOT_ADDED`: the node tried to join before it was added to the cluster.
 * - `JOIN_REQUIRED`: the node tried to bootstrap a cluster that is already running without it.
 * - `MEMBER_REMOVED`: the node was removed from its cluster. Add a member with a new ID.
 * - `MEMBER_DATA_LOST`: the node is a voter but has no data. Replace the member.
 * @ignore
 */
export type ServerErrorCode =
  | "MEMBERS_REQUIRED"
  | "PEER_ADDRESS_UNKNOWN"
  | "MEMBER_NOT_ADDED"
  | "JOIN_REQUIRED"
  | "MEMBER_REMOVED"
  | "MEMBER_DATA_LOST";

/** A server operation failed and requires action by the operator. */
export class ServerError extends RaftError {
  static {
    this.brand("ServerError");
  }

  /** Machine-readable cause. */
  declare readonly code: ServerErrorCode;

  /** Creates an error with the given code. */
  constructor(code: ServerErrorCode, message: string, options?: { cause?: unknown }) {
    super(code, message, options);
  }
}
