/**
 * Preflight check for a node that joins with an empty data directory. Querying its membership first
 * turns a misconfiguration into an immediate error instead of an indefinite wait.
 *
 * @module
 */

import { type MemberRole, requestMemberRole } from "../node/mod.ts";
import { type Logger, RaftError } from "../raft/mod.ts";
import type { Transport } from "../transport/mod.ts";
import { ServerError } from "./errors.ts";
import { lostDataError, removedError } from "./membership.ts";
import type { ServerOptions } from "./options.ts";

/** ID of the Raft region that replicates the key-value store. */
const STORE_REGION = 1;

/** Timeout of each membership query in milliseconds. */
const REQUEST_MS = 2_000;

/**
 * Queries the other members concurrently for this node's role. Unreachable members are ignored.
 *
 * @param transport Peer transport; need not be started. The members' addresses are added to it.
 * @throws ServerError if no other member is listed, or this node was not added, was removed or is
 * already a voter.
 */
export async function checkJoining(
  options: ServerOptions,
  transport: Pick<Transport, "addNode" | "request">,
  logger: Logger,
): Promise<void> {
  const { nodeId } = options;
  const others = options.members.filter((member) => member.nodeId !== nodeId && member.peer);
  if (others.length === 0) {
    throw new ServerError(
      "MEMBERS_REQUIRED",
      `node ${nodeId} has not joined a cluster yet and no other member is listed`,
    );
  }
  for (const other of others) transport.addNode(other.nodeId, other.peer!);
  const responses = await Promise.all(others.map(async (other): Promise<MemberRole | undefined> => {
    try {
      return await requestMemberRole(transport, other.nodeId, STORE_REGION, nodeId, REQUEST_MS);
    } catch (error) {
      if (error instanceof RaftError) return undefined;
      throw error;
    }
  }));
  const roles = responses.filter((response) => response !== undefined);
  const rejection = rejectionOf(options, roles);
  if (rejection !== undefined) throw rejection;
  if (roles.length === 0) {
    logger.warn(`node ${nodeId} cannot reach any member to join the cluster; waiting`);
  }
}

function rejectionOf(
  options: ServerOptions,
  roles: readonly MemberRole[],
): ServerError | undefined {
  const is = (role: MemberRole["role"]): boolean =>
    roles.some((response) => response.role === role);
  if (is("removed")) return removedError(options);
  if (is("voter")) return lostDataError(options);
  if (roles.length === 0 || is("learner")) return undefined;
  return new ServerError(
    "MEMBER_NOT_ADDED",
    `node ${options.nodeId} is not a member of the cluster "${options.clusterId}"`,
  );
}
