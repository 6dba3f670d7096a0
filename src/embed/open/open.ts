/**
 * Opens a replicated state machine, by default with SQLite log storage and the gRPC transport.
 *
 * @module
 */

import { checkOptionNames, pickOptions } from "../../base/option_names.ts";
import { type MetricsRegistry, PROCESS_WARNINGS } from "../monitor/mod.ts";
import { SHARED_OPTIONS } from "../../node/contract/options.ts";
import type {
  Codec,
  DurableStateMachine,
  Member,
  Node,
  NodeOptions,
  Placement,
  RegionOptions,
  ReplicaFactory,
  ReplicaId,
  StateMachine,
} from "../../node/mod.ts";
import { checkInteger, ConfigError, mapLogger, type OptionTable } from "../../raft/mod.ts";
import { endpointsOf, isLocal } from "../../base/address.ts";
import type { NodeStorage } from "../../storage/mod.ts";
import type { Transport } from "../../transport/contract.ts";
import { GrpcTransport, type TlsOptions } from "../../transport/grpc/mod.ts";
import type { ContinuousBackupOptions } from "../shipping/mod.ts";
import { namedReplica } from "./names.ts";
import { type AdminPort, Monitoring } from "./monitoring.ts";
import { NodeAssembly } from "./assembly.ts";
import {
  checkStorageOptions,
  checkTransportFactory,
  requireDiscovery,
  type StorageProvider,
  type TransportFactory,
  type TransportSettings,
} from "./providers.ts";
import { PredecessorWait } from "./predecessor.ts";
import { StoredIdentity } from "./stored_identity.ts";

/**
 * Upper bound on `commandBytesMax`. Larger commands can delay heartbeats, and an entry above the
 * peer message limit cannot be replicated, which deposes the leader.
 */
const COMMAND_BYTES_BOUND = 16 * 1024 * 1024;

/**
 * Options for `open`, apart from the state machine. Includes the tuning options of `NodeOptions`.
 */
export interface OpenNodeOptions extends
  Omit<
    NodeOptions,
    | "id"
    | "cluster"
    | "localOnly"
    | "awaitsClaims"
    | "autoJoin"
    | "storage"
    | "transport"
    | "regions"
    | "replicas"
    | "nodes"
  > {
  /**
   * Member name of up to 253 characters, not all digits, such as a pod's. Node IDs are then assigned internally.
   * Or a node ID: a positive integer that no other node of the cluster has ever used.
   */
  readonly id: number | string;
  /** Cluster name, 1 to 128 characters. Must be the same on all nodes. */
  readonly cluster: string;
  /**
   * Data directory, on a local file system. Created if missing. Required unless `storage` is set,
   * which makes it only the directory whose free space and permissions are monitored.
   */
  readonly data?: string | undefined;
  /**
   * Custom storage for the log and snapshots. See `docs/library/assembling.md`.
   * @default SQLite and snapshot files in `data`
   */
  readonly storage?: StorageProvider | undefined;
  /**
   * Creates a custom peer transport, which the node starts and closes. A named node that has to ask
   * for its ID calls it twice, and closes the first transport before it creates the second.
   * @default a `GrpcTransport`
   */
  readonly transport?: TransportFactory | undefined;
  /**
   * Peer addresses (`host:port`) of the initial members, by name or ID. Must be the same on all nodes. A
   * node that is not listed waits until a member adds it with `Node.addLearner`.
   */
  readonly members: Readonly<Record<number | string, string>>;
  /**
   * Automatic membership: a node without data waits in `open` until it can join the cluster or
   * replace its former self. Only `initCluster` creates the cluster. Requires names, and either
   * `tls` with the `"flaredb"` trust model or `insecure`. Must be set on all nodes. See
   * `docs/server/membership.md`.
   * @default false
   */
  readonly autoJoin?: boolean | undefined;
  /**
   * Makes the first `open` of a sole initial member, new or restored, listen for 2.5 election
   * timeouts. If a running cluster lists it as a member, `open` rejects with `DISK_LOST` instead of
   * starting a second cluster. Disable it for a node that will never have peers, as in a test.
   *
   * @default true, unless the member's port is 0 or `clock` is set
   */
  readonly awaitsClaims?: boolean | undefined;
  /**
   * Milliseconds to wait for another process to release the storage, or `Infinity`. For process
   * managers that start the new process before they stop the old one. See `docs/library/restarts.md`.
   * @default 0
   */
  readonly lockTimeoutMs?: number | undefined;
  /** Interrupts `open` while it waits for the storage's lock, or for a named node's ID. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Peer address (`host:port`) to advertise to other nodes.
   * @default this node's entry in `members`
   */
  readonly address?: string | undefined;
  /**
   * Address to bind, such as `0.0.0.0:7001` in a container.
   * @default `address`
   */
  readonly listen?: string | undefined;
  /**
   * Mutual TLS between nodes. Required for non-loopback addresses unless `insecure` is set.
   * @default no TLS
   */
  readonly tls?: TlsOptions | undefined;
  /**
   * Allows non-loopback peer traffic without TLS, and `autoJoin` without certificates that are bound
   * to names. Any caller that the peer port accepts can then read and modify all data.
   * @default false
   */
  readonly insecure?: boolean;
  /**
   * prom-client registry that exports the node's metrics until it stops, with the labels
   * `raft_cluster` and `raft_node`, which is `id`.
   * @default no metrics
   */
  readonly metrics?: MetricsRegistry | undefined;
  /**
   * Port for the `flaredb` CLI, health checks and metrics. See `flaredb/admin`.
   * @default no admin port
   */
  readonly admin?: AdminPort | undefined;
  /**
   * Continuous backup to a directory that all members share, or to `s3://bucket/prefix`. Set it on
   * all members. See `docs/library/continuous-backup.md`.
   * @default no backup
   */
  readonly backup?: string | ContinuousBackupOptions | undefined;
}

/**
 * Options for `open` with an in-memory state machine.
 *
 * @typeParam Command Command type: bytes, or the value type of the `commands` codec.
 * @typeParam Result Return type of `apply`.
 */
export interface OpenOptions<Command = Uint8Array, Result = unknown> extends OpenNodeOptions {
  /** The state machine to replicate. */
  readonly machine: StateMachine<Command, Result>;
  /**
   * Command codec, such as `json()`.
   * @default commands are raw bytes
   */
  readonly commands?: Codec<Command> | Codec | undefined;
  /**
   * Codec for results cached by client sessions.
   * @default client sessions are disabled
   */
  readonly results?: Codec<Result> | Codec | undefined;
}

/**
 * Requires codecs that accept the state machine's values. The options alone accept any `Codec`, so
 * that an untyped `json()` does not widen the inferred types to `unknown`.
 * @ignore
 */
export type Encodes<Command, Result> = {
  readonly commands?: { readonly encode: (command: Command) => Uint8Array } | undefined;
  readonly results?: { readonly encode: (result: Result) => Uint8Array } | undefined;
};

/** Options for `open` with a state machine that persists its own state. */
export interface OpenDurableOptions<Command = Uint8Array, Result = unknown>
  extends OpenNodeOptions {
  /**
   * The state machine to replicate, or a function that opens it once the storage is locked. With
   * `lockTimeoutMs`, use the function: until then, the previous process still changes the state.
   */
  readonly machine:
    | DurableStateMachine<Command, Result>
    | (() => DurableStateMachine<Command, Result> | Promise<DurableStateMachine<Command, Result>>);
}

/** The option names of `open`. */
export const OPEN_OPTIONS = {
  ...SHARED_OPTIONS,
  data: true,
  storage: true,
  transport: true,
  members: true,
  autoJoin: true,
  awaitsClaims: true,
  lockTimeoutMs: true,
  signal: true,
  address: true,
  listen: true,
  tls: true,
  insecure: true,
  metrics: true,
  admin: true,
  backup: true,
  machine: true,
  commands: true,
  results: true,
} satisfies OptionTable<OpenOptions>;

const {
  initialNodes: _initialNodes,
  autoJoin: _autoJoin,
  backup: _backup,
  ...COMMON_OPTIONS
} = OPEN_OPTIONS;
const MULTI_REGION_OPTIONS = {
  ...COMMON_OPTIONS,
  destroy: true,
} satisfies OptionTable<OpenMultiRegionOptions>;

/**
 * Opens one node of a cluster that replicates a state machine.
 *
 * The node accepts proposals immediately. They wait until a quorum is running or, in a new cluster,
 * until all initial members are. If the node was removed or has lost its data, `Node.stopped`
 * reports a `BootstrapError`. A named node without data first waits for its ID, unless it is an
 * initial member and `autoJoin` is off.
 *
 * The node owns the state machine and closes it when it stops or fails to open.
 *
 * Warnings about the runtime, file permissions, disk space and certificate expiry go to `logger`
 * or, without one, to `process.emitWarning`.
 *
 * @throws ConfigError if an option is invalid. Errors from the storage, the transport and
 * `Node.open` are passed on.
 * @throws BackupError `RESTORE_REQUIRED` if `data` holds an unfinished restore or recovery.
 * @throws VersionError if `version` is too old to join the cluster, or the reason of `signal`.
 * @throws ListenError if the admin port cannot be bound.
 *
 * @example A single-node cluster
 * ```ts
 * import { mkdtempSync } from "node:fs";
 * import { tmpdir } from "node:os";
 * import { open } from "@flaredb/raft";
 *
 * let sum = 0;
 * const node = await open({
 *   id: 1,
 *   cluster: "sum",
 *   data: mkdtempSync(`${tmpdir()}/raft-`),
 *   members: { 1: "127.0.0.1:17391" },
 *   machine: {
 *     apply: (command) => sum += command[0],
 *     snapshot: () => Uint8Array.of(sum),
 *     restore: (state) => void (sum = state[0]),
 *   },
 * });
 * const { result } = await node.propose(Uint8Array.of(5));
 * if (result !== 5) throw new Error(`found ${result}`);
 * await node.stop();
 * ```
 */
export function open<Command = Uint8Array, Result = unknown>(
  options: OpenOptions<Command, Result> & NoInfer<Encodes<Command, Result>>,
): Promise<Node<Command, Result>>;
/** Opens one node of a cluster whose state machine persists its own state. */
export function open<Command = Uint8Array, Result = unknown>(
  options: OpenDurableOptions<Command, Result>,
): Promise<Node<Command, Result>>;
export async function open(options: AnyOpenOptions): Promise<Node> {
  const { machine: given, commands, results } = options;
  const prepared = await prepareNode(options, OPEN_OPTIONS).catch(async (error) => {
    // The caller has handed the machine over and will not close it. `Node.open` does so from here on.
    if (typeof given !== "function") {
      await Promise.allSettled([Promise.resolve().then(() => given.close?.())]);
    }
    throw error;
  });
  const { members, join, transport, storage } = prepared;
  let machine: RegionOptions["machine"];
  try {
    machine = typeof given === "function" ? await given() : given;
  } catch (error) {
    await Promise.allSettled([transport.close(), storage.close()]);
    throw error;
  }
  return await startNode(prepared, { regions: [{ machine, commands, results, members, join }] });
}

/** The options of either overload of `open`. */
type AnyOpenOptions = OpenNodeOptions & Pick<RegionOptions, "commands" | "results"> & {
  readonly machine:
    | RegionOptions["machine"]
    | (() => RegionOptions["machine"] | Promise<RegionOptions["machine"]>);
};

/**
 * Options for `openMultiRegion`. `members` lists the initial nodes of the cluster. An unlisted node
 * joins through them. The others learn its address from `Node.addNode` or from a region's member
 * list.
 */
export interface OpenMultiRegionOptions<
  Command = Uint8Array,
  Result = unknown,
  Machine = StateMachine<Command, Result>,
> extends
  Omit<OpenNodeOptions, "initialNodes" | "id" | "autoJoin" | "backup">,
  Pick<OpenOptions<Command, Result>, "commands" | "results">,
  Pick<ReplicaFactory, "destroy"> {
  /** Node ID: a positive integer that no other node of the cluster has ever used. */
  readonly id: number;
  /**
   * Opens a replica's state machine, for `Node.createRegion` and again at each start. It must be
   * empty the first time. If it throws at a start, the other regions run; see `Node.summary`.
   */
  readonly machine: (replica: ReplicaId) => Machine | Promise<Machine>;
}

/**
 * Opens a node that hosts many regions (Raft groups), at first none. Add them with
 * `Node.createRegion`, and pass `regionId` with each request. Idle regions send no messages. See
 * `docs/library/regions.md`, and `open` for errors and warnings.
 *
 * @example
 * ```ts
 * import { mkdtempSync } from "node:fs";
 * import { tmpdir } from "node:os";
 * import { openMultiRegion } from "@flaredb/raft";
 *
 * await using node = await openMultiRegion({
 *   id: 1,
 *   cluster: "tenants",
 *   data: mkdtempSync(`${tmpdir()}/raft-`),
 *   members: { 1: "127.0.0.1:17391" },
 *   machine: ({ regionId }) => ({
 *     apply: () => regionId,
 *     snapshot: () => new Uint8Array(),
 *     restore() {},
 *   }),
 * });
 * await node.createRegion({ regionId: 7, members: [{ peerId: 1 }] });
 * const { result } = await node.propose(Uint8Array.of(5), { regionId: 7 });
 * if (result !== 7) throw new Error(`found ${result}`);
 * ```
 */
export function openMultiRegion<Command = Uint8Array, Result = unknown>(
  options: OpenMultiRegionOptions<Command, Result> & NoInfer<Encodes<Command, Result>>,
): Promise<Node<Command, Result>>;
/** Opens a node that hosts many regions whose state machines persist their own state. */
export function openMultiRegion<Command = Uint8Array, Result = unknown>(
  options: OpenMultiRegionOptions<never, never, DurableStateMachine<Command, Result>>,
): Promise<Node<Command, Result>>;
export async function openMultiRegion(
  options:
    & Omit<
      OpenMultiRegionOptions<never, never, RegionOptions["machine"]>,
      "commands" | "results"
    >
    & Pick<RegionOptions, "commands" | "results">,
): Promise<Node> {
  const { machine, commands, results, destroy } = options;
  if (typeof machine !== "function") {
    throw new ConfigError("machine must be a function that returns a replica's state machine");
  }
  if ("backup" in options) {
    throw new ConfigError(
      "a multi-region node has no continuous backup: call saveBackup() for each region",
    );
  }
  checkInteger("id", options.id, 1);
  const open = async (replica: ReplicaId) => ({
    machine: await machine(replica),
    commands,
    results,
  });
  const prepared = await prepareNode(options, MULTI_REGION_OPTIONS);
  const { members } = prepared;
  return await startNode(prepared, {
    regions: [],
    replicas: { open, destroy },
    nodes: Object.fromEntries(members.map(({ peerId, address }) => [peerId, address!])),
    initialNodes: Object.keys(options.members).map(Number),
  });
}

/** A node that lacks only its state machines. */
interface PreparedNode {
  readonly options: OpenNodeOptions;
  readonly assembly: NodeAssembly;
  readonly storage: NodeStorage;
  readonly transport: Transport;
  readonly monitoring: Monitoring;
  readonly members: readonly Member[];
  readonly join: boolean;
  readonly autoJoin: NodeOptions["autoJoin"];
  readonly localOnly: boolean;
}

/**
 * Validates the options, finds the node's ID, creates the transport and opens the storage.
 *
 * @param names The accepted option names.
 */
async function prepareNode(
  given: OpenNodeOptions & { readonly machine: unknown },
  names: object,
): Promise<PreparedNode> {
  checkOptionNames(given, names);
  const name = typeof given.id === "string" && /\D/.test(given.id) ? given.id : undefined;
  const prefix = `${name ?? `node ${given.id}`}: `;
  const options = {
    ...given,
    logger: given.logger && mapLogger(given.logger, (text) => prefix + text),
  };
  const { cluster, data, storage, tls, insecure, listen, logger, admin } = options;
  const { commandBytesMax = COMMAND_BYTES_BOUND } = options.limits ?? {};
  checkInteger("limits.commandBytesMax", commandBytesMax, 1, COMMAND_BYTES_BOUND);
  const localOnly = tls === undefined && !insecure;
  if (localOnly && listen !== undefined && !isLocal(listen)) {
    throw new ConfigError(
      "listen must be a loopback address without TLS: current value is " +
        `${listen}; set tls, or set insecure to allow plaintext`,
    );
  }
  const replica = name === undefined ? undefined : namedReplica(name, options, localOnly);
  const numbered = replica ? undefined : placeById(options);
  const bindsNames = tls !== undefined && (tls.trust ?? "flaredb") === "flaredb";
  if (options.autoJoin && !bindsNames && !insecure) {
    throw new ConfigError(
      "autoJoin would admit any caller of the peer port as a member: set tls with the " +
        '"flaredb" trust model, which binds certificates to names, or set insecure',
    );
  }
  checkStorageOptions(options, replica !== undefined);
  const { transport: createTransport = (settings) => new GrpcTransport(settings) } = options;
  checkTransportFactory(createTransport);
  const wait = new PredecessorWait(options);
  const monitoring = new Monitoring(options);
  const settingsOf = (
    { nodeId: id, members }: Placement,
    names: NodeAssembly["names"] = { members: () => members, isBarred: () => false },
  ): TransportSettings => ({
    id,
    cluster,
    listen: listen ?? members.find(({ nodeId }) => nodeId === id)!.address!,
    tls: tls && replica ? { names: { cluster, ...names }, ...tls } : tls,
    insecure: tls === undefined,
    logger,
  });
  const place = async () =>
    await (await StoredIdentity.read(options)).place(
      replica!,
      { ...options, hasTls: tls !== undefined, isMachineOpen: typeof given.machine !== "function" },
      (placeholder) => createTransport({ ...settingsOf(placeholder), logger: undefined }),
    );
  // A predecessor that is still waiting for its ID holds the peer port, but no lock.
  const placement = numbered ?? await wait.retry(place, ({ code }) => code === "LISTEN_FAILED");
  const { nodeId: id, join } = placement;
  const members = placement.members.map((member) =>
    admin && member.nodeId === id ? { ...member, clientAddress: admin.address } : member
  );
  const assembly = new NodeAssembly({
    id,
    cluster,
    data,
    storage,
    members,
    backup: options.backup,
    keyPaths: monitoring.keyPaths,
    logger: logger ?? PROCESS_WARNINGS,
  });
  const transport = await createTransport(settingsOf(placement, assembly.names));
  if (options.autoJoin) await requireDiscovery(transport);
  const autoJoin = options.autoJoin ? replica : undefined;
  try {
    const storage = await wait.retry(() => assembly.openStorage());
    return {
      options,
      assembly,
      storage,
      transport,
      monitoring,
      members,
      join,
      autoJoin,
      localOnly,
    };
  } catch (error) {
    await Promise.allSettled([transport.close()]);
    throw error;
  }
}

/** Opens the node, which then owns the state machines of `hosted`, and starts its monitoring. */
async function startNode(
  { options, assembly, transport, monitoring, members, autoJoin, localOnly }: PreparedNode,
  hosted: Pick<NodeOptions, "regions" | "replicas" | "nodes" | "initialNodes">,
): Promise<Node> {
  const node = await assembly.openNode({
    ...pickOptions(options, SHARED_OPTIONS),
    autoJoin,
    localOnly,
    // No cluster can list a port that is chosen at each start. A custom clock may not advance while
    // `open` is pending.
    awaitsClaims: options.awaitsClaims ?? (options.clock === undefined &&
      members.every(({ address }) => endpointsOf(address ?? []).every(({ port }) => port !== 0))),
    transport,
    ...hosted,
    onStop: async () => {
      await monitoring.stop();
      await options.onStop?.();
    },
  });
  try {
    await monitoring.start({ node, assembly, transport, isMultiRegion: "replicas" in hosted });
  } catch (error) {
    await node.stop();
    throw error;
  }
  return node;
}

/** Returns the placement of a node whose options contain node IDs. */
function placeById({ id, cluster, members, address, autoJoin }: OpenNodeOptions): Placement {
  const nodeId = id as number;
  checkInteger("id", nodeId, 1);
  if (autoJoin) {
    throw new ConfigError(
      `autoJoin assigns node IDs, so id must be a name: current value is ${id}`,
    );
  }
  const addresses = address === undefined ? members : { ...members, [id]: address };
  if (addresses[id] === undefined) {
    throw new ConfigError(`address is required because node ${id} is not an initial member`);
  }
  const list = Object.entries(addresses)
    .map(([key, address]) => ({ peerId: Number(key), nodeId: Number(key), address }));
  return { cluster, nodeId, members: list, join: !(id in members) };
}
