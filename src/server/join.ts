/**
 * What a node without data asks before it joins a cluster: what it is to it. That tells people at once what
 * is missing or wrong, where the node itself could only wait.
 *
 * @module
 */

import { requestStanding, type Standing } from "../node/mod.ts";
import { type Logger, RaftError } from "../raft/mod.ts";
import { formatAddress } from "../cli/common/addresses.ts";
import { CommandFailedError, EXIT_CODE } from "../cli/common/errors.ts";
import { lostDataError, removedError } from "./membership.ts";
import type { ServerOptions } from "./options.ts";
import type { Transport } from "../transport/mod.ts";

/** The region of the key-value store. */
const REGION_ID = 1;

/** How long another node's response is waited for, in milliseconds. */
const REQUEST_MS = 2_000;

/**
 * Asks the members, all at once, what a node is to them that joins and has no data yet. Those that do not
 * answer stop nobody.
 *
 * @param transport reaches other nodes; it need not be started. It is told their addresses.
 * @throws CommandFailedError by rejection, when the node must not start like this.
 */
export async function checkJoining(
  options: ServerOptions,
  transport: Pick<Transport, "addNode" | "request">,
  logger: Logger,
): Promise<void> {
  const { nodeId } = options;
  const others = options.members.filter((member) => member.nodeId !== nodeId);
  if (others.length === 0) {
    throw new CommandFailedError(
      `--members is required: node ${nodeId} has not joined a cluster yet`,
      { exitCode: EXIT_CODE.usage },
    );
  }
  for (const other of others) transport.addNode(other.nodeId, formatAddress(other.peer));
  const responses = await Promise.all(others.map(async (other): Promise<Standing | undefined> => {
    try {
      return await requestStanding(transport, other.nodeId, REGION_ID, nodeId, REQUEST_MS);
    } catch (error) {
      if (error instanceof RaftError) return undefined;
      throw error;
    }
  }));
  const standings = responses.filter((response) => response !== undefined);
  const refusal = rejectionOf(options, standings);
  if (refusal !== undefined) throw refusal;
  if (standings.length === 0) {
    logger.warn(`node ${nodeId} joins, but none of the others in --members answers: it waits`);
  }
}

function rejectionOf(
  options: ServerOptions,
  standings: readonly Standing[],
): CommandFailedError | undefined {
  const is = (role: Standing["role"]): boolean => standings.some((one) => one.role === role);
  if (is("removed")) return removedError(options);
  if (is("voter")) return lostDataError(options);
  if (standings.length === 0 || is("learner")) return undefined;
  return new CommandFailedError(
    `node ${options.nodeId} is no member of the cluster "${options.clusterId}". Add it first: ` +
      "`flaredb member add HOST:PORT`, with the address of its peers, tells the id to start it with",
  );
}
