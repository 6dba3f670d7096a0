/**
 * Seeds empty storage from a backup, without the state machine. The directory then resembles an
 * interrupted snapshot installation, which the node completes at its first start.
 *
 * @module
 */

import {
  createConfState,
  createEntry,
  entriesSize,
  RaftError,
  type RaftLogEntry,
  type SnapshotMetadata,
} from "../../raft/mod.ts";
import {
  encodeMemberList,
  type MemberList,
  type MemberRecord,
  NO_MEMBERS,
  snapshotMembers,
} from "../../base/members.ts";
import type { NodeStorage, RaftStorage, RegionInit } from "../../storage/contract.ts";
import { restoredBootstrap } from "../bootstrap/codec.ts";
import { encodeProposalId, sessionPartOf } from "../common/envelope.ts";
import type { MachineDescriptor, SnapshotChunks } from "../contract/state_machine.ts";
import { encodeSessionEntry } from "../sessions/operation.ts";
import type { SnapshotStore, StoredSnapshot } from "../../storage/snapshot_store.ts";
import type { OpenBackup } from "../../storage/backup_format.ts";
import { INITIAL_INDEX, INITIAL_TERM } from "../common/initial_position.ts";
import { SESSION_OPTIONS } from "../contract/options.ts";

const APPEND_BYTES = 4 * 1024 * 1024;

/** The starting point of a restored cluster, which must be the same on all of its members. */
export interface Seed
  extends
    Pick<OpenBackup, "regionId" | "index" | "hasSessions" | "versions">,
    Pick<MemberList, "removedNames" | "upgrades"> {
  /** Identifies the state, `entries`, `command` and `voters`, for example by a hash. */
  readonly origin: string;
  /** The state machine that the state belongs to. */
  readonly machine: MachineDescriptor;
  /** Streams the state at `index`. Absent if the state machine's own files already hold it. */
  readonly state?: OpenBackup["state"];
  /** Node IDs of all initial members, ascending. */
  readonly voters: readonly number[];
  /** Addresses and names of the initial members, ascending by ID. */
  readonly members: readonly MemberRecord[] | undefined;
  /** Committed entries of the old cluster that follow `index`, and to which `upgrades` apply. */
  readonly entries?: () => AsyncIterable<readonly RaftLogEntry[]>;
  /** A command to apply before any new one. */
  readonly command: Uint8Array | undefined;
}

/**
 * Writes the snapshot, log and bootstrap record of one initial member of a restored cluster.
 *
 * @returns The last index of the new log.
 */
export async function seedStorage(
  storage: NodeStorage,
  seed: Seed,
): Promise<number> {
  const { regionId, index, voters, versions, members: records = [] } = seed;
  const term = INITIAL_TERM;
  const upgrades = seed.upgrades ?? (versions && [{ index, versions }]);
  const removedNames = seed.removedNames?.filter((name) => !records.some((it) => it.name === name));
  const members = {
    records,
    removed: [],
    ...(removedNames?.length && { removedNames }),
    ...(upgrades?.length && { upgrades }),
  };
  const initial = {
    index,
    term,
    confState: createConfState({ voters }),
    members: encodeMemberList(members),
  };
  if (seed.state !== undefined) {
    await storeState(storage.openSnapshots(), regionId, initial, seed.state());
  }
  await storage.saveBootstrapRecord(restoredBootstrap(seed.origin, seed.machine));
  const region = await storage.createRegion({ regionId, peerId: storage.identity.id, initial });
  let { hasSessions } = seed;
  for await (const entries of inLargeBatches(seed.entries?.() ?? [])) {
    hasSessions ||= entries.some(({ index, context }) =>
      sessionPartOf(index, context) !== undefined
    );
    const hardState = { currentTerm: entries.at(-1)!.term, votedFor: 0, commitIndex: index };
    await region.append({ entries, hardState });
  }
  return await beginLog(region, hasSessions, seed.command);
}

/** Joins small batches, each of which would cost a sync. */
async function* inLargeBatches(
  batches: AsyncIterable<readonly RaftLogEntry[]> | readonly never[],
): AsyncGenerator<RaftLogEntry[]> {
  const pending: (readonly RaftLogEntry[])[] = [];
  let bytes = 0;
  for await (const batch of batches) {
    pending.push(batch);
    if ((bytes += entriesSize(batch)) < APPEND_BYTES) continue;
    yield pending.splice(0).flat();
    bytes = 0;
  }
  if (bytes > 0) yield pending.flat();
}

/**
 * Stores a backup as the only replica of a new region on a running node. If the node crashes, the
 * replica is either absent or completed by `finishSeeding`.
 *
 * @param write Waits for a storage write.
 */
export async function seedRegion(
  { storage, snapshots }: { storage: NodeStorage; snapshots: SnapshotStore },
  init: RegionInit,
  backup: OpenBackup,
  write: (pending: Promise<unknown>) => Promise<void>,
): Promise<void> {
  const { index, versions } = backup;
  const upgrades = versions && { upgrades: [{ index, versions }] };
  const members = encodeMemberList({
    ...NO_MEMBERS,
    ...snapshotMembers(init.initial),
    ...upgrades,
  });
  const initial = { ...init.initial!, index, members };
  const stored = await storeState(snapshots, init.regionId, initial, backup.state());
  try {
    await write(storage.createRegion({ ...init, initial }));
  } catch (error) {
    // Only a refused write proves that no replica was created. After a disk failure it may exist,
    // and would have no state at the next start if its snapshot were deleted.
    if (error instanceof RaftError && error.code === "STORAGE_LIMIT") await stored.remove();
    throw error;
  }
  await write(beginLog(storage.region(init.regionId)!, backup.hasSessions, undefined));
}

/** Completes a `seedRegion` that was interrupted before it could expire the sessions. */
export async function finishSeeding(log: RaftStorage, mayHaveSessions: boolean): Promise<void> {
  const isInterrupted = log.initialState().hardState.currentTerm === 0 &&
    log.lastIndex() > INITIAL_INDEX;
  if (isInterrupted) await beginLog(log, mayHaveSessions, undefined);
}

async function storeState(
  snapshots: SnapshotStore,
  regionId: number,
  metadata: SnapshotMetadata,
  state: SnapshotChunks,
): Promise<StoredSnapshot> {
  const writer = await snapshots.create(regionId, metadata);
  try {
    for await (const chunk of state) {
      await writer.write(chunk);
      state.recycle?.(chunk);
    }
    return await writer.seal();
  } catch (error) {
    await writer.discard();
    throw error;
  }
}

/** Appends the first entries after a backup, and returns the last index. */
async function beginLog(
  region: RaftStorage,
  hasSessions: boolean,
  command: Uint8Array | undefined,
): Promise<number> {
  const [commitIndex, index] = [region.firstIndex() - 1, region.lastIndex()];
  const term = region.term(index);
  // A session's client may have seen writes that the backup lacks, and would continue as if they
  // had survived, so the first new entry expires all sessions. Every member has these entries, so
  // the first leader commits them.
  const expiry = encodeSessionEntry({ elapsedMs: SESSION_OPTIONS.idleTimeoutMs.max });
  const context = hasSessions ? encodeProposalId(0, 0, 0, 0, expiry) : undefined;
  const entries = [createEntry({ index: index + 1, term, context })];
  if (command !== undefined) entries.push(createEntry({ index: index + 2, term, command }));
  await region.append({
    entries,
    hardState: { currentTerm: term, votedFor: 0, commitIndex },
  });
  return index + entries.length;
}
