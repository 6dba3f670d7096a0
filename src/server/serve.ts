/**
 * Wires one node together: its storage and its key-value store in one folder, its peers over gRPC,
 * and the etcd API for its clients.
 *
 * @module
 */

import { join } from "node:path";
import { CallTimes, type Counters, EtcdServer, Tracing } from "../etcd/mod.ts";
import { KV_FILE, type KvOutcome, KvStore } from "../kv/mod.ts";
import { Node } from "../node/mod.ts";
import { type Logger, type RaftError, SILENT_LOGGER } from "../raft/mod.ts";
import { SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { CertificateFiles } from "../tls/mod.ts";
import { isWildcard } from "../transport/address.ts";
import { type Address, formatAddress } from "../cli/common/addresses.ts";
import { DiskSpaceWatch } from "./disk_space.ts";
import { CommandFailedError, errorMessage } from "../cli/common/errors.ts";
import { checkJoining } from "./join.ts";
import { livePage } from "./dashboard/routes.ts";
import { ElectionLog, ReportingTransport, reportOf } from "./dashboard/member_reports.ts";
import { explained, membershipOf, membersOf } from "./membership.ts";
import type { ServerOptions } from "./options.ts";
import type { ServerTls, TlsFiles } from "../cli/start/server_tls.ts";
import { logDamage } from "./verify.ts";

/** What a request may grow by on its way to becoming a command. */
const COMMAND_OVERHEAD_BYTES = 4096;

/** A node that runs. */
export interface RunningServer {
  /** Resolves when the node has stopped: with the error that stopped it, or undefined. */
  readonly stopped: Promise<RaftError | undefined>;
  /** Stops taking requests, then closes everything. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Opens the node and serves.
 *
 * @throws RaftError of the room that refuses: the data is in use, damaged or another's; an address is
 *   taken; an option does not fit.
 */
export async function serve(options: ServerOptions): Promise<RunningServer> {
  const logger = options.logger ?? SILENT_LOGGER;
  const certificates = openCertificates(options.tls, logger);
  const space = new DiskSpaceWatch(options.data, logger);
  let node: Node | undefined;
  try {
    const opened = await openNode(options, certificates.peer, logger);
    node = opened.node;
    requireAddresses(node);
    const etcd = await openApi(options, certificates, opened, space);
    const { client, peer, clientCertificates } = options.tls;
    logger.info(
      `serving clients on ${options.clientListen} (${
        describeReach(client, clientCertificates)
      }), ` +
        `peers on ${options.peerListen} (${describeReach(peer, true)})`,
    );
    return {
      stopped: Promise.race([
        opened.node.stopped.then((error) => explained(error, options)),
        opened.store.failed,
      ]),
      stop: async () => {
        space.stop();
        await etcd.close();
        await opened.node.stop();
        certificates.close();
      },
    };
  } catch (error) {
    space.stop();
    await node?.stop();
    certificates.close();
    // It may have found out already that it must not run.
    throw explained(await node?.stopped, options) ?? error;
  }
}

/** The certificates of a node, read again when their files change. */
interface OpenCertificates {
  readonly peer: CertificateFiles | undefined;
  readonly client: CertificateFiles | undefined;
  close(): void;
}

function openCertificates(tls: ServerTls, logger: Logger): OpenCertificates {
  const open = (files: TlsFiles | undefined) => files && new CertificateFiles({ ...files, logger });
  const peer = open(tls.peer);
  try {
    const client = open(tls.client);
    const close = (): void => {
      peer?.close();
      client?.close();
    };
    return { peer, client, close };
  } catch (error) {
    peer?.close();
    throw error;
  }
}

/** Who is served: encryption alone keeps nobody out. */
function describeReach(files: TlsFiles | undefined, withCertificates: boolean): string {
  if (files === undefined) return "plaintext, whoever reaches it";
  return withCertificates ? "TLS, with certificates" : "TLS, whoever reaches it";
}

/** A node that is open, with the parts it is made of. */
interface OpenParts {
  readonly node: Node;
  readonly store: KvStore;
  readonly storage: SqliteNodeStorage;
  readonly transport: ReportingTransport;
  readonly elections: ElectionLog;
  readonly callTimes: CallTimes;
  readonly tracing: Tracing | undefined;
}

async function openNode(
  options: ServerOptions,
  certificates: CertificateFiles | undefined,
  logger: Logger,
): Promise<OpenParts> {
  const { nodeId, clusterId } = options;
  const transport = new ReportingTransport({
    clusterId,
    nodeId,
    listen: options.peerListen,
    ...(certificates === undefined ? { insecure: true } : { tls: { certificates } }),
    logger,
  });
  const { storage, store } = await openData(options, transport, logger);
  const members = options.members.map(({ nodeId, peer, client }) => ({
    peerId: nodeId,
    address: reachable(peer),
    clientAddress: client && reachable(client),
  }));
  const elections = new ElectionLog();
  const tracing = await openTracing(logger);
  const node = await Node.open({
    nodeId,
    clusterId,
    storage,
    transport: tracing?.transport(transport) ?? transport,
    regions: [{ stateMachine: store, members, join: options.join }],
    tickMs: options.tickMs,
    electionTick: options.electionTicks,
    heartbeatTick: options.heartbeatTicks,
    compaction: options.compaction,
    limits: { commandBytesMax: options.requestBytesMax + COMMAND_OVERHEAD_BYTES },
    observer: Object.assign(elections, tracing?.observer),
    logger,
  });
  const callTimes = new CallTimes();
  const parts = { node, store, storage, transport, elections, callTimes, tracing };
  transport.report = () => reportOf(parts);
  return parts;
}

/** Traces go where an SDK was registered before this command, as by `node --import`. */
async function openTracing(logger: Logger): Promise<Tracing | undefined> {
  if (!(Symbol.for("opentelemetry.js.api.1") in globalThis)) return undefined;
  try {
    return new Tracing(await import("@opentelemetry/api"));
  } catch (error) {
    logger.warn(`calls are not traced: ${errorMessage(error)}`);
  }
}

/** What the others are told of an address; one where a node only listens leaves it at what they know. */
function reachable(address: Address): string | undefined {
  return isWildcard(address.host) ? undefined : formatAddress(address);
}

/** Opens the log and the store; a node that joins and has none asks the others first whether it may. */
async function openData(
  options: ServerOptions,
  transport: ReportingTransport,
  logger: Logger,
): Promise<{ storage: SqliteNodeStorage; store: KvStore }> {
  const { nodeId, clusterId, data } = options;
  let storage: SqliteNodeStorage | undefined;
  try {
    storage = await SqliteNodeStorage.open({
      directory: data,
      identity: { clusterId, nodeId },
      writer: options.storageWriter,
      checkpointBytes: checkpointLimits(nodeId).checkpointBytes,
      logger,
    });
    if (options.join && storage.bootstrapRecord() === undefined) {
      await checkJoining(options, transport, logger);
    }
    return { storage, store: openStore(data, nodeId, logger) };
  } catch (error) {
    await storage?.close();
    await transport.close();
    throw error;
  }
}

/**
 * Refuses to go on where neither the data nor the options say where any other member is. One that is
 * known is enough: the log may bring the others, and whoever is known can be asked.
 */
function requireAddresses(node: Node): void {
  const others = node.members().filter(({ peerId }) => peerId !== node.status().peerId);
  if (others.length === 0 || others.some(({ address }) => address !== undefined)) return;
  throw new CommandFailedError(
    `neither the data nor --members says where peer ${others[0].peerId} listens: give --members`,
  );
}

/**
 * After how much the log, and the store, write a checkpoint. Members write the same. So that they do not stop
 * for it at the same moment, it is three, four or five times what the store commits at once: with 256 clients
 * the slowest of a hundred puts takes a sixth less time.
 */
function checkpointLimits(nodeId: number) {
  const commits = 3 + nodeId % 3;
  return { checkpointRows: commits * 4096, checkpointBytes: commits * 4 * 1024 * 1024 };
}

/** Opens the store; what its write-ahead log has lost is told, as the node applies it anew. */
function openStore(data: string, nodeId: number, logger: Logger): KvStore {
  const damage = logDamage(join(data, KV_FILE));
  if (damage !== undefined) {
    logger.warn(`store: ${damage}); what follows is dropped, and applied anew from the node's log`);
  }
  return KvStore.open({ directory: data, ...checkpointLimits(nodeId) });
}

/** What the parts of a node have counted: each by the part, and what it counts. */
function countersOf(
  { node, storage, transport, elections: { leaderChanges } }: OpenParts,
  { peer, client }: OpenCertificates,
  { freePart }: DiskSpaceWatch,
): Counters {
  const { counters, nodeCounters } = node.status();
  const transactionSeconds = storage.commitDurations().latestMedian;
  const parts = {
    node: {
      ...nodeCounters,
      leaderChanges,
      unixMsNow: Date.now(),
      ...(freePart !== undefined && { diskPercentLeft: Math.floor(100 * freePart) }),
    },
    peer: counters,
    storage: {
      ...storage.counters(),
      ...(transactionSeconds !== undefined && {
        transactionMsNow: Math.round(1000 * transactionSeconds),
      }),
    },
    transport: transport.counters(),
    certificates: {
      ...(peer && { peerDaysLeft: peer.daysLeft }),
      ...(client && { clientDaysLeft: client.daysLeft }),
    },
  };
  return Object.fromEntries(
    Object.entries(parts).flatMap(([part, counts]) =>
      Object.entries(counts).map(([name, count]) => [`${part}.${name}`, count])
    ),
  );
}

async function openApi(
  options: ServerOptions,
  certificates: OpenCertificates,
  parts: OpenParts,
  space: DiskSpaceWatch,
): Promise<EtcdServer> {
  const { node, store, transport, callTimes, tracing } = parts;
  const { clientCertificates, clientNames, hostNames } = options.tls;
  const etcd = new EtcdServer({
    // The store is the node's only state machine, so its results are those of the store.
    node: {
      propose: (command, call) => node.propose<KvOutcome>(command, call),
      read: (call) => node.read(call),
      transferLeader: (nodeId, call) => node.transferLeader(nodeId, call),
      status: () => node.status(),
      openSessionId: (call) => node.openSessionId(call),
      closeSessionId: (id, call) => node.closeSessionId(id, call),
    },
    store,
    counters: () => countersOf(parts, certificates, space),
    durations: () => ({
      etcd_disk_wal_fsync_duration_seconds: parts.storage.commitDurations(),
      etcd_disk_backend_commit_duration_seconds: store.commitDurations,
    }),
    callTimes,
    ...(options.ui && { paths: livePage(options.ui, options.clusterId, node, transport) }),
    clusterId: options.clusterId,
    members: () => membersOf(node, options),
    membership: membershipOf(node, options),
    listen: options.clientListen,
    tls: certificates.client === undefined ? "insecure" : {
      certificates: certificates.client,
      clientCertificates: clientCertificates ? "required" : "none",
      ...(clientNames && { clientNames }),
    },
    ...(hostNames && { hostNames }),
    requestBytesMax: options.requestBytesMax,
    txnOperationsMax: options.txnOperationsMax,
    quotaBackendBytes: options.quotaBackendBytes,
    autoCompaction: options.autoCompaction,
    corruptCheckMs: options.corruptCheckMs,
    watchProgressMs: options.watchProgressMs,
    authToken: options.authToken,
    authTokenTtlMs: options.authTokenTtlMs,
    tracing,
    // A lease must outlast an election, as in etcd.
    leaseTtlMin: Math.max(2, Math.ceil(1.5 * options.electionTicks * options.tickMs / 1000)),
    logger: options.logger,
  });
  await etcd.start();
  return etcd;
}
