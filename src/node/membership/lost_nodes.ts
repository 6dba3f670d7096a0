/**
 * Fences nodes that a recovery of regions declared lost. If they returned, they could elect leaders
 * among themselves with the old configurations, so every multi-region node asks the others about
 * itself before it starts its timers, and periodically in case it was only partitioned.
 *
 * @module
 */

import { NODE_REGION_ID } from "../scheduling/liveness.ts";
import { BootstrapError } from "../contract/errors.ts";
import type { NodeContext } from "../node_context.ts";
import { requestMemberRole } from "./request_codec.ts";

/** Election timeouts between two checks of a running node. */
export const LOST_CHECK_TIMEOUTS = 5;

/** Timeout of a query. An unreachable node delays a start by at most this long. */
const REQUEST_MS = 2_000;

/** Returns an error if a reachable node that shares a region has declared this node lost. */
export async function checkNotLost(
  { nodeId, directory, transport }: Pick<NodeContext, "nodeId" | "directory" | "transport">,
): Promise<BootstrapError | undefined> {
  const others = [...directory.nodes()].filter((other) => other !== nodeId);
  const responses = await Promise.allSettled(
    others.map((other) => requestMemberRole(transport, other, NODE_REGION_ID, nodeId, REQUEST_MS)),
  );
  const at = responses.findIndex((it) => it.status === "fulfilled" && it.value.role === "removed");
  if (at < 0) return undefined;
  return new BootstrapError(
    "REMOVED",
    `node ${nodeId} was declared lost when node ${others[at]} recovered its regions: ` +
      "start a node with a new ID and an empty data directory instead",
  );
}
