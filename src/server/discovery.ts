/**
 * Lets a joining member learn the cluster ID and the node IDs from the peer port of any member.
 *
 * @module
 */

import { setTimeout } from "node:timers/promises";
import { errorMessage } from "../base/error_message.ts";
import { makePrivateDirectory } from "../base/files.ts";
import { type ClusterDescription, discover } from "../node/mod.ts";
import { SILENT_LOGGER } from "../raft/mod.ts";
import { GrpcTransport } from "../transport/grpc/mod.ts";
import { openCertificates } from "./certificates.ts";
import { ServerError } from "./errors.ts";
import { resolveOptions, type ServerOptions } from "./options.ts";

/** Timeout of one request in milliseconds. */
const REQUEST_MS = 4_000;

/** Delay between rounds of requests in milliseconds. */
const RETRY_MS = 500;

/** Time in milliseconds after which discovery fails. */
const DISCOVERY_MS = 60_000;

/** Interval in milliseconds at which a member that waits to bootstrap looks for another cluster. */
const BOOTSTRAP_CHECK_MS = 3_000;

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
  const { members, nodeId } = serverOptions;
  const peers = members.flatMap((member) => member.nodeId === nodeId ? [] : member.peer!);
  return await withTransport(serverOptions, async (transport) => {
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
  });
}

/** Runs `work` with a peer transport that is not started. The IDs in the options are placeholders. */
export async function withTransport<Result>(
  serverOptions: ServerOptions,
  work: (transport: GrpcTransport) => Promise<Result>,
): Promise<Result> {
  const options = resolveOptions({ ...serverOptions, logger: SILENT_LOGGER });
  const { clusterId: cluster, nodeId: id, peerListen: listen } = options;
  makePrivateDirectory(options.data);
  const certificates = await openCertificates(options, () => options.members);
  let transport: GrpcTransport | undefined;
  try {
    const { peerTls: tls } = certificates;
    transport = new GrpcTransport({ cluster, id, listen, tls, insecure: tls === undefined });
    return await work(transport);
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
    const cluster = await discover(transport, peer, {}, REQUEST_MS);
    if (accepts(cluster)) return cluster;
    throw new Error(cluster.current ? `it is in "${cluster.clusterId}"` : "it has no quorum");
  });
  return Promise.any(attempts).catch(({ errors }: AggregateError) =>
    errors.map((error, at) =>
      `${peers[at]}: ${errorMessage(error).replace(/^Request to node 0 failed: /, "")}`
    )
      .join("; ")
  );
}
