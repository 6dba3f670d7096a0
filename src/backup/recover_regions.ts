/**
 * Recovers the regions of a multi-region node that lost their quorum. Unlike `recoverCluster`, it
 * works in place: a copy would leave a second directory that can vote in the intact regions.
 *
 * Each region goes to the survivor with the most up-to-date log, and ties to the lowest node ID.
 * Recovery only extends that log, so the runs on all survivors agree, in any order.
 *
 * @module
 */

import { withLostNodes } from "../node/mod.ts";
import { BackupError } from "../node/backup/errors.ts";
import { checkOptionNames, type OptionNames } from "../base/option_names.ts";
import { checkInteger, ConfigError, type PeerId } from "../raft/mod.ts";
import type { RaftStorage } from "../storage/mod.ts";
import { type RegionReport, SqliteNodeStorage } from "../storage/sqlite/mod.ts";
import { hasQuorum, verifySurvivor } from "./recover.ts";
import { appendInNewTerm, membersAtEnd, saveSoleMember } from "./single_member.ts";

/** Options for {@linkcode recoverRegions}. */
export interface RecoverRegionsOptions {
  /** Data directory of the stopped node to recover. It is modified in place. */
  readonly data: string;
  /** IDs of all nodes that are permanently lost. They can never run again. */
  readonly lostNodes: readonly number[];
  /**
   * Data directories of other stopped survivors, or copies of them, which are only read. Required
   * for each node that shares a region without a quorum with this one. That includes nodes to which
   * a region moved while this one was offline. Their absence cannot be detected, and splits it.
   *
   * @default none
   */
  readonly others?: readonly string[] | undefined;
  /**
   * Only reports what would be recovered.
   *
   * @default {false}
   */
  readonly dryRun?: boolean | undefined;
  /**
   * Directory for temporary database copies.
   *
   * @default the system's temporary directory
   */
  readonly scratchDirectory?: string | undefined;
}

const OPTION_NAMES: OptionNames<RecoverRegionsOptions> = {
  data: true,
  lostNodes: true,
  others: true,
  dryRun: true,
  scratchDirectory: true,
};

/**
 * A region that lost its quorum.
 * @ignore
 */
export interface RegionRecovery {
  /** ID of the region. */
  readonly regionId: number;
  /** The survivor that continues the region. If it is another node, run the recovery there too. */
  readonly nodeId: number;
  /** Last index of that survivor's log. Later writes are lost. */
  readonly lastIndex: number;
}

type Replica = RegionReport & { readonly nodeId: number };

/**
 * Makes a stopped multi-region node the only member of each region that has no quorum without
 * `lostNodes`, unless another survivor has a more up-to-date log. Other regions are not changed.
 * **Acknowledged writes that no survivor received are lost.** Client sessions are preserved. Each
 * region is recovered atomically; repeat the call if it is interrupted.
 *
 * @returns This node's regions that had no quorum, by ascending ID.
 * @throws ConfigError if an option is invalid, or `others` lacks a survivor that must be compared.
 * @throws BackupError `SURVIVOR_UNUSABLE` if a directory is locked, corrupted or of another cluster.
 * @throws StorageError if a directory contains no node data, or the disk fails.
 */
export async function recoverRegions(options: RecoverRegionsOptions): Promise<RegionRecovery[]> {
  checkOptionNames(options, OPTION_NAMES);
  const { data, lostNodes, dryRun } = options;
  const { identity, nodeIds, replicas } = inspect(options);
  const storage = await SqliteNodeStorage.open({ data, ...identity, storageWriter: "direct" });
  try {
    const sources = storage.regionIds().flatMap((regionId) =>
      sourceOf(storage.region(regionId)!, replicas.get(regionId)!, nodeIds, lostNodes) ?? []
    );
    if (!dryRun && sources.length > 0) {
      // The fence comes first, so that no recovered region ever runs without it.
      await storage.saveBootstrapRecord(withLostNodes(storage.bootstrapRecord()!, lostNodes));
      const own = sources.filter(({ nodeId }) => nodeId === identity.id);
      await Promise.all(own.map(async ({ regionId }) => {
        const log = storage.region(regionId)!;
        // The configuration comes first: under the old one, the new entry could conflict with one
        // of a real leader.
        await saveSoleMember(log, replicas.get(regionId)!.flatMap(peersOf));
        await appendInNewTerm(log, undefined);
      }));
    }
    return sources.map(({ regionId, nodeId, lastIndex }) => ({ regionId, nodeId, lastIndex }));
  } finally {
    await storage.close();
  }
}

/** Verifies the survivors, and groups their replicas by region ID, with the local one first. */
function inspect({ data, others = [], lostNodes, scratchDirectory }: RecoverRegionsOptions) {
  if (!Array.isArray(lostNodes) || lostNodes.length === 0) {
    throw new ConfigError("lostNodes must list at least one node ID");
  }
  for (const nodeId of lostNodes) checkInteger("lostNodes[]", nodeId, 1);
  const reports = [data, ...others].map((directory) => verifySurvivor(directory, scratchDirectory));
  const identity = reports[0].identity!;
  const nodeIds = new Set<number>();
  const replicas = new Map<number, Replica[]>();
  for (const { directory, machine, regions, ...report } of reports) {
    const { id: nodeId, cluster } = report.identity!;
    if (machine?.format !== "multi-region" || cluster !== identity.cluster) {
      throw new BackupError(
        "SURVIVOR_UNUSABLE",
        `${directory} is not a multi-region node of cluster "${identity.cluster}"`,
      );
    }
    if (lostNodes.includes(nodeId) || nodeIds.has(nodeId)) {
      throw new ConfigError(`node ${nodeId} in ${directory} is listed twice, or also as lost`);
    }
    nodeIds.add(nodeId);
    for (const region of regions) {
      const known = replicas.get(region.regionId) ?? [];
      replicas.set(region.regionId, [...known, { ...region, nodeId }]);
    }
  }
  return { identity, nodeIds, replicas };
}

/** Returns the replica to continue a region from, or undefined if it needs no recovery. */
function sourceOf(
  log: RaftStorage,
  replicas: readonly Replica[],
  inspected: ReadonlySet<number>,
  lostNodes: readonly number[],
): Replica | undefined {
  const current = replicas.filter(({ peerId, lastIndex }) =>
    lastIndex > 0 && !replicas.some((other) => hasLeft(other, peerId))
  );
  if (!current.includes(replicas[0])) return undefined;
  // Stored configurations are committed, so the one with the highest index is the newest.
  const newest = current.reduce((a, b) => b.confStateIndex > a.confStateIndex ? b : a);
  const surviving = [...newest.members.records, ...membersAtEnd(log).records]
    .filter(({ nodeId }) => !lostNodes.includes(nodeId));
  const unableToVote = current.filter((replica) => replica.hasLostEntries).map((it) => it.peerId);
  const voting = surviving.map(({ peerId }) => peerId).filter((id) => !unableToVote.includes(id));
  if (hasQuorum(newest.confState, voting)) return undefined;
  const missing = surviving.find(({ nodeId }) => !inspected.has(nodeId));
  if (missing !== undefined) {
    throw new ConfigError(
      `region ${log.regionId} has no quorum, and node ${missing.nodeId} may have a more ` +
        "up-to-date log: add its data directory for comparison, or list it as lost",
    );
  }
  return current.reduce((a, b) =>
    (b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex || a.nodeId - b.nodeId) > 0 ? b : a
  );
}

function hasLeft({ members, confState }: Replica, peerId: PeerId): boolean {
  return members.removed.includes(peerId) && !confState.votersOutgoing.includes(peerId);
}

function peersOf({ peerId, members: { records, removed } }: Replica): PeerId[] {
  return [peerId, ...records.map((record) => record.peerId), ...removed];
}
