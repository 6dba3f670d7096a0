/**
 * The consensus core: Raft as a deterministic state machine with no I/O, clock or randomness of its
 * own. It runs in any ECMAScript runtime.
 *
 * The host (the application that embeds the core) creates a `RawNode` from a `Config` and a
 * `LogStorage`, and then:
 *
 * - calls `tick` at a fixed interval;
 * - passes every message from a peer to `step`;
 * - calls `propose`, `proposeConfChange` and `readIndex` for client requests;
 * - after each of these calls, processes `ready()` while `hasReady()` is true.
 *
 * **With synchronous storage writes** (the default), process a `Ready` in this order:
 *
 * 1. Send `messages`. They need not wait for the disk, so a leader replicates while it writes.
 * 2. Write `snapshot`, `entries` and `hardState` to stable storage in one atomic transaction. An
 *   entry at an existing index replaces that entry and all later ones. If `mustSync` is set or
 *   there is a `snapshot`, sync before continuing.
 * 3. Send `messagesAfterAppend`.
 * 4. If there is a `snapshot`, restore the state machine from it.
 * 5. Apply `committedEntries` in order. For each configuration change, call `applyConfChange` and
 *   persist the returned configuration with the entry's index. Serve the `readStates` whose index
 *   is applied.
 * 6. Call `advance()`.
 *
 * **With asynchronous storage writes**, do not call `advance`.
 *
 * - `storage-append` messages to `APPEND_THREAD` carry the data to write: `entries`, `snapshot`,
 *   and the hard state as `term`, `vote` and `commit` (unchanged if all three are 0).
 * - `storage-apply` messages to `APPLY_THREAD` carry the entries to apply.
 * - Process each queue strictly in order. When a message's work is complete (durable, for appends),
 *   deliver its `responses`: through `step` if addressed to this replica, otherwise over the
 *   network.
 * - Send `vote` messages only after the `storage-append` of the same Ready completes. Send all
 *   other messages immediately.
 * - A snapshot write is complete only after the state machine is restored from it. Skip any entries
 *   up to the snapshot index that are still in the apply queue.
 *
 * Vote requests must wait because a candidate that lost its term and vote in a crash could be
 * elected again in the same term, and write different entries at the same indexes.
 *
 * **After a restart**, storage returns the durable state and `Config.applied` gives the state
 * machine's applied index. Later committed entries are delivered again. Skip `applyConfChange` for
 * entries up to the index persisted with the configuration, which already includes them. Discard
 * storage responses from before the restart.
 *
 * Entries, messages and byte arrays are shared without copying and must not be modified.
 *
 * A `RaftInvariantError` indicates a bug in the core, or storage that lost durable data. Stop the
 * replica; the error message names the violated invariant.
 *
 * @example
 * ```ts
 * import { createConfState, RawNode } from "@flaredb/raft/raft";
 * import { MemoryStorage } from "@flaredb/raft/storage";
 *
 * const storage = new MemoryStorage({
 *   regionId: 1,
 *   peerId: 1,
 *   initial: { index: 1, term: 1, confState: createConfState({ voters: [1] }) },
 * });
 * const node = new RawNode({ id: 1, storage, random: (bound) => bound - 1 });
 * node.campaign();
 * while (node.hasReady()) {
 *   const ready = node.ready();
 *   await storage.append(ready);
 *   node.advance();
 * }
 * console.assert(node.basicStatus().softState.role === "leader");
 * ```
 *
 * @module
 */

export {
  APPEND_THREAD,
  APPLY_THREAD,
  CompactedError,
  ConfigError,
  createConfState,
  createEntry,
  createMessage,
  decodeConfChange,
  ProposalDroppedError,
  RaftError,
  RaftInvariantError,
  RawNode,
  ReplicationState,
  SnapshotTemporarilyUnavailableError,
  UnavailableError,
} from "../raft/mod.ts";

export type * from "./types/log.ts";
export type {
  BasicStatus,
  ConfChange,
  ConfChangeSingle,
  ConfChangeV2,
  Config,
  HardState,
  InitialState,
  Logger,
  LogStorage,
  Message,
  MessageType,
  Proposal,
  RaftEvent,
  ReadState,
  Ready,
  Role,
  SoftState,
  Status,
} from "../raft/mod.ts";
