/**
 * What `flaredb doctor` finds in the data folder of a node.
 *
 * @module
 */

import { isOpenToOthers } from "../../base/files.ts";
import { measureSync } from "../../storage/sqlite/mod.ts";
import { FREE_PART_MIN, readSpace } from "../../server/disk_space.ts";
import { SLOW_DISK_MS } from "./doctor_cluster.ts";
import { errorMessage } from "../common/errors.ts";
import { runtimeWarning } from "../common/runtime.ts";
import { nodeData, STORE_REGION } from "../../server/verify.ts";
import { type NodeReport, verifyNode } from "./storage_verify.ts";

/** What is known of a folder. */
export interface DirectoryReport {
  readonly data: Pick<NodeReport, "directory" | "locked" | "problems" | "regions">;
  /** Whether every user of the machine may use it. */
  readonly isOpenToOthers: boolean;
  /** How long a synced write takes, in milliseconds, or why none can be made. */
  readonly syncMs: number | string;
  /** The part of its disk that is free. */
  readonly freePart: number;
}

/** Looks at a folder. @throws StorageError when it is not that of a node */
export async function examineDirectory(directory: string): Promise<DirectoryReport> {
  const data = verifyNode(nodeData(directory));
  // Not every file system tells.
  const { free, total } = await readSpace(directory).catch(() => ({ free: 1, total: 1 }));
  return {
    data,
    isOpenToOthers: isOpenToOthers(directory),
    syncMs: syncMsOf(directory),
    freePart: total === 0 ? 1 : free / total,
  };
}

function syncMsOf(directory: string): number | string {
  try {
    return measureSync(directory).medianMs;
  } catch (error) {
    return errorMessage(error);
  }
}

/** What is wrong, as sentences that say what to do. */
export function judgeDirectory({ data, syncMs, freePart, ...report }: DirectoryReport): string[] {
  const { directory } = data;
  const findings = judgeData(data);
  if (report.isOpenToOthers) {
    findings.push(`Every user of this machine may use ${directory}: \`chmod o= ${directory}\`.`);
  }
  if (typeof syncMs === "string") {
    const advice = /EACCES|EPERM/.test(syncMs) ? " Start as the user who owns it." : "";
    findings.push(`Nothing can be written in ${directory}: ${syncMs}.${advice}`);
  } else if (syncMs > SLOW_DISK_MS) {
    findings.push(
      `The disk is slow: a synced write takes ${syncMs.toFixed(0)} ms. Use another one.`,
    );
  }
  if (freePart < FREE_PART_MIN) {
    findings.push(
      `The disk has ${Math.floor(100 * freePart)} % left: free some, as a full one stops the node.`,
    );
  }
  const warning = runtimeWarning();
  return warning === undefined ? findings : [...findings, `${warning}.`];
}

function judgeData({ locked, problems, regions }: DirectoryReport["data"]): string[] {
  if (locked) {
    return ["A node runs on this data: `flaredb doctor HOST:PORT` asks it, or stop it first."];
  }
  if (problems.length > 0) {
    return [
      ...problems.map((problem) => `${problem}.`),
      "What is damaged cannot be repaired: replace this member (`flaredb member replace`). If a majority " +
      "is lost, take another member's folder or a backup.",
    ];
  }
  const region = regions.find(({ regionId }) => regionId === STORE_REGION);
  if (region === undefined) {
    return ["The node has taken part in no cluster yet. Its log says whom it waits for."];
  }
  if (region.hasLostEntries) {
    return [
      `Part of the log of node ${region.peerId} is lost, which it had acknowledged, so it has no vote: ` +
      "replace it (`flaredb member replace`).",
    ];
  }
  const { peerId, members, confState } = region;
  if (!members.removed.includes(peerId)) return [];
  if (confState.votersOutgoing.includes(peerId)) {
    return [
      `Node ${peerId} was being replaced when it stopped, and its vote may be needed until that is done. ` +
      "Keep this data as long as `flaredb member list` shows the node.",
    ];
  }
  return [
    `Node ${peerId} was removed from its cluster, and this data is of no use any more. Add a new ` +
    "member (`flaredb member add`) and start it with an empty folder.",
  ];
}
