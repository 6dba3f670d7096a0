/**
 * Creates a peer's Raft core (`RawNode`) and its view of the storage. The core sees only snapshot
 * metadata; the state machine produces the data when a snapshot is sent.
 *
 * @module
 */

import {
  type LogStorage,
  RawNode,
  type SnapshotMetadata,
  SnapshotTemporarilyUnavailableError,
} from "../../raft/mod.ts";
import type { CheckedLimits } from "../contract/limits.ts";
import type { PeerOptions } from "../contract/peer_options.ts";

const NO_BYTES = new Uint8Array(0);

/** Returns the metadata of a snapshot taken now, or undefined if unavailable. */
type Describe = () => SnapshotMetadata | undefined;

/** Wraps the log for the Raft core. */
function coreStorage(storage: LogStorage, describe: Describe): LogStorage {
  return {
    initialState: () => storage.initialState(),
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

/**
 * Creates a Raft core with asynchronous storage writes.
 *
 * @throws ConfigError if an option is invalid.
 * @throws RaftInvariantError if the storage is inconsistent.
 */
export function createCore(
  options: PeerOptions,
  limits: CheckedLimits,
  describe: Describe,
): RawNode {
  return new RawNode({
    id: options.id,
    storage: coreStorage(options.storage, describe),
    random: options.random,
    electionTick: options.electionTick,
    heartbeatTick: options.heartbeatTick,
    // The commit index is written lazily, so a crash can leave it below the applied index. The core
    // raises it to this value.
    applied: options.lastApplied,
    asyncStorageWrites: true,
    maxSizePerMessage: limits.appendBytesMax,
    maxCommittedSizePerReady: limits.applyBytesMax,
    maxUncommittedSize: limits.uncommittedBytesMax,
    maxInflightMessages: limits.inflightMessagesMax,
    maxInflightBytes: Math.max(limits.inflightBytesMax, limits.appendBytesMax),
    maxInflightEntries: limits.inflightEntriesMax,
    preVote: true,
    checkQuorum: true,
    readOnly: "safe",
    stepDownOnRemoval: true,
    // A removed leader may be the only member that knows its removal committed. It never campaigns
    // and denies votes to shorter logs, so the others must learn the commit index from vote
    // messages.
    commitByVote: true,
    logger: options.logger,
    describePeers: options.describe?.bind(undefined, "peer"),
  });
}
