/**
 * Data directory checks of `flaredb doctor`.
 *
 * @module
 */

import { fdatasyncSync, rmSync, writeSync } from "node:fs";
import { open, statfs } from "node:fs/promises";
import { join } from "node:path";
import {
  FREE_FRACTION_MIN,
  isOpenToOthers,
  runtimeWarning,
  TOO_NEW_ADVICE,
} from "../../../api/internal.ts";
import type { DataDirectoryReport } from "../../../api/backup.ts";
import { verifyDataDirectory } from "../../backup/mod.ts";
import { errorMessage } from "../common/errors.ts";
import { SLOW_DISK_MS } from "./doctor_cluster.ts";

/** Maximum number of regions that are reported individually. */
const REGIONS_MAX = 10;

const SYNC_SAMPLES = 9;

/** Diagnostic data collected from a data directory. */
export interface DirectoryReport {
  readonly data:
    & Pick<DataDirectoryReport, "directory" | "locked" | "problems" | "regions">
    & Partial<Pick<DataDirectoryReport, "machine">>;
  /** Whether the directory is accessible to all local users. */
  readonly isOpenToOthers: boolean;
  /** Median fsync latency in milliseconds, or the error message if the test write failed. */
  readonly syncMs: number | string;
  /** Free fraction of the file system, from 0 to 1. */
  readonly freeFraction: number;
}

/**
 * Verifies a data directory and measures its disk.
 *
 * @throws StorageError if the directory contains no node data.
 */
export async function examineDirectory(
  directory: string,
): Promise<DirectoryReport & { readonly data: DataDirectoryReport }> {
  const data = verifyDataDirectory(directory);
  // Some file systems do not support statfs.
  const { bavail, blocks } = await statfs(directory).catch(() => ({ bavail: 1, blocks: 1 }));
  return {
    data,
    isOpenToOthers: isOpenToOthers(directory),
    syncMs: await medianSyncMs(join(directory, "sync-time.tmp")).catch(errorMessage),
    freeFraction: blocks === 0 ? 1 : bavail / blocks,
  };
}

/** Times synced writes of one page to a scratch file. */
async function medianSyncMs(path: string): Promise<number> {
  const file = await open(path, "w");
  try {
    const samples = Array.from({ length: SYNC_SAMPLES }, () => {
      const start = performance.now();
      writeSync(file.fd, new Uint8Array(4096));
      fdatasyncSync(file.fd);
      return performance.now() - start;
    });
    return samples.sort((a, b) => a - b)[SYNC_SAMPLES >> 1];
  } finally {
    await file.close();
    rmSync(path, { force: true });
  }
}

/** Returns the problems found, each with a suggested fix. */
export function diagnoseDirectory(
  { data, syncMs, freeFraction, ...report }: DirectoryReport,
): string[] {
  const { directory } = data;
  const findings = checkData(data);
  if (report.isOpenToOthers) {
    findings.push(`All local users can access ${directory}: run \`chmod o= ${directory}\`.`);
  }
  if (typeof syncMs === "string") {
    const advice = /EACCES|EPERM/.test(syncMs) ? " Run as the directory's owner." : "";
    findings.push(`Cannot write to ${directory}: ${syncMs}.${advice}`);
  } else if (syncMs > SLOW_DISK_MS) {
    findings.push(
      `The disk is slow: a synced write takes ${syncMs.toFixed(0)} ms. Use a faster disk.`,
    );
  }
  if (freeFraction < FREE_FRACTION_MIN) {
    findings.push(
      `The disk has ${
        Math.floor(100 * freeFraction)
      } % left: free some space before the node stops.`,
    );
  }
  const warning = runtimeWarning();
  return warning === undefined ? findings : [...findings, `${warning}.`];
}

function checkData({ locked, problems, regions, machine }: DirectoryReport["data"]): string[] {
  if (locked) {
    return ["The directory is in use by a node: run `flaredb doctor HOST:PORT`, or stop the node."];
  }
  // Data of a newer release can cause further problems without being corrupt.
  const tooNew = problems.find((problem) => problem.includes(TOO_NEW_ADVICE));
  if (tooNew !== undefined) return [`${tooNew}.`];
  if (problems.length > 0) {
    return [
      ...problems.map((problem) => `${problem}.`),
      "Corrupted data cannot be repaired: replace this member (`flaredb member replace`). If " +
      "quorum is lost, recover from another member's directory or restore a backup.",
    ];
  }
  if (machine?.format === "multi-region") {
    // On a multi-region node, a missing region or a removed replica is not a fault of the node.
    const lost = regions.filter(({ hasLostEntries }) => hasLostEntries);
    const findings = lost.slice(0, REGIONS_MAX).map(({ regionId, peerId }) =>
      `Peer ${peerId} of region ${regionId} has lost acknowledged log entries and cannot vote: ` +
      "if it does not catch up beside the other voters, replace it (`Node.replace`)."
    );
    if (lost.length > REGIONS_MAX) findings.push(`So have ${lost.length - REGIONS_MAX} more.`);
    return findings;
  }
  const region = regions.at(0);
  if (region === undefined) {
    return ["The node has not bootstrapped or joined a cluster. Its log names the missing peers."];
  }
  if (region.hasLostEntries) {
    return [
      `Node ${region.peerId} has lost acknowledged log entries and cannot vote: ` +
      "if it does not catch up beside the other voters, replace it (`flaredb member replace`).",
    ];
  }
  const { peerId, members, confState } = region;
  if (!members.removed.includes(peerId)) return [];
  if (confState.votersOutgoing.includes(peerId)) {
    return [
      `Node ${peerId} was being replaced when it stopped, and its vote may still be needed. ` +
      "Keep this data as long as `flaredb member list` shows the node.",
    ];
  }
  return [
    `Node ${peerId} was removed from its cluster, so this data is obsolete. Add a new ` +
    "member (`flaredb member add`) and start it with an empty data directory.",
  ];
}
