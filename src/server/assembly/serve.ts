/**
 * Server assembly: connects the Raft log, key-value store, peer transport and etcd API of one
 * member.
 *
 * @module
 */

import { join } from "node:path";
import { errorMessage, NodeAssembly, prepareDirectory } from "../../api/internal.ts";
import { type ClusterMember, EtcdServer, RequestLatency, Tracing } from "../etcd/mod.ts";
import { membershipOf, membersOf } from "../etcd/member/node_membership.ts";
import { KV_FILE, type KvOutcome, KvStore, STORE_VERSION } from "../kv/mod.ts";
import { type Logger, RaftError } from "../../api/raft.ts";
import { SqliteNodeStorage } from "../../api/storage_sqlite.ts";
import { GrpcTransport, type TlsOptions } from "../../api/transport_grpc.ts";
import {
  advertised,
  ifBound,
  publish,
  warnOfSchemeMismatch,
  warnOfUnreachable,
  withBoundPorts,
} from "./advertised.ts";
import { type OpenCertificates, openCertificates } from "./certificates.ts";
import { ElectionLog, MemberReports } from "../dashboard/member_reports.ts";
import { dashboardRoutes } from "../dashboard/routes.ts";
import { ServerError } from "./errors.ts";
import { autoJoinOf } from "./identity.ts";
import { toServerError } from "./membership.ts";
import { type ResolvedOptions, resolveOptions, type ServerOptions } from "./options.ts";
import { PeerProbe } from "./peer_probe.ts";
import { describeListeners, describeTrust, unprotectedListeners } from "./security.ts";
import { walCorruption } from "../backup/mod.ts";
import type { Node } from "../../api/node.ts";
import { urlsOf } from "../base/urls.ts";
import { JOIN_ADVICE, refuseEtcdDirectory } from "./advice.ts";

/** Maximum bytes added to a client request when it is encoded as a Raft command. */
const COMMAND_OVERHEAD_BYTES = 4096;

/** Addresses and lifecycle of a running server. */
export interface RunningServer {
  /**
   * Resolves with true once this member has caught up with a quorum and published its name, or with
   * false if it stops first.
   */
  readonly ready: Promise<boolean>;
  /** URLs of the client listeners with their bound ports, in the order of `clientListen`. */
  readonly clientUrls: readonly string[];
  /** URLs of the client HTTP listeners with their bound ports, in the order of `clientHttpListen`. */
  readonly clientHttpUrls: readonly string[];
  /** URLs of the peer listeners with their bound ports, in the order of `peerListen`. */
  readonly peerUrls: readonly string[];
  /** URLs of the metrics listeners with their bound ports, in the order of `metricsListen`. */
  readonly metricsUrls: readonly string[];
  /**
   * Resolves with the fatal error if the server fails, or undefined after a clean shutdown. After a
   * failure, call `stop()` to release the ports and files.
   */
  readonly stopped: Promise<RaftError | undefined>;
  /** Refuses new requests, gives accepted ones 5 s to finish, and closes the node. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Starts a member whose identity is known. Resolves once it is listening, possibly before a leader
 * is elected. Throws the errors of `startEtcd`.
 */
export async function serve(serverOptions: ServerOptions): Promise<RunningServer> {
  const options = resolveOptions(serverOptions);
  const { self, tls, logger } = options;
  refuseEtcdDirectory(options.data);
  const assembly = assemblyOf(options);
  prepareDirectory(options.data);
  const { members, isBarred } = assembly.names;
  const certificates = await openCertificates(options, members, isBarred);
  let node: Node | undefined;
  const stopping = new AbortController();
  let etcd: EtcdServer | undefined;
  const stop = async () => {
    stopping.abort();
    await etcd?.close();
    // The client port has drained. Only background work is left, which no client waits for.
    await node?.stop({ drainMs: 0 });
    certificates.close();
  };
  try {
    const opened = await openNode(assembly, options, certificates.peerTls);
    node = opened.node;
    requireAddresses(node);
    const own: OwnAddresses = {};
    etcd = await openApi(options, certificates, opened, assembly, own);
    const bound = { peer: opened.transport.addresses(), ...etcd.addresses() };
    own.address = withBoundPorts(self.address ?? [], options.peerListen, bound.peer);
    own.clientAddress = withBoundPorts(
      self.clientAddress ?? [],
      options.clientListen,
      bound.client,
    );
    void node.stopped.then(() => stopping.abort());
    logListeners(options, bound, certificates.cluster);
    const stored = node.members().find(({ nodeId }) => nodeId === options.nodeId);
    warnOfUnreachable(
      { peer: self.address, client: self.clientAddress ?? stored?.clientAddress },
      logger,
    );
    const peerUrls = urlsOf(bound.peer, tls.peer !== undefined);
    // `members` has the configured address, which the others do not dial until it is replicated.
    const records = opened.storage.region(node.status().regionId)?.members().records;
    const dialed = records?.find(({ nodeId }) => nodeId === options.nodeId) ?? stored;
    if (node.members().length > 1) warnOfSchemeMismatch(dialed?.address, peerUrls, logger);
    const published = { name: self.name, ...own, address: advertised(own.address) };
    const ready = publish(node, published, stopping.signal);
    // Tools that launch etcd wait for this log message.
    void ready.then((isReady) => isReady && logger.info("ready to serve client requests"));
    void ready.then(() => opened.probe.run(stopping.signal));
    return {
      ready,
      clientUrls: urlsOf(bound.client, tls.client !== undefined),
      clientHttpUrls: urlsOf(bound.http, tls.client !== undefined),
      peerUrls,
      metricsUrls: urlsOf(bound.metrics, tls.client !== undefined),
      stopped: Promise.race([
        opened.node.stopped.then((error) => toServerError(error, options)),
        opened.store.failed,
      ]),
      stop,
    };
  } catch (error) {
    await stop();
    // Prefer the node's own fatal error, such as its removal, over the failure that it caused.
    const fatal = await node?.stopped ?? (error instanceof RaftError ? error : undefined);
    throw toServerError(fatal, options) ?? error;
  }
}

/** Listen addresses with their bound ports. */
type BoundAddresses = Readonly<Record<"peer" | "client" | "http" | "metrics", readonly string[]>>;

/** This node's advertised addresses, where they depend on a bound port. */
interface OwnAddresses {
  address?: string;
  clientAddress?: string;
}

/** Lists the members, with this node's bound addresses even before they are replicated. */
function listMembers(node: Node, options: ResolvedOptions, own: OwnAddresses): ClusterMember[] {
  const { peer, client } = options.tls;
  return membersOf(node, options).map((member) => {
    if (member.nodeId !== options.nodeId) return member;
    // A wildcard peer address is listed, but never stored.
    const address = own.address ??
      (member.peerUrls.length === 0 ? options.self.address : undefined);
    return {
      ...member,
      ...(address && { peerUrls: urlsOf(address, peer !== undefined) }),
      ...(own.clientAddress && { clientUrls: urlsOf(own.clientAddress, client !== undefined) }),
    };
  });
}

function logListeners(options: ResolvedOptions, bound: BoundAddresses, cluster = "CLUSTER"): void {
  const { tls, logger } = options;
  const exposed = unprotectedListeners({
    tls,
    peerListen: bound.peer,
    clientListen: bound.client,
    clientHttpListen: bound.http,
    metricsListen: bound.metrics,
  });
  for (const text of exposed) logger.warn(`${text}: anyone who can reach it can connect`);
  const trust = describeTrust(tls, cluster, bound.peer, [...bound.client, ...bound.http]);
  if (trust !== undefined) logger.info(`TLS trust model ${trust}`);
  if (bound.http.length > 0) {
    logger.info(`serving HTTP clients on ${describeListeners(bound.http, tls, "client")}`);
  }
  if (bound.metrics.length > 0) {
    logger.info(`serving metrics on ${describeListeners(bound.metrics, tls, "client")}`);
  }
  logger.info(
    `serving clients on ${describeListeners(bound.client, tls, "client")}, ` +
      `peers on ${describeListeners(bound.peer, tls, "peer")}`,
  );
}

/** Describes the node to the library, which assembles it as it does for `open`. */
function assemblyOf(options: ResolvedOptions): NodeAssembly {
  const { nodeId: id, clusterId: cluster, data, members, tls, logger } = options;
  const { checkpointBytes } = checkpointLimits(id);
  return new NodeAssembly({
    id,
    cluster,
    data,
    storage: { open: (identity) => SqliteNodeStorage.open({ ...identity, data, checkpointBytes }) },
    members,
    backup: options.backup,
    keyPaths: [tls.peer, tls.peerClient, tls.client].flatMap((files) => files?.privateKey ?? []),
    logger,
  });
}

/** Opens the Raft node, and returns it with the components that it is assembled from. */
async function openNode(
  assembly: NodeAssembly,
  options: ResolvedOptions,
  tls: TlsOptions | undefined,
) {
  const { nodeId, clusterId, logger } = options;
  const transport = new GrpcTransport({
    cluster: clusterId,
    id: nodeId,
    listen: options.peerListen,
    ...(tls === undefined ? { insecure: true } : { tls }),
    logger,
    joinAdvice: JOIN_ADVICE,
  });
  const { storage, store } = await openData(assembly, options);
  const members = options.members.map(({ nodeId, name, address, clientAddress }) => ({
    peerId: nodeId,
    // A replica that loses its data finds its predecessor by name, even before that is published.
    ...(options.autoJoin && { name }),
    address: advertised(address),
    clientAddress: ifBound(clientAddress),
  }));
  const elections = new ElectionLog();
  const tracing = await openTracing(logger);
  const node = await assembly.openNode({
    transport: tracing?.transport(transport) ?? transport,
    regions: [{ machine: store, members, join: options.join }],
    awaitsClaims: isConfiguredForPeers(options),
    version: STORE_VERSION,
    holdVersion: options.holdVersion,
    autoJoin: options.autoJoin ? autoJoinOf(options) : undefined,
    tickMs: options.tickMs,
    electionTick: options.electionTick,
    heartbeatTick: options.heartbeatTick,
    leaderPriority: options.leaderPriority,
    compaction: options.compaction,
    checkIntervalMs: options.corruptCheckMs,
    limits: { commandBytesMax: options.requestBytesMax + COMMAND_OVERHEAD_BYTES },
    observer: Object.assign(elections, tracing?.observer),
    logger,
  });
  const requestLatency = new RequestLatency();
  const sources = { node, store, storage, requestLatency };
  const reports = new MemberReports({ ...sources, elections });
  const probe = new PeerProbe(node, transport);
  return { ...sources, transport, reports, tracing, probe };
}

/** Whether the settings give this member a fixed peer address, which a running cluster may list. */
function isConfiguredForPeers(options: ResolvedOptions): boolean {
  return (options.initialCluster ?? options.initialAdvertisePeerUrls) !== undefined &&
    options.peerListen.some((address) => ifBound(address) !== undefined);
}

/**
 * Enables tracing if an OpenTelemetry SDK is already registered, for example by `node --import`.
 */
async function openTracing(logger: Logger): Promise<Tracing | undefined> {
  if (!(Symbol.for("opentelemetry.js.api.1") in globalThis)) return undefined;
  try {
    return new Tracing(await import("@opentelemetry/api"));
  } catch (error) {
    logger.warn(`tracing is disabled: ${errorMessage(error)}`);
  }
}

/** Opens the Raft log and the store. */
async function openData(assembly: NodeAssembly, { nodeId: id, data, logger }: ResolvedOptions) {
  const storage = await assembly.openStorage() as SqliteNodeStorage;
  try {
    return { storage, store: openStore(data, id, logger) };
  } catch (error) {
    await storage.close();
    throw error;
  }
}

/**
 * Requires the address of at least one other member, from storage or the options. One suffices,
 * because the remaining addresses can be learned from the cluster.
 */
function requireAddresses(node: Node): void {
  const others = node.members().filter(({ peerId }) => peerId !== node.status().peerId);
  if (others.length === 0 || others.some(({ address }) => address !== undefined)) return;
  throw new ServerError(
    "PEER_ADDRESS_UNKNOWN",
    `the address of peer ${others[0].peerId} is neither stored nor configured`,
  );
}

/**
 * Returns the WAL checkpoint thresholds of the log and the store: 3, 4 or 5 store commit batches,
 * depending on the node ID. All members write the same data, so equal thresholds would stall them
 * simultaneously. Staggering cuts p99 put latency by a sixth with 256 clients.
 */
function checkpointLimits(nodeId: number) {
  const commits = 3 + nodeId % 3;
  return { checkpointRows: commits * 4096, checkpointBytes: commits * 1024 * 1024 };
}

/**
 * Opens the key-value store, with a warning if WAL corruption forces a replay from the Raft log.
 */
function openStore(data: string, nodeId: number, logger: Logger): KvStore {
  const corruption = walCorruption(join(data, KV_FILE));
  if (corruption !== undefined) {
    logger.warn(`store: ${corruption}; later writes will be replayed from the Raft log`);
  }
  return KvStore.open({ directory: data, ...checkpointLimits(nodeId) });
}

async function openApi(
  options: ResolvedOptions,
  certificates: OpenCertificates,
  components: Awaited<ReturnType<typeof openNode>>,
  assembly: NodeAssembly,
  own: OwnAddresses,
): Promise<EtcdServer> {
  const { node, store, transport, reports, requestLatency, tracing } = components;
  const { hostNames } = options.tls;
  const etcd = new EtcdServer({
    ...options,
    // The store is the node's only state machine, so every proposal yields a KvOutcome.
    node: node as Node<Uint8Array, KvOutcome>,
    store,
    counters: () => assembly.counters(certificates),
    durations: () => ({
      ...assembly.durations(),
      etcd_disk_backend_commit_duration_seconds: store.commitDurations,
    }),
    peers: () => components.probe.peers(),
    requestLatency,
    report: () => reports.encoded(),
    ...(options.ui && { paths: dashboardRoutes(options.ui, options.clusterId, node, reports) }),
    members: () => listMembers(node, options, own),
    membership: membershipOf(node, {
      ...options,
      ...(options.strictReconfigCheck !== false && {
        connectedMs: (nodeId) => transport.connectedMs(nodeId),
      }),
    }),
    listen: options.clientListen,
    httpListen: options.clientHttpListen,
    tls: certificates.clientTls,
    ...(hostNames && { hostNames }),
    clusterIdentity: () => transport.identity,
    clusterTimeMs: node.localReplica().wallMs,
    tracing,
    // As in etcd, a request may outlast an election.
    requestTimeoutMs: 5_000 + 2 * Math.max(1_000, options.electionTick * options.tickMs),
    // A lease must outlast an election, as in etcd.
    leaseTtlMin: Math.max(2, Math.ceil(1.5 * options.electionTick * options.tickMs / 1000)),
  });
  await etcd.start();
  return etcd;
}
