/**
 * Lets a joining member learn the cluster ID and the node IDs from the peer port of any member.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { errorMessage } from "../base/error_message.ts";
import { makePrivateDirectory } from "../base/files.ts";
import type { Node } from "../node/mod.ts";
import * as pb from "../proto/generated/raft.ts";
import { SILENT_LOGGER } from "../raft/mod.ts";
import { isAddress } from "../transport/address.ts";
import { GrpcTransport } from "../transport/grpc/mod.ts";
import { openCertificates } from "./certificates.ts";
import { ServerError } from "./errors.ts";
import { resolveOptions, type ServerOptions } from "./options.ts";

/** Time in milliseconds that a member waits for a quorum before it responds with stale data. */
const READ_MS = 2_000;

/** Timeout of one request in milliseconds. */
const REQUEST_MS = READ_MS + 2_000;

/** Delay between rounds of requests in milliseconds. */
const RETRY_MS = 500;

/** Time in milliseconds after which discovery fails. */
const DISCOVERY_MS = 60_000;

/** Interval in milliseconds at which a member that waits to bootstrap looks for another cluster. */
const BOOTSTRAP_CHECK_MS = 3_000;

/** A cluster's ID and members according to one member. */
export interface ClusterDescription {
  readonly clusterId: string;
  readonly members: readonly { nodeId: number; name?: string; address?: string }[];
  /** Node IDs of the voters. */
  readonly voters: readonly number[];
  /** Whether the member list includes every change that completed before the request. */
  readonly isCurrent: boolean;
}

/** Encodes the response to a discovery request. */
export async function describeCluster(node: Node, clusterId: string): Promise<Uint8Array> {
  const current = await node.read({ timeoutMs: READ_MS }).then(() => true, () => false);
  const members = node.members();
  const voters = members.filter(({ voter }) => voter).map(({ nodeId }) => nodeId);
  return pb.ClusterDescription.encode({ clusterId, members, voters, current });
}

/**
 * Polls the other members until one returns a description that `accepts` approves.
 *
 * @param serverOptions Supply the addresses and certificates. Their IDs are placeholders.
 * @throws ServerError `CLUSTER_UNREACHABLE` after a minute.
 * @throws The reason of `signal`.
 */
export async function discoverCluster(
  serverOptions: ServerOptions,
  accepts: (cluster: ClusterDescription) => boolean,
  signal?: AbortSignal,
): Promise<ClusterDescription> {
  const options = resolveOptions({ ...serverOptions, logger: SILENT_LOGGER });
  const { clusterId, nodeId, peerListen: listen } = options;
  const peers = options.members.flatMap((member) => member.nodeId === nodeId ? [] : member.peer!);
  makePrivateDirectory(options.data);
  const certificates = await openCertificates(options, () => options.members);
  let transport: GrpcTransport | undefined;
  try {
    const { peerTls: tls } = certificates;
    transport = new GrpcTransport({
      cluster: clusterId,
      id: nodeId,
      listen,
      tls,
      insecure: tls === undefined,
    });
    const deadline = performance.now() + DISCOVERY_MS;
    for (let round = 0;; round++) {
      signal?.throwIfAborted();
      const outcome = await askAll(transport, peers, accepts);
      if (typeof outcome !== "string") return outcome;
      if (performance.now() > deadline) {
        throw new ServerError("CLUSTER_UNREACHABLE", `cannot find the cluster to join: ${outcome}`);
      }
      if (round === 0) serverOptions.logger?.warn(`waiting for the cluster to join: ${outcome}`);
      await setTimeout(RETRY_MS);
    }
  } finally {
    await transport?.close();
    certificates.close();
  }
}

/**
 * Warns if an initial member runs in another cluster while this one waits to bootstrap. That is no
 * error, because members of the old cluster may still be running after a restore. Never rejects.
 */
export async function warnOfOtherCluster(
  transport: GrpcTransport & { readonly identity: string },
  { clusterId, nodeId, members, join, logger }: ServerOptions,
  signal: AbortSignal,
): Promise<void> {
  const peers = members.flatMap((member) => member.nodeId === nodeId ? [] : member.peer ?? []);
  const isOther = (cluster: ClusterDescription) => cluster.clusterId !== clusterId;
  while (!join && transport.identity === "" && !signal.aborted) {
    await setTimeout(BOOTSTRAP_CHECK_MS, undefined, { signal }).catch(() => {});
    if (transport.identity !== "" || signal.aborted) return;
    const other = await askAll(transport, peers, isOther);
    if (typeof other === "string") continue;
    return logger?.warn(
      `cannot bootstrap: a listed member is in the cluster "${other.clusterId}". To join it, run ` +
        "`flaredb member add` and restart with an empty data directory and --initial-cluster-state " +
        "existing. Otherwise use the same --initial-cluster and token on all members",
    );
  }
}

/** Returns the first accepted description, or else why each member failed. */
function askAll(
  transport: GrpcTransport,
  peers: readonly string[],
  accepts: (cluster: ClusterDescription) => boolean,
): Promise<ClusterDescription | string> {
  const attempts = peers.map(async (peer) => {
    const cluster = decode(await transport.discover(peer, REQUEST_MS));
    if (accepts(cluster)) return cluster;
    throw new Error(cluster.isCurrent ? `it is in "${cluster.clusterId}"` : "it has no quorum");
  });
  return Promise.any(attempts).catch(({ errors }: AggregateError) =>
    errors.map((error, at) =>
      `${peers[at]}: ${errorMessage(error).replace(/^Request to node 0 failed: /, "")}`
    )
      .join("; ")
  );
}

function decode(bytes: Uint8Array): ClusterDescription {
  const { clusterId, members, voters, current } = pb.ClusterDescription.decode(bytes);
  return {
    clusterId,
    members: members.map(({ nodeId, name, address }) => ({
      nodeId,
      name: name || undefined,
      address: isAddress(address) ? address : undefined,
    })),
    voters,
    isCurrent: current,
  };
}
