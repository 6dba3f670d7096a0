/**
 * What a replica is started from: the region on disk, created when it is new, and the index the
 * state machine stands at. What does not fit together is refused here, before anything runs.
 *
 * The first members of a region start from a common snapshot of the empty state, so the log begins
 * after it, at index 2, and an empty state machine counts as having applied index 1.
 *
 * @module
 */

import { createConfState, type Logger, type PeerId } from "../../raft/mod.ts";
import type { NodeStorage, RaftStorage, RegionBootstrap } from "../../storage/contract.ts";
import { RecoveryError, SnapshotStoreError, StateMachineError } from "../contract/errors.ts";
import type { Member } from "../contract/options.ts";
import { REPLACE_ADVICE, type SnapshotStore, type StoredSnapshot } from "../snapshots/store.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import { errorMessage } from "../../base/error_message.ts";

/** The index of the snapshot that the first members start from. */
export const INITIAL_INDEX = 1;

/** The term of that snapshot. */
export const INITIAL_TERM = 1;

/** What a region is opened with. */
export interface RegionRecovery {
  /** The region. */
  readonly regionId: number;
  /** The replica on this node. */
  readonly peerId: PeerId;
  /** The first members. */
  readonly members: readonly Member[];
  /** Whether it joins a region that runs already. */
  readonly join: boolean;
}

/**
 * The storage of a region, created when it is not on disk yet.
 *
 * @throws RecoveryError when the region on disk belongs to another peer, or this peer is not among
 *   the first members; StorageError when the disk fails.
 */
export async function openRegion(
  storage: NodeStorage,
  region: RegionRecovery,
): Promise<RaftStorage> {
  const { regionId, peerId } = region;
  const existing = storage.region(regionId);
  if (existing === undefined) {
    return await enterInitialTerm(await storage.createRegion(bootstrapOf(region)));
  }
  if (existing.peerId === peerId) return await enterInitialTerm(existing);
  throw new RecoveryError(
    `region ${regionId} on disk belongs to peer ${existing.peerId}, not to ${peerId}: ` +
      "peer ids are never used again; start with the old id, or add a new member with an empty folder",
  );
}

/** What a new region is created from. @throws RecoveryError when this peer is not among its first members. */
export function bootstrapOf({ regionId, peerId, members, join }: RegionRecovery): RegionBootstrap {
  if (join) return { regionId, peerId };
  if (!members.some((member) => member.peerId === peerId)) {
    throw new RecoveryError(
      `peer ${peerId} is not among the first members of region ${regionId}: ` +
        "name it there, or start it with `join`",
    );
  }
  const confState = createConfState({ voters: members.map((member) => member.peerId) });
  const initial = { index: INITIAL_INDEX, term: INITIAL_TERM, confState };
  return { regionId, peerId, initial };
}

/** No replica is in an earlier term than an entry of its log: the first leader leads term 2. */
async function enterInitialTerm(storage: RaftStorage): Promise<RaftStorage> {
  const { hardState } = storage.initialState();
  if (hardState.currentTerm < INITIAL_TERM && storage.firstIndex() > INITIAL_INDEX) {
    await storage.append({ hardState: { ...hardState, currentTerm: INITIAL_TERM } });
  }
  return storage;
}

/**
 * Finishes the installation of a snapshot that the end of the process interrupted: the log begins
 * after it, the state machine is behind, and its state is in the snapshot store.
 *
 * @throws StateMachineError when the state machine cannot be restored, SnapshotStoreError when the
 *   snapshots cannot be read.
 */
export async function finishInstallation(
  storage: Pick<RaftStorage, "regionId" | "firstIndex" | "term">,
  stateMachine: Pick<DurableStateMachine, "lastApplied" | "restore">,
  snapshots: SnapshotStore,
  logger: Logger,
): Promise<undefined> {
  const index = storage.firstIndex() - 1;
  if (index === 0 || stateMachine.lastApplied() >= index) return;
  const { sound, damaged } = await snapshots.list(storage.regionId);
  const stored = sound.find(({ metadata }) => metadata.index === index);
  if (stored === undefined) {
    const place = damaged.find((one) => one.index === index)?.place;
    if (place === undefined) return;
    throw new SnapshotStoreError(
      `Cannot read ${place} as its footer is damaged: ${REPLACE_ADVICE}`,
    );
  }
  if (stored.metadata.term !== storage.term(index)) return;
  logger.info(
    `region ${storage.regionId}: installs the snapshot of index ${index}, as it had begun`,
  );
  try {
    await stateMachine.restore(stored.read(), index);
  } catch (cause) {
    throw restorationError(stored, cause);
  }
  await stored.remove();
}

/** Where a machine in memory begins. */
export interface RecoveredMemory {
  /** The last index it has applied, in terms of the log; 0 when the log no longer holds what it lacks. */
  readonly lastApplied: number;
  /** The snapshot that it was restored from, if any. */
  readonly newest: StoredSnapshot | undefined;
}

/**
 * Restores a machine in memory from the newest snapshot that the log goes on from. One that is damaged is
 * passed over. Where none is left the log may have all, or a leader has to send the state anew.
 *
 * @throws StorageError when the disk fails, SnapshotStoreError when the snapshots cannot be listed.
 */
export async function recoverMemory(
  storage: RaftStorage,
  machine: Pick<DurableStateMachine, "restore">,
  snapshots: SnapshotStore,
  logger: Logger,
): Promise<RecoveredMemory> {
  const { regionId } = storage;
  const name = `region ${regionId}:`;
  const base = storage.firstIndex() - 1;
  const { sound, damaged } = await snapshots.list(regionId);
  for (const { place } of damaged) {
    logger.error(`${name} ${place} is damaged: its footer is not sound`);
  }
  for (const newest of sound) {
    const { index, term, confState, members } = newest.metadata;
    if (index < base || index > storage.lastIndex() || storage.term(index) !== term) continue;
    try {
      // Where the log takes over from a damaged one, the machine must not have a part of it.
      if (base <= INITIAL_INDEX) await readWhole(newest);
      await machine.restore(newest.read(), index);
    } catch (error) {
      logger.error(`${name} ${newest.place} cannot be restored from: ${error}`);
      continue;
    }
    // A process that ended before the log knew of a received one has not saved its configuration.
    if (index > storage.confStateIndex()) await storage.saveConfState(confState, index, members);
    return { lastApplied: index, newest };
  }
  if (base <= INITIAL_INDEX) return { lastApplied: base, newest: undefined };
  logger.error(
    `${name} the state up to index ${base} is gone: this member votes, and leads only once its leader ` +
      `has sent the state anew; if none can, ${REPLACE_ADVICE}`,
  );
  return { lastApplied: 0, newest: undefined };
}

/** Reads a snapshot to its end, where its checksum is. @throws SnapshotStoreError when it is damaged */
async function readWhole(stored: StoredSnapshot): Promise<void> {
  const chunks = stored.read();
  for await (const chunk of chunks) chunks.recycle?.(chunk);
}

/** Says that a state machine could not be restored from a snapshot that the log begins after. */
export function restorationError(
  { regionId, metadata: { index }, place }: StoredSnapshot,
  cause: unknown,
): StateMachineError {
  return new StateMachineError(
    `the state machine of region ${regionId} could not be restored from the snapshot of index ` +
      `${index} (${place}): ${errorMessage(cause)}; the log begins after it, so the next start ` +
      `tries that again: if it cannot either, ${REPLACE_ADVICE}`,
    { cause },
  );
}

/**
 * The index the state machine has applied, in terms of the log.
 *
 * @throws RecoveryError when log and state machine do not meet: the machine is ahead of the log, or
 *   the log no longer holds what the machine lacks.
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
        `log ends at ${lastIndex}: log and state machine are not of the same time; restore both ` +
        "from one backup, or replace this member by a new one with an empty data folder",
    );
  }
  if (lastApplied < firstIndex - 1) {
    throw new RecoveryError(
      `the state machine of region ${storage.regionId} has applied index ${lastApplied}, but the ` +
        `log begins at ${firstIndex}: the entries between are gone; restore the state machine ` +
        "from a backup, or replace this member by a new one with an empty data folder",
    );
  }
  return lastApplied;
}
