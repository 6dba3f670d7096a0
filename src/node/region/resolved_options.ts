/**
 * The checks of a node's options, and their defaults.
 *
 * @module
 */

import { join } from "node:path";
import {
  checkInteger,
  ConfigError,
  type Logger,
  type PeerId,
  SILENT_LOGGER,
} from "../../raft/mod.ts";
import { checkReachable, isLocal } from "../../transport/address.ts";
import { type Clock, SYSTEM_CLOCK } from "../contract/clock.ts";
import { checkCompaction, type CheckedCompaction } from "../log_compaction/policy.ts";
import { MemoryMachine } from "./memory_machine.ts";
import type { Member, NodeOptions, RegionOptions } from "../contract/options.ts";
import { unpredictableSeed } from "../common/random.ts";
import type { SessionLimits } from "../sessions/limits.ts";
import { FileSnapshotStore } from "../snapshots/file_store.ts";
import { MemorySnapshotStore } from "../snapshots/memory_store.ts";
import { SNAPSHOT_DIRECTORY } from "../snapshots/snapshot_file.ts";
import type { SnapshotStore } from "../snapshots/store.ts";
import type { Codec, DurableStateMachine } from "../contract/state_machine.ts";

/** A member with its node. */
export type CheckedMember = Member & { readonly nodeId: number };

/** The options of a region with every default filled in. */
export interface CheckedRegion {
  readonly regionId: number;
  readonly peerId: PeerId;
  readonly stateMachine: DurableStateMachine;
  /** How commands become bytes; undefined when they are proposed as such. */
  readonly commands: Codec | undefined;
  readonly members: readonly CheckedMember[];
  readonly join: boolean;
}

/** The options of a node with every default filled in. */
export interface CheckedNodeOptions {
  readonly nodeId: number;
  readonly snapshotSendsMax: number;
  readonly compaction: CheckedCompaction;
  readonly regions: readonly CheckedRegion[];
  readonly tickMs: number;
  readonly requestTimeoutMs: number;
  readonly logger: Logger;
  readonly seed: number;
  readonly clock: Clock;
  /** An integer from 0 to 2^48-1 that nobody can foresee. */
  readonly entropy: () => number;
  /** Those of client sessions, where a simulation has smaller ones. */
  readonly sessionLimits: SessionLimits | undefined;
  readonly snapshots: SnapshotStore;
}

const TICK_MS_DEFAULT = 100;
const REQUEST_TIMEOUT_MS_DEFAULT = 5_000;
const SNAPSHOT_SENDS_MAX_DEFAULT = 2;

/**
 * Checks the options of a node. Those of the core are checked by the core.
 *
 * @throws ConfigError naming the option, what it must be and what it is.
 */
export function checkNodeOptions(options: NodeOptions): CheckedNodeOptions {
  const { nodeId, storage, clusterId } = options;
  checkInteger("nodeId", nodeId, 1);
  if (storage.identity.nodeId !== nodeId) {
    throw new ConfigError(
      `nodeId must be ${storage.identity.nodeId}, as the storage says: current value is ${nodeId}`,
    );
  }
  if (clusterId !== undefined && storage.identity.clusterId !== clusterId) {
    throw new ConfigError(
      `clusterId must be "${storage.identity.clusterId}", as the storage says: ` +
        `current value is "${clusterId}"`,
    );
  }
  const tickMs = options.tickMs ?? TICK_MS_DEFAULT;
  const requestTimeoutMs = options.requestTimeoutMs ?? REQUEST_TIMEOUT_MS_DEFAULT;
  checkInteger("tickMs", tickMs, 1);
  checkInteger("requestTimeoutMs", requestTimeoutMs, 1);
  const snapshotSendsMax = options.snapshotSendsMax ?? SNAPSHOT_SENDS_MAX_DEFAULT;
  checkInteger("snapshotSendsMax", snapshotSendsMax, 1);
  if (options.sessionClockMs !== undefined) {
    checkInteger("sessionClockMs", options.sessionClockMs, 1);
  }
  return {
    nodeId,
    snapshotSendsMax,
    compaction: checkCompaction(options.compaction),
    regions: checkRegions(options.regions, nodeId, options.localOnly),
    tickMs,
    requestTimeoutMs,
    logger: options.logger ?? SILENT_LOGGER,
    seed: options.seed ?? unpredictableSeed(),
    clock: options.clock ?? SYSTEM_CLOCK,
    entropy: unpredictableSeed,
    sessionLimits: undefined,
    snapshots: storage.directory === undefined
      ? new MemorySnapshotStore()
      : new FileSnapshotStore(join(storage.directory, SNAPSHOT_DIRECTORY)),
  };
}

function checkRegions(
  regions: readonly RegionOptions[],
  nodeId: number,
  localOnly: boolean | undefined,
): CheckedRegion[] {
  if (!Array.isArray(regions) || regions.length === 0) {
    throw new ConfigError("regions must name at least one region: current value has none");
  }
  const checked = regions.map((region) => checkRegion(region, nodeId, localOnly));
  const ids = checked.map((region) => region.regionId);
  checkDistinct("regions[].regionId", ids);
  return checked;
}

function checkRegion(
  region: RegionOptions,
  nodeId: number,
  localOnly: boolean | undefined,
): CheckedRegion {
  const regionId = region.regionId ?? 1;
  checkInteger("regionId", regionId, 1);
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
      `peerId must be given for region ${regionId}, as none of its members is on node ${nodeId}`,
    );
  }
  checkInteger("peerId", peerId, 1);
  if (own !== undefined && own.peerId !== peerId) {
    throw new ConfigError(
      `peerId must be ${own.peerId}, as the members of region ${regionId} say: ` +
        `current value is ${peerId}`,
    );
  }
  const { stateMachine, commands, results, join = false } = region;
  const isDurable = "durableIndex" in stateMachine;
  if (isDurable && (commands ?? results) !== undefined) {
    throw new ConfigError("commands and results are for a StateMachine, not for a durable one");
  }
  return {
    regionId,
    peerId,
    stateMachine: isDurable ? stateMachine : new MemoryMachine(stateMachine, commands, results),
    commands,
    members,
    join,
  };
}

/** @throws ConfigError when a member is said to be where nobody can reach it. */
export function checkMemberAddresses(
  prefix: string,
  { address, clientAddress }: Pick<Member, "address" | "clientAddress">,
  localOnly: boolean | undefined,
): void {
  if (address !== undefined) checkReachable(`${prefix}address`, address);
  if (clientAddress !== undefined) checkReachable(`${prefix}clientAddress`, clientAddress);
  if (!localOnly || address === undefined || isLocal(address)) return;
  throw new ConfigError(
    `${prefix}address must be on this machine, as nothing protects what nodes send each other: current ` +
      `value is ${address}; give TLS, or allow it by name`,
  );
}

function checkDistinct(name: string, values: readonly number[]): void {
  const repeated = values.find((value, position) => values.indexOf(value) !== position);
  if (repeated !== undefined) {
    throw new ConfigError(`${name} must be distinct: ${repeated} is there twice`);
  }
}
