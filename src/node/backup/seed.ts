/**
 * Seeds empty storage from a backup, without the state machine. The result is that of an
 * interrupted snapshot install, which the node completes at its first start.
 *
 * @module
 */

import { join } from "node:path";
import { createConfState, createEntry, type MemberRecord } from "../../raft/mod.ts";
import type { NodeStorage } from "../../storage/contract.ts";
import { restoredBootstrap } from "../bootstrap/codec.ts";
import { encodeProposalId } from "../common/envelope.ts";
import { INITIAL_TERM } from "../region/recovery.ts";
import { SESSION_TIMEOUT_MS_MAX } from "../sessions/limits.ts";
import { encodeSessionEntry } from "../sessions/operation.ts";
import { FileSnapshotStore } from "../snapshots/file_store.ts";
import { SNAPSHOT_DIRECTORY } from "../snapshots/snapshot_file.ts";
import type { OpenBackup } from "./format.ts";

/**
 * Writes the snapshot, log and bootstrap record of one initial member of a restored cluster.
 *
 * @param voters Node IDs of all initial members, ascending.
 * @param records Addresses and names of the initial members, ascending by ID.
 * @returns The last index of the new log.
 */
export async function seedStorage(
  storage: NodeStorage & { readonly directory: string },
  backup: OpenBackup,
  voters: readonly number[],
  records?: readonly MemberRecord[],
): Promise<number> {
  const { regionId, format } = backup;
  const term = INITIAL_TERM;
  const members = records && { members: { records, removed: [] } };
  const initial = { index: backup.index, term, confState: createConfState({ voters }), ...members };
  const snapshots = new FileSnapshotStore(join(storage.directory, SNAPSHOT_DIRECTORY));
  const writer = await snapshots.create(regionId, initial);
  try {
    for await (const chunk of backup.state()) await writer.write(chunk);
    await writer.seal();
  } catch (error) {
    await writer.discard();
    throw error;
  }
  // Include the voters, so that nodes restored with different quorums reject each other.
  const origin = `${backup.sha256.slice(0, 16)} for ${voters.join(", ")}`;
  await storage.saveBootstrapRecord(restoredBootstrap(origin, { format }));
  const region = await storage.createRegion({ regionId, peerId: storage.identity.nodeId, initial });
  // The first entry expires all sessions, whose clients may have seen writes after the backup.
  // Every member has it, so the first leader commits it.
  const expiry = encodeSessionEntry({ kind: "clock", elapsedMs: SESSION_TIMEOUT_MS_MAX });
  const context = backup.hasSessions ? encodeProposalId(0, 0, 0, 0, expiry) : undefined;
  const index = backup.index + 1;
  await region.append({
    entries: [createEntry({ index, term, context })],
    hardState: { currentTerm: term, votedFor: 0, commitIndex: backup.index },
  });
  return index;
}
