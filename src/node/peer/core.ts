/**
 * The consensus core of a peer, as its options ask for it, and the storage as it shall see it. Snapshots are
 * made by the state machine when they are sent: the core knows what they stand for, and nothing of what they
 * hold.
 *
 * @module
 */

import {
  CompactedError,
  type ConfState,
  type LogStorage,
  type MemberList,
  RawNode,
  type SnapshotMetadata,
  SnapshotTemporarilyUnavailableError,
  UnavailableError,
} from "../../raft/mod.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { PeerOptions } from "../contract/peer_options.ts";

/** Ticks without a word from the leader after which a follower campaigns. */
export const ELECTION_TICK_DEFAULT = 10;

const NO_BYTES = new Uint8Array(0);

/**
 * The log of a peer as its core sees it. What has been applied is committed, even when the stored commit index
 * is older: that may have been lost, as it is not written on its own.
 *
 * @param describe what a snapshot would stand for that is made now; undefined while none can be made.
 */
export function coreStorage(
  storage: LogStorage,
  lastApplied: number,
  describe: () => SnapshotMetadata | undefined,
): LogStorage {
  const { hardState, confState } = storage.initialState();
  const commitIndex = Math.max(hardState.commitIndex, lastApplied);
  return {
    initialState: () => ({ hardState: { ...hardState, commitIndex }, confState }),
    entries: (low, high, sizeMax) => storage.entries(low, high, sizeMax),
    term: (index) => storage.term(index),
    firstIndex: () => storage.firstIndex(),
    lastIndex: () => storage.lastIndex(),
    snapshot() {
      const metadata = describe();
      if (metadata === undefined) throw new SnapshotTemporarilyUnavailableError();
      return { metadata, data: NO_BYTES };
    },
  };
}

/** The metadata of a snapshot of `index`; undefined when the log does not know that index. */
export function describeSnapshot(
  storage: LogStorage,
  index: number,
  confState: ConfState,
  members: MemberList,
): SnapshotMetadata | undefined {
  try {
    return { index, term: storage.term(index), confState, members };
  } catch (error) {
    if (error instanceof CompactedError || error instanceof UnavailableError) return undefined;
    throw error;
  }
}

/**
 * Makes the core of a peer, which writes asynchronously.
 *
 * @param storage the storage of the options, as the core shall see it.
 * @throws ConfigError when an option is invalid, RaftInvariantError when the storage is.
 */
export function createCore(
  options: PeerOptions,
  storage: LogStorage,
  limits: CheckedLimits,
): RawNode {
  return new RawNode({
    id: options.id,
    storage,
    random: options.random,
    electionTick: options.electionTick ?? ELECTION_TICK_DEFAULT,
    heartbeatTick: options.heartbeatTick ?? 1,
    applied: options.lastApplied,
    asyncStorageWrites: true,
    maxSizePerMessage: limits.appendBytesMax,
    maxCommittedSizePerReady: limits.applyBytesMax,
    maxUncommittedSize: limits.uncommittedBytesMax,
    maxInflightMessages: limits.inflightMessagesMax,
    maxInflightBytes: Math.max(limits.inflightBytesMax, limits.appendBytesMax),
    preVote: true,
    checkQuorum: true,
    readOnly: "safe",
    stepDownOnRemoval: true,
    // A leader that is removed may be the only one that knows it: others may need its vote, which it
    // refuses where their logs are shorter, and it never campaigns itself.
    commitByVote: true,
    logger: options.logger,
  });
}
