/**
 * `open`: a replicated state machine in one call, over the log in SQLite and the transport over gRPC. It
 * is `Node.open` with these parts; whoever brings others calls that.
 *
 * @module
 */

import {
  type Codec,
  type DurableStateMachine,
  type Member,
  Node,
  type NodeOptions,
  type RegionOptions,
  type StateMachine,
} from "../node/mod.ts";
import { checkInteger, ConfigError } from "../raft/mod.ts";
import { SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { isLocal } from "../transport/address.ts";
import { GrpcTransport, type TlsOptions } from "../transport/grpc/mod.ts";

/**
 * The largest `commandBytesMax`. While a larger command travels, heartbeats may come too late; and a leader
 * loses its place with an entry that no message can hold.
 */
const COMMAND_BYTES_BOUND = 16 * 1024 * 1024;

/** What `open` needs besides the state machine; the options of `NodeOptions` may be given too. */
export interface OpenNodeOptions
  extends
    Omit<NodeOptions, "nodeId" | "clusterId" | "localOnly" | "storage" | "transport" | "regions"> {
  /** This node: an integer from 1, which no other node of the cluster ever had. */
  readonly id: number;
  /** The name of the cluster, from 1 to 128 characters, the same on all its nodes. */
  readonly cluster: string;
  /** The folder of this node's data, on a local file system; created when missing. */
  readonly data: string;
  /**
   * The first members by id, and where their nodes listen for each other, `host:port`; the same on all. A
   * node that is not among them joins later: it waits until a member adds it (`Node.addLearner`).
   */
  readonly members: Readonly<Record<number, string>>;
  /** Where the others reach this node, `host:port`. Default: what `members` says. */
  readonly address?: string | undefined;
  /** Where this node listens, if that is elsewhere, as in a container: `0.0.0.0:7001`. Default: `address`. */
  readonly listen?: string | undefined;
  /** Mutual TLS between the nodes. Without it they must all be on this machine, unless `insecure`. */
  readonly tls?: TlsOptions | undefined;
  /**
   * Talk to other machines without encryption: whoever reaches the address can read and change everything.
   * Default false.
   */
  readonly insecure?: boolean;
}

/**
 * The options of `open` for a state machine in memory.
 *
 * @typeParam Command what is proposed and applied: bytes, or what `commands` takes.
 * @typeParam Result what `apply` returns for a command.
 */
export interface OpenOptions<Command = Uint8Array, Result = unknown> extends OpenNodeOptions {
  /** What is replicated. */
  readonly machine: StateMachine<Command, Result>;
  /** How commands become bytes, for objects `json()`. Default: they are bytes. */
  readonly commands?: Codec<Command> | undefined;
  /** How results are kept for client sessions. Default: sessions are refused. */
  readonly results?: Codec<Result> | undefined;
}

/** The options of `open` for a state machine with a disk of its own. */
export interface OpenDurableOptions<Result = unknown> extends OpenNodeOptions {
  /** What is replicated. */
  readonly machine: DurableStateMachine<Result>;
}

/**
 * Opens one node of a cluster that replicates a state machine.
 *
 * @returns the node, which takes commands at once: they wait until a majority runs, and in a new cluster
 *   until all its first members do. `Node.stopped` tells of a node that must not run, as it was removed
 *   or its disk is lost: `BootstrapError`.
 * @throws ConfigError when an option is invalid; what `SqliteNodeStorage.open` and `Node.open` throw.
 *
 * @example One node alone
 * ```ts
 * import { open } from "@flaredb/raft";
 *
 * let sum = 0;
 * const node = await open({
 *   id: 1,
 *   cluster: "sum",
 *   data: `${Deno.makeTempDirSync()}/1`,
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
  options: OpenOptions<Command, Result>,
): Promise<Node<Command, Result>>;
/** The same for a state machine with a disk of its own. */
export function open<Result>(
  options: OpenDurableOptions<Result>,
): Promise<Node<Uint8Array, Result>>;
export async function open(
  options: OpenNodeOptions & Pick<RegionOptions, "commands" | "results"> & {
    readonly machine: RegionOptions["stateMachine"];
  },
): Promise<Node> {
  const { id, cluster, data, machine, commands, results, tls, insecure, listen, ...rest } = options;
  checkInteger("id", id, 1);
  const { commandBytesMax = COMMAND_BYTES_BOUND } = rest.limits ?? {};
  checkInteger("limits.commandBytesMax", commandBytesMax, 1, COMMAND_BYTES_BOUND);
  const members = membersOf(options);
  const address = members.find(({ peerId }) => peerId === id)?.address;
  if (address === undefined) {
    throw new ConfigError(`address must be given, as node ${id} is not among the first members`);
  }
  const localOnly = tls === undefined && !insecure;
  if (localOnly && listen !== undefined && !isLocal(listen)) {
    throw new ConfigError(
      "listen must be on this machine, as nothing protects what nodes send each other: current value is " +
        `${listen}; give TLS, or allow it by name`,
    );
  }
  const identity = { clusterId: cluster, nodeId: id };
  const { logger } = rest;
  const transport = new GrpcTransport({
    ...identity,
    listen: listen ?? address,
    tls,
    insecure: tls === undefined,
    logger,
  });
  const storage = await SqliteNodeStorage.open({ directory: data, identity, logger });
  const join = !(id in options.members);
  return await Node.open({
    ...rest,
    ...identity,
    localOnly,
    storage,
    transport,
    regions: [{ stateMachine: machine, commands, results, members, join }],
  });
}

/** The first members, and this node with its own address. */
function membersOf({ id, members, address }: OpenNodeOptions): Member[] {
  const addresses = address === undefined ? members : { ...members, [id]: address };
  return Object.entries(addresses).map(([peerId, address]) => ({
    peerId: Number(peerId),
    address,
  }));
}
