/**
 * Errors of a server that cannot take part in its cluster.
 *
 * @module
 */

import { BootstrapError } from "../../api/node.ts";
import type { RaftError } from "../../api/raft.ts";
import { SupersededError } from "../../api/internal.ts";
import { ServerError } from "./errors.ts";
import type { ServerOptions } from "./options.ts";

/** Converts a node's fatal membership error to a `ServerError`. Other errors pass through. */
export function toServerError(
  error: RaftError | undefined,
  { nodeId, clusterId, data, autoJoin }: ServerOptions,
): RaftError | undefined {
  switch (error?.code) {
    case "DISK_LOST":
      // With `autoJoin`, a restart resolves this, so it must not be reported as permanent.
      if (error instanceof SupersededError) {
        return autoJoin ? error : new ServerError("MEMBER_DATA_LOST", `${data}: ${error.message}`);
      }
      if (autoJoin) {
        return new BootstrapError(
          "DISK_LOST",
          "the cluster was bootstrapped without this data directory: restart to join it",
        );
      }
      return new ServerError(
        "MEMBER_DATA_LOST",
        `node ${nodeId} is a voter of the cluster "${clusterId}", but its data is not in ${data}. ` +
          "A voter cannot safely rejoin without its log and vote",
      );
    case "REMOVED":
      return new ServerError(
        "MEMBER_REMOVED",
        `node ${nodeId} was removed from the cluster "${clusterId}", and its ID cannot be reused. ` +
          `Its data in ${data} is obsolete`,
      );
    case "NOT_AN_INITIAL_MEMBER":
      return new ServerError(
        "JOIN_REQUIRED",
        `the cluster "${clusterId}" was already bootstrapped without node ${nodeId}, which must ` +
          "join it as a new member, with `--initial-cluster-state existing`",
        { cause: error },
      );
    default:
      return error;
  }
}
