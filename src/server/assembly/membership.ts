/**
 * Errors of a server that cannot take part in its cluster.
 *
 * @module
 */

import type { KvStore } from "../kv/mod.ts";
import { BootstrapError, type Node } from "../../api/node.ts";
import type { RaftError } from "../../api/raft.ts";
import { ServerError } from "./errors.ts";
import type { ServerOptions } from "./options.ts";
import type { NodeAssembly } from "../../api/internal.ts";

/** Converts a node's fatal membership error to a `ServerError`. Other errors pass through. */
export function toServerError(
  error: RaftError | undefined,
  { nodeId, clusterId, data, autoJoin }: ServerOptions,
): RaftError | undefined {
  switch (error?.code) {
    case "DISK_LOST":
      // A restart resolves this, so it must not be reported as permanent.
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

/**
 * Called when a member of another cluster with the same ID connects. Returns a fatal error if this
 * shows that the node lost its data and bootstrapped again. The first member of a cluster that grew
 * lists no peers, so it bootstraps again if its disk is lost and its settings are unchanged. A
 * restored or recovered node is exempt, because members of the old cluster may still be running. So is a
 * store that clients have written to: any holder of a node certificate could otherwise stop it.
 */
export function repeatedBootstrapError(
  { node, assembly, store }: { node: Node; assembly: NodeAssembly; store: KvStore },
  foreignNodeId: number,
  { nodeId, clusterId, data }: ServerOptions,
): ServerError | undefined {
  if (store.revision > 1 || store.authState.revision > 1 || store.leases.size > 0) return undefined;
  if (node.members().length !== 1 || !assembly.wasBootstrappedAlone) {
    return undefined;
  }
  return new ServerError(
    "MEMBER_DATA_LOST",
    `node ${nodeId} bootstrapped a new cluster in ${data}, but node ${foreignNodeId} shows that ` +
      `the cluster "${clusterId}" already exists. If the new cluster is intended, stop all ` +
      "members of the old one first",
  );
}
