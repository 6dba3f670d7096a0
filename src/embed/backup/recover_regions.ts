/**
 * Recovers the regions of a multi-region node that lost their quorum. Unlike `recoverCluster`, it
 * works in place: a copy would leave a second directory that can vote in the intact regions.
 *
 * Each region goes to the survivor with the most up-to-date log, and ties to the lowest node ID.
 * Recovery only extends that log, so the runs on all survivors agree, in any order.
 *
 * Lost nodes may have moved a region to any other node, where it still has a quorum. Recovering it
 * from a replica that missed the move would split it, so every node must be inspected or lost.
 *
 * @module
 */

import { recordedNodes, withLostNodes } from "../../node/mod.ts";
import { BackupError } from "../../storage/backup_error.ts";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import { checkInteger, ConfigError, type PeerId } from "../../raft/mod.ts";
import type { RaftStorage } from "../../storage/mod.ts";
import { type RegionReport, SqliteNodeStorage } from "../../storage/sqlite/mod.ts";
import { hasQuorum, requireOneCluster, requireValid } from "./recover.ts";
import { appendInNewTerm, membersAtEnd, saveSoleMember } from "./single_member.ts";
import { verifyWith } from "./verify.ts";

/** Options for {@linkcode recoverRegions}. */
export interface RecoverRegionsOptions {
  /** Data directory of the stopped node to recover. It is modified in place. */
  readonly data: string;
  /** IDs of all nodes that are permanently lost. They can never run again. */
  readonly lostNodes: readonly number[];
  /**
   * Data directories of all other surviving nodes, or copies taken while they were stopped. They
   * are only read. A node that shares no region with this one counts too: a region may have moved
   * there while this node was offline.
   *
   * @default none
   */
  readonly others?: readonly string[] | undefined;
  /**
   * Confirms that `data`, `others` and `lostNodes` cover every node of the cluster. Required to
   * change anything, because no directory records a node that was added while it was offline.
   *
   * @default {false}
   */
  readonly allNodesListed?: boolean | undefined;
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
  allNodesListed: true,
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
 * @throws ConfigError if an option is invalid, or a region needs recovery and a known node is
 * neither listed nor lost, or `allNodesListed` is not set.
 * @throws BackupError `SURVIVOR_UNUSABLE` if a directory is locked, corrupted or of another cluster.
 * @throws StorageError if a directory contains no node data, or the disk fails.
 */
export async function recoverRegions(options: RecoverRegionsOptions): Promise<RegionRecovery[]> {
  checkOptionNames(options, OPTION_NAMES);
  const { data, dryRun } = options;
  const { identity, nodeIds, replicas } = inspect(options);
  const storage = await SqliteNodeStorage.open({ data, ...identity });
  try {
    const recorded = recordedNodes(storage.bootstrapRecord());
    const lostNodes = [...new Set([...options.lostNodes, ...recorded.lost])];
    // Its log could be chosen as the most up-to-date, although it can never run again.
    const fenced = recorded.lost.find((nodeId) => nodeIds.has(nodeId));
    if (fenced !== undefined) {
      throw new ConfigError(
        `an earlier recovery listed node ${fenced} as lost: omit its directory`,
      );
    }
    const logs = storage.regionIds().map((regionId) => storage.region(regionId)!);
    const sources = logs.flatMap((log) =>
      sourceOf(log, replicas.get(log.regionId)!, lostNodes) ?? []
    );
    if (sources.length === 0) return [];
    const members = [
      ...[...replicas.values()].flat().flatMap(({ members }) => members.records),
      ...logs.flatMap((log) => membersAtEnd(log).records),
    ];
    const known = [...recorded.initial, ...members.map(({ nodeId }) => nodeId)];
    requireAllNodes(sources[0].regionId, known, [...nodeIds, ...lostNodes], options);
    if (!dryRun) {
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
  const reports = [data, ...others].map((directory) =>
    requireValid(directory, verifyWith(directory, { scratchDirectory }))
  );
  requireOneCluster(reports);
  const identity = reports[0].identity!;
  const nodeIds = new Set<number>();
  const replicas = new Map<number, Replica[]>();
  for (const { directory, machine, regions, ...report } of reports) {
    const nodeId = report.identity!.id;
    if (machine?.format !== "multi-region") {
      throw new BackupError("SURVIVOR_UNUSABLE", `${directory} is not a multi-region node`);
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

/** Rejects a recovery unless every node that could host the region is accounted for. */
function requireAllNodes(
  regionId: number,
  known: readonly number[],
  listed: readonly number[],
  { allNodesListed, dryRun }: RecoverRegionsOptions,
): void {
  const text = (ids: readonly number[]) => [...new Set(ids)].sort((a, b) => a - b).join(", ");
  const missing = known.filter((nodeId) => !listed.includes(nodeId));
  if (missing.length > 0) {
    throw new ConfigError(
      `region ${regionId} seems to have no quorum, but an unlisted node (${text(missing)}) may ` +
        "have a more up-to-date log: add each one's data directory, or list it as lost",
    );
  }
  if (dryRun || allNodesListed === true) return;
  const error = new ConfigError(
    `recovery would split region ${regionId} if it moved to a node that was added while the ` +
      "survivors were offline: list any such node, and confirm that the cluster has no nodes " +
      `other than ${text(listed)} with allNodesListed`,
  );
  error.missingOption = "allNodesListed";
  throw error;
}

/** Returns the replica to continue a region from, or undefined if it needs no recovery. */
function sourceOf(
  log: RaftStorage,
  replicas: readonly Replica[],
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
