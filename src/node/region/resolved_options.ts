/**
 * Validation and defaults of node options.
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

/** A member with its node ID filled in. */
export type CheckedMember = Member & { readonly nodeId: number };

/** Options for a region with defaults applied. */
export interface CheckedRegion {
  readonly regionId: number;
  readonly peerId: PeerId;
  readonly stateMachine: DurableStateMachine;
  /** Command codec, or undefined if commands are raw bytes. */
  readonly commands: Codec | undefined;
  readonly members: readonly CheckedMember[];
  readonly join: boolean;
}

/** Options for a node with defaults applied. */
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
  /** Returns an unpredictable integer from 0 to 2^48-1. */
  readonly entropy: () => number;
  /** Overrides the client session limits in simulations. */
  readonly sessionLimits: SessionLimits | undefined;
  readonly snapshots: SnapshotStore;
}

const TICK_MS_DEFAULT = 100;
const REQUEST_TIMEOUT_MS_DEFAULT = 5_000;
const SNAPSHOT_SENDS_MAX_DEFAULT = 2;

/**
 * Validates node options and fills in defaults. The Raft core validates its own options.
 *
 * @throws ConfigError if an option is invalid.
 */
export function checkNodeOptions(options: NodeOptions): CheckedNodeOptions {
  const { nodeId, storage, clusterId } = options;
  checkInteger("nodeId", nodeId, 1);
  if (storage.identity.nodeId !== nodeId) {
    throw new ConfigError(
      `nodeId must be ${storage.identity.nodeId} to match the storage: current value is ${nodeId}`,
    );
  }
  if (clusterId !== undefined && storage.identity.clusterId !== clusterId) {
    throw new ConfigError(
      `clusterId must be "${storage.identity.clusterId}" to match the storage: ` +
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
    throw new ConfigError("regions must contain at least one region");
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
  const { stateMachine, commands, results, join = false } = region;
  const isDurable = "durableIndex" in stateMachine;
  if (isDurable && (commands ?? results) !== undefined) {
    throw new ConfigError(
      "the commands and results codecs cannot be used with a DurableStateMachine",
    );
  }
  return {
    regionId,
    peerId,
    stateMachine: isDurable ? stateMachine : new MemoryMachine(stateMachine, commands, results),
    commands: isDurable ? stateMachine.commandCodec : commands,
    members,
    join,
  };
}

/**
 * Validates a member's addresses.
 *
 * @throws ConfigError if an address cannot be dialled, or violates `localOnly`.
 */
export function checkMemberAddresses(
  prefix: string,
  { address, clientAddress }: Pick<Member, "address" | "clientAddress">,
  localOnly: boolean | undefined,
): void {
  if (address !== undefined) checkReachable(`${prefix}address`, address);
  if (clientAddress !== undefined) checkReachable(`${prefix}clientAddress`, clientAddress);
  if (!localOnly || address === undefined || isLocal(address)) return;
  throw new ConfigError(
    `${prefix}address must be a loopback address without TLS: current ` +
      `value is ${address}; configure TLS, or explicitly allow insecure peer traffic`,
  );
}

function checkDistinct(name: string, values: readonly number[]): void {
  const repeated = values.find((value, position) => values.indexOf(value) !== position);
  if (repeated !== undefined) {
    throw new ConfigError(`${name} must be distinct: ${repeated} appears twice`);
  }
}
