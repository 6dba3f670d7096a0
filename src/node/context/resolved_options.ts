/**
 * Validation and defaults of node options.
 *
 * @module
 */

import { checkOptionNames } from "../../base/option_names.ts";
import { applyOptionTable, checkInteger, ConfigError } from "../../raft/mod.ts";
import { checkReachable, isLocal } from "../../base/address.ts";
import { checkCompaction, type CheckedCompaction } from "../log_compaction/policy.ts";
import { MemoryMachine } from "../region/memory_machine.ts";
import type { Placement } from "../region/recovery.ts";
import {
  type Member,
  MEMBER_OPTIONS,
  NODE_OPTIONS,
  type NodeOptions,
  REGION_OPTIONS,
  type RegionOptions,
  type ReplicaMachine,
} from "../contract/options.ts";
import { unpredictableSeed } from "../common/random.ts";
import { checkLimits } from "../contract/limits.ts";
import { Peer } from "../peer/peer.ts";
import type { PeerOptions } from "../contract/peer_options.ts";
import { NODE_REGION_ID } from "../../transport/contract.ts";
import type { SessionLimits } from "../sessions/limits.ts";
import type { SnapshotStore } from "../../storage/snapshot_store.ts";
import type { Codec, DurableStateMachine } from "../contract/state_machine.ts";
import { NAME_LENGTH_MAX } from "../../base/member_name.ts";
import { OBSERVER_METHODS } from "../contract/observer.ts";

/** A replica's state machine, adapted to the durable interface. */
export interface CheckedMachine {
  readonly stateMachine: DurableStateMachine;
  /** Command codec, or undefined if commands are raw bytes. */
  readonly commands: Codec | undefined;
}

/** Options for a region with defaults applied. */
export interface CheckedRegion extends Placement, CheckedMachine {}

/** Key of the internal option through which the simulator supplies `NodeInternals`. */
export const INTERNALS: unique symbol = Symbol("node internals");

/** Settings that only the simulator overrides. */
export interface NodeInternals {
  /** See `ELECTIONS_MAX`. */
  readonly electionsMax: number;
  /** Returns an unpredictable integer from 0 to 2^48-1. */
  readonly entropy: () => number;
  /** Overrides the client session limits. */
  readonly sessionLimits: SessionLimits | undefined;
  /** Creates a replica's peer. The simulator observes its effects. */
  readonly createPeer: (options: PeerOptions) => Peer;
}

type Timing = "tickMs" | "electionTick" | "heartbeatTick" | "requestTimeoutMs" | "checkIntervalMs";
type Defaulted = Timing | "snapshotSendsMax" | "quiesce" | "logger" | "seed" | "clock";

/** Options for a node with defaults applied. */
export interface CheckedNodeOptions extends NodeInternals, Required<Pick<NodeOptions, Defaulted>> {
  readonly nodeId: number;
  readonly snapshots: SnapshotStore;
  readonly compaction: CheckedCompaction;
  readonly regions: readonly CheckedRegion[];
}

/**
 * Maximum concurrent elections per node, excluding regions with waiting requests. Also limits the
 * quiesced leaders that are woken per tick.
 */
export const ELECTIONS_MAX = 64;

/**
 * Validates node options and fills in defaults. The Raft core validates its own options.
 *
 * @throws ConfigError if an option is invalid.
 */
export function checkNodeOptions(
  options: NodeOptions & { readonly [INTERNALS]?: NodeInternals },
): CheckedNodeOptions {
  checkOptionNames(options, NODE_OPTIONS);
  checkObserver(options.observer);
  const { id: nodeId, storage, cluster } = options;
  const values = applyOptionTable(options, NODE_OPTIONS);
  if (storage.identity.id !== nodeId) {
    throw new ConfigError(
      `id must be ${storage.identity.id} to match the storage: current value is ${nodeId}`,
    );
  }
  if (cluster !== undefined && storage.identity.cluster !== cluster) {
    throw new ConfigError(
      `cluster must be "${storage.identity.cluster}" to match the storage: ` +
        `current value is "${cluster}"`,
    );
  }
  if (typeof storage.openSnapshots !== "function") {
    throw new ConfigError("storage.openSnapshots must be a function that returns a SnapshotStore");
  }
  if (storage.directory !== undefined && typeof storage.directory?.openBackup !== "function") {
    throw new ConfigError(
      `storage.directory must be a DataDirectory: current value is ${storage.directory}; ` +
        "pass the path to new DataDirectory()",
    );
  }
  for (const [id, address] of Object.entries(options.nodes ?? {})) {
    checkInteger("each key of nodes", Number(id), 1);
    checkMemberAddresses(`nodes[${id}] `, { address }, options.localOnly);
  }
  const { replicas } = options;
  if (replicas !== undefined && typeof replicas?.open !== "function") {
    throw new ConfigError("replicas.open must be a function that returns a state machine");
  }
  if (typeof values.holdVersion !== "boolean") {
    throw new ConfigError(`holdVersion must be a boolean: current value is ${options.holdVersion}`);
  }
  const regions = checkRegions(options);
  if (options.autoJoin !== undefined && options.quiesce) {
    throw new ConfigError("autoJoin needs heartbeats to tell which members respond: unset quiesce");
  }
  const { heartbeatTick, electionTick } = values;
  if (regions.length === 0) {
    // `Peer` validates these options. A node without regions has none, so it would accept bad
    // values and fail only when its first region is created.
    checkInteger("electionTick", electionTick, heartbeatTick + 1);
    checkLimits(options.limits);
  }
  return {
    nodeId,
    snapshotSendsMax: values.snapshotSendsMax,
    compaction: checkCompaction(options.compaction),
    regions,
    quiesce: options.quiesce ?? (replicas !== undefined || regions.length > 1),
    electionsMax: ELECTIONS_MAX,
    tickMs: values.tickMs,
    electionTick,
    heartbeatTick,
    requestTimeoutMs: values.requestTimeoutMs,
    logger: values.logger,
    seed: options.seed ?? unpredictableSeed(),
    clock: values.clock,
    entropy: unpredictableSeed,
    sessionLimits: undefined,
    checkIntervalMs: values.checkIntervalMs,
    snapshots: storage.openSnapshots(),
    createPeer: (peerOptions) => new Peer(peerOptions),
    ...options[INTERNALS],
  };
}

/** Rejects a misspelled method. Observers may hold state, and class instances other methods too. */
function checkObserver(observer: NodeOptions["observer"]): void {
  if (observer?.constructor !== Object) return;
  const methods = Object.entries(observer).filter(([, value]) => typeof value === "function");
  checkOptionNames(Object.fromEntries(methods), OBSERVER_METHODS, "observer");
}

function checkRegions({ regions, replicas, id: nodeId, localOnly }: NodeOptions): CheckedRegion[] {
  if (!Array.isArray(regions) || (regions.length === 0 && replicas === undefined)) {
    throw new ConfigError("regions must contain at least one region, unless replicas is set");
  }
  const checked = regions.map((region) => ({
    ...checkMachine(region),
    ...checkPlacement(region, nodeId, localOnly),
  }));
  const ids = checked.map((region) => region.regionId);
  checkDistinct("regions[].regionId", ids);
  return checked;
}

/**
 * Validates a replica's IDs and members, and fills in defaults.
 *
 * @throws ConfigError if one is invalid.
 */
export function checkPlacement(
  region: Pick<RegionOptions, "regionId" | "peerId" | "members" | "join">,
  nodeId: number,
  localOnly: boolean | undefined,
): Placement {
  const { regionId, join } = applyOptionTable(region, REGION_OPTIONS);
  if (regionId === NODE_REGION_ID) {
    throw new ConfigError(`regionId ${regionId} is reserved: choose a lower ID`);
  }
  if (!Array.isArray(region.members)) {
    throw new ConfigError(`members must be an array: current value is ${String(region.members)}`);
  }
  for (const member of region.members) checkOptionNames(member, MEMBER_OPTIONS, "members[]");
  const members = region.members.map((member) => ({
    ...member,
    nodeId: member.nodeId ?? member.peerId,
  }));
  for (const member of members) {
    checkInteger("members[].peerId", member.peerId, 1);
    checkInteger("members[].nodeId", member.nodeId, 1);
    checkMemberAddresses("members[].", member, localOnly);
  }
  checkDistinct("members[].peerId", members.map((member) => member.peerId));
  checkDistinct("members[].nodeId", members.map((member) => member.nodeId));
  const own = members.find((member) => member.nodeId === nodeId);
  const peerId = region.peerId ?? own?.peerId;
  if (peerId === undefined) {
    throw new ConfigError(
      `peerId is required for region ${regionId} because none of its members is on node ${nodeId}`,
    );
  }
  checkInteger("peerId", peerId, 1);
  if (own !== undefined && own.peerId !== peerId) {
    throw new ConfigError(
      `peerId must be ${own.peerId} to match the members of region ${regionId}: ` +
        `current value is ${peerId}`,
    );
  }
  return { regionId, peerId, members, join };
}

/**
 * Adapts an in-memory state machine to the durable interface.
 *
 * @throws ConfigError if the state machine is missing, or a durable one has codecs.
 */
export function checkMachine(replica: ReplicaMachine): CheckedMachine {
  checkOptionNames(replica, REGION_OPTIONS);
  if (typeof replica?.machine?.apply !== "function") {
    throw new ConfigError("machine must be an object with an apply method");
  }
  const { machine: stateMachine, commands, results } = replica;
  const isDurable = "durableIndex" in stateMachine;
  if (isDurable && (commands ?? results) !== undefined) {
    throw new ConfigError(
      "the commands and results codecs cannot be used with a DurableStateMachine",
    );
  }
  return {
    stateMachine: isDurable ? stateMachine : new MemoryMachine(stateMachine, commands, results),
    commands: isDurable ? stateMachine.commandCodec : commands,
  };
}

/**
 * Validates a member's addresses and name.
 *
 * @throws ConfigError if an address cannot be dialled, or violates `localOnly`.
 */
export function checkMemberAddresses(
  prefix: string,
  { address, clientAddress, name }: Pick<Member, "address" | "clientAddress" | "name">,
  localOnly: boolean | undefined,
): void {
  if (name !== undefined && name.length > NAME_LENGTH_MAX) {
    throw new ConfigError(
      `${prefix}name must have at most ${NAME_LENGTH_MAX} characters: got ${name}`,
    );
  }
  if (address !== undefined) checkReachable(`${prefix}address`, address);
  // Nodes never dial a client address, and a wildcard works for clients on the same machine.
  if (clientAddress !== undefined) checkReachable(`${prefix}clientAddress`, clientAddress, true);
  if (!localOnly || address === undefined || isLocal(address)) return;
  throw new ConfigError(
    `${prefix}address must be a loopback address without TLS: current ` +
      `value is ${address}; configure TLS, or explicitly allow insecure peer traffic`,
  );
}

function checkDistinct(name: string, values: readonly number[]): void {
  const seen = new Set<number>();
  const repeated = values.find((value) => seen.size === seen.add(value).size);
  if (repeated !== undefined) {
    throw new ConfigError(`${name} must be distinct: ${repeated} appears twice`);
  }
}
