/**
 * Startup recovery: opens or creates a region's storage, restores its state machine, and checks
 * that the two are consistent before anything runs.
 *
 * Initial members start from a common empty snapshot at index 1. The log therefore begins at index
 * 2, and an empty state machine counts as having applied index 1.
 *
 * @module
 */

import { createConfState, type Logger, type PeerId } from "../../raft/mod.ts";
import { encodeMemberList, type MemberList, snapshotMembers } from "../../base/members.ts";
import type { NodeStorage, RaftStorage, RegionInit } from "../../storage/contract.ts";
import { RecoveryError, REPLACE_ADVICE, StateMachineError } from "../contract/errors.ts";
import { observeChunks } from "../snapshots/chunks.ts";
import type { Member } from "../contract/options.ts";
import {
  type SnapshotStore,
  SnapshotStoreError,
  type StoredSnapshot,
} from "../../storage/snapshot_store.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import { errorMessage } from "../../base/error_message.ts";
import { INITIAL_INDEX, INITIAL_TERM } from "../common/initial_position.ts";

type StoredLog = Pick<
  RaftStorage,
  "regionId" | "peerId" | "firstIndex" | "lastIndex" | "term" | "initialState"
>;

/** A member with its node ID filled in. */
export type CheckedMember = Member & { readonly nodeId: number };

/** A replica's IDs and its region's members, with defaults applied. */
export interface Placement {
  /** ID of the region. */
  readonly regionId: number;
  /** ID of the local replica. */
  readonly peerId: PeerId;
  /** The initial members. */
  readonly members: readonly CheckedMember[];
  /** Whether the replica joins a running region. */
  readonly join: boolean;
}

/**
 * Opens a region's storage, creating it if needed.
 *
 * @throws RecoveryError if the stored region belongs to another peer, or this peer is neither
 * joining nor an initial member.
 * @throws StorageError if the disk fails.
 */
export async function openRegion(
  storage: NodeStorage,
  region: Placement,
): Promise<RaftStorage> {
  const { regionId, peerId } = region;
  const existing = storage.region(regionId);
  if (existing === undefined) {
    return await enterInitialTerm(await storage.createRegion(regionInitOf(region)));
  }
  if (existing.peerId === peerId) return await enterInitialTerm(existing);
  throw new RecoveryError(
    `region ${regionId} on disk belongs to peer ${existing.peerId}, not to ${peerId}: ` +
      "start with the stored peer ID, or add a new member with an empty data directory",
  );
}

/**
 * Returns the initial state of a new region.
 *
 * @param storesMembers Whether to include the members, for a region that no configuration lists.
 * @throws RecoveryError if this peer is neither joining nor an initial member.
 */
export function regionInitOf(region: Placement, storesMembers = false): RegionInit {
  const { regionId, peerId, members, join } = region;
  const stored = storesMembers && { members: encodeMemberList(memberListOf(members)) };
  if (join && !stored) return { regionId, peerId };
  if (join) {
    return {
      regionId,
      peerId,
      initial: { index: 0, term: 0, confState: createConfState(), ...stored },
    };
  }
  if (!members.some((member) => member.peerId === peerId)) {
    throw new RecoveryError(
      `peer ${peerId} is not an initial member of region ${regionId}: ` +
        "list it in `members`, or start it with `join`",
    );
  }
  const confState = createConfState({ voters: members.map((member) => member.peerId) });
  const initial = { index: INITIAL_INDEX, term: INITIAL_TERM, confState, ...stored };
  return { regionId, peerId, initial };
}

function memberListOf(members: readonly CheckedMember[]): MemberList {
  const records = members.map(({ peerId, nodeId, address, clientAddress }) => ({
    peerId,
    nodeId,
    ...(address !== undefined && { address }),
    ...(clientAddress !== undefined && { clientAddress }),
  }));
  return { records: records.sort((a, b) => a.peerId - b.peerId), removed: [] };
}

/** Raises the current term to that of the initial snapshot, so the first election is in term 2. */
async function enterInitialTerm(storage: RaftStorage): Promise<RaftStorage> {
  const { hardState } = storage.initialState();
  if (hardState.currentTerm < INITIAL_TERM && storage.firstIndex() > INITIAL_INDEX) {
    await storage.append({ hardState: { ...hardState, currentTerm: INITIAL_TERM } });
  }
  return storage;
}

/**
 * Completes a snapshot install that a crash interrupted after the log was reset but before the
 * state machine was restored.
 *
 * @returns False if the snapshot is unusable, so that another member must send one.
 * @throws StateMachineError if the state machine cannot be restored.
 * @throws SnapshotStoreError if the snapshots cannot be read.
 */
export async function finishInstallation(
  storage: StoredLog,
  stateMachine: Pick<DurableStateMachine, "lastApplied" | "restore">,
  snapshots: SnapshotStore,
  logger: Logger,
): Promise<boolean> {
  const index = storage.firstIndex() - 1;
  // Until a restored replica has had a leader, state at the backup's index may be left from another
  // cluster. Trusting that index would skip the restore, and serve the wrong data.
  const isRestored = index > INITIAL_INDEX && !hasHadLeader(storage);
  if (index === 0 || stateMachine.lastApplied() >= (isRestored ? index + 1 : index)) return true;
  const { valid, corrupt } = await snapshots.list(storage.regionId);
  const stored = valid.find(({ metadata }) => metadata.index === index);
  if (stored === undefined) {
    const location = corrupt.find((file) => file.index === index)?.location;
    if (location === undefined) return true;
    if (!hasOnlyCopy(storage)) {
      logger.error(`${location} is corrupt: invalid footer`);
      return false;
    }
    throw new SnapshotStoreError(
      `cannot read ${location} as its footer is corrupt: ${REPLACE_ADVICE}`,
    );
  }
  if (stored.metadata.term !== storage.term(index)) return true;
  logger.info(`resuming the installation of the snapshot at index ${index}`);
  const failure = await restoreReceived(stateMachine, stored, snapshots);
  if (failure === undefined) {
    await stored.remove();
    return true;
  }
  if (hasOnlyCopy(storage)) throw restorationError(stored, failure);
  logger.error(`cannot restore from ${stored.location}: ${failure}`);
  return false;
}

/**
 * Restores a state machine from a snapshot that has already replaced the log.
 *
 * @param check Called before each chunk. Throws to cancel.
 * @returns The error, if the snapshot is corrupt or the disk has no room to restore it.
 * @throws StateMachineError if the state machine fails for another reason.
 */
export async function restoreReceived(
  stateMachine: Pick<DurableStateMachine, "restore">,
  stored: StoredSnapshot,
  snapshots: Pick<SnapshotStore, "guardSpace">,
  check?: () => void,
): Promise<unknown> {
  const checkSpace = snapshots.guardSpace?.();
  let failure: unknown;
  const chunks = observeChunks(stored.read(), {
    check() {
      check?.();
      checkSpace?.();
    },
    failed: (error) => failure = error,
  });
  try {
    await stateMachine.restore(chunks, stored.metadata.index);
    return undefined;
  } catch (cause) {
    failure ??= await corruptionOf(stored);
    if (failure === undefined) throw restorationError(stored, cause);
    return failure;
  }
}

/** The result of recovering an in-memory state machine. */
export interface RecoveredMemory {
  /** The last applied index, or 0 if the state cannot be rebuilt from local snapshots and log. */
  readonly lastApplied: number;
  /** The snapshot that was restored, if any. */
  readonly newest: StoredSnapshot | undefined;
}

/**
 * Restores an in-memory state machine from the newest snapshot that matches the log, skipping
 * corrupt ones. If none is usable, the whole log is replayed or, if it was compacted, the leader
 * must send a snapshot.
 *
 * @throws StorageError if the disk fails.
 * @throws SnapshotStoreError if the snapshots cannot be listed.
 * @throws StateMachineError if `restore` fails and no snapshot from a leader would replace what it
 * has left in the state machine.
 */
export async function recoverMemory(
  storage: RaftStorage,
  machine: Pick<DurableStateMachine, "restore">,
  snapshots: SnapshotStore,
  logger: Logger,
): Promise<RecoveredMemory> {
  const { regionId } = storage;
  const base = storage.firstIndex() - 1;
  const { valid, corrupt } = await snapshots.list(regionId);
  for (const { location } of corrupt) {
    logger.error(`${location} is corrupt: invalid footer`);
  }
  for (const newest of valid) {
    const { index, term, confState } = newest.metadata;
    const members = snapshotMembers(newest.metadata);
    if (index < base || index > storage.lastIndex() || storage.term(index) !== term) continue;
    let isTouched = false;
    try {
      // A corrupt snapshot is detected only at its end, when the machine is partly restored. Verify
      // first, or the fallback would replay the whole log on top of that state.
      if (base <= INITIAL_INDEX) {
        const corruption = await corruptionOf(newest);
        if (corruption !== undefined) throw corruption;
      }
      isTouched = true;
      await machine.restore(newest.read(), index);
    } catch (error) {
      const isFatal = base <= INITIAL_INDEX
        ? isTouched
        : hasOnlyCopy(storage) && await corruptionOf(newest) === undefined;
      if (isFatal) {
        throw new StateMachineError(
          `cannot restore from ${newest.location}: ${errorMessage(error)}; run an ` +
            "application version that can read this snapshot",
          { cause: error },
        );
      }
      logger.error(`cannot restore from ${newest.location}: ${error}`);
      continue;
    }
    // A crash can leave a received snapshot whose configuration was not saved. The entries that it
    // covers are not applied again, so the replica would keep an outdated membership.
    if (index > storage.confStateIndex()) await storage.saveConfState(confState, index, members);
    return { lastApplied: index, newest };
  }
  if (base <= INITIAL_INDEX) return { lastApplied: base, newest: undefined };
  return { lastApplied: 0, newest: undefined };
}

/** Returns whether a replica is the sole voter, or was just restored and has never had a leader. */
function hasOnlyCopy(storage: StoredLog): boolean {
  const { voters, votersOutgoing } = storage.initialState().confState;
  return !hasHadLeader(storage) ||
    [...voters, ...votersOutgoing].every((id) => id === storage.peerId);
}

function hasHadLeader(storage: StoredLog): boolean {
  const { currentTerm, commitIndex } = storage.initialState().hardState;
  const base = storage.firstIndex() - 1;
  // The entries that a restore replays keep their terms, which would be mistaken for an election.
  // Until one of them is committed, only a term above theirs shows a leader.
  const isUntouched = commitIndex === base && storage.term(base) === INITIAL_TERM;
  return currentTerm > (isUntouched ? storage.term(storage.lastIndex()) : INITIAL_TERM);
}

/**
 * Reads a whole snapshot and returns the error, if any. The checksum is verified last, so a state
 * machine may fail on corrupt data before the stream does.
 */
async function corruptionOf(stored: StoredSnapshot): Promise<unknown> {
  try {
    const chunks = stored.read();
    for await (const chunk of chunks) chunks.recycle?.(chunk);
    return undefined;
  } catch (error) {
    return error;
  }
}

/** Creates the error for a failed restore from a snapshot that has already replaced the log. */
function restorationError(
  { regionId, metadata: { index }, location }: StoredSnapshot,
  cause: unknown,
): StateMachineError {
  return new StateMachineError(
    `the state machine of region ${regionId} could not be restored from the snapshot of index ` +
      `${index} (${location}): ${errorMessage(cause)}; the next start ` +
      `will retry: if that also fails, ${REPLACE_ADVICE}`,
    { cause },
  );
}

/**
 * Returns the log index that the state machine has applied.
 *
 * @throws RecoveryError if the state machine is ahead of the log or needs compacted entries.
 */
export function recoverLastApplied(
  storage: Pick<RaftStorage, "regionId" | "firstIndex" | "lastIndex">,
  stateMachine: Pick<DurableStateMachine, "lastApplied">,
): number {
  const machineIndex = stateMachine.lastApplied();
  if (!Number.isSafeInteger(machineIndex) || machineIndex < 0) {
    throw new RecoveryError(
      `lastApplied() of the state machine of region ${storage.regionId} must be an integer >= 0: ` +
        `current value is ${String(machineIndex)}`,
    );
  }
  const firstIndex = storage.firstIndex();
  const lastIndex = storage.lastIndex();
  const lastApplied = Math.max(machineIndex, Math.min(firstIndex - 1, INITIAL_INDEX));
  if (lastApplied > lastIndex) {
    throw new RecoveryError(
      `the state machine of region ${storage.regionId} has applied index ${lastApplied}, but the ` +
        `log ends at ${lastIndex}: log and state machine are inconsistent; restore both ` +
        `from the same backup, or ${REPLACE_ADVICE}`,
    );
  }
  if (lastApplied < firstIndex - 1) {
    throw new RecoveryError(
      `the state machine of region ${storage.regionId} has applied index ${lastApplied}, but the ` +
        `log begins at ${firstIndex}: the entries in between are missing; restore the state machine ` +
        `from a backup, or ${REPLACE_ADVICE}`,
    );
  }
  return lastApplied;
}
