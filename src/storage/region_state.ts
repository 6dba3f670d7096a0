/**
 * Region metadata and its transitions. These pure functions enforce the storage contract, so that
 * all implementations reject the same invalid writes before they reach the disk.
 *
 * @module
 */

import {
  type ConfState,
  createConfState,
  type HardState,
  type InitialState,
  NO_PEER,
  PEER_ID_MAX,
  type PeerId,
  type RaftLogEntry,
  type Snapshot,
  type SnapshotMetadata,
} from "../raft/mod.ts";
import { encodeMemberList, type MemberList, NO_MEMBERS, snapshotMembers } from "../base/members.ts";
import {
  type LogWrite,
  NO_FACTS,
  type NodeIdentity,
  type RegionInit,
  type ReplicaFacts,
} from "./contract.ts";
import { StorageError, type StorageErrorCode } from "./errors.ts";
import { errorMessage } from "../base/error_message.ts";

/** A region's persistent state, excluding log entries. Immutable: each write creates a copy. */
export interface RegionState {
  /**
   * Term, vote and commit index. The commit index is at least `truncatedIndex` and
   * `confStateIndex`.
   */
  readonly hardState: HardState;
  /** Current Raft configuration. */
  readonly confState: ConfState;
  /** Index of the entry that produced `confState` and `members`. */
  readonly confStateIndex: number;
  /** Member list as of `confStateIndex`. */
  readonly members: MemberList;
  /** Last index discarded by compaction or a snapshot, or 0 if none. */
  readonly truncatedIndex: number;
  /** Term of the entry at `truncatedIndex`. */
  readonly truncatedTerm: number;
  /** Index of the last entry. Equals `truncatedIndex` if the log is empty. */
  readonly lastIndex: number;
  /** The term of the last entry. */
  readonly lastTerm: number;
  /** Metadata of the stored snapshot, whose index is at least `truncatedIndex`. */
  readonly snapshot: SnapshotMetadata | undefined;
  /** Durable facts about the replica. */
  readonly facts: ReplicaFacts;
}

/**
 * The reads of a `RaftStorage` that need only the region's state.
 * @ignore
 */
export abstract class RegionReads {
  /** ID of the region (Raft group). */
  readonly regionId: number;
  /** ID of this replica within the region. */
  readonly peerId: PeerId;

  constructor({ regionId, peerId }: RegionInit) {
    this.regionId = regionId;
    this.peerId = peerId;
  }

  /** @internal Returns the current state. Throws if the storage is closed or the region destroyed. */
  protected abstract state(): RegionState;

  /** Returns the saved hard state and configuration. */
  initialState(): InitialState {
    const { hardState, confState } = this.state();
    return { hardState, confState };
  }

  /** Returns the index of the entry that produced the current configuration. */
  confStateIndex(): number {
    return this.state().confStateIndex;
  }

  /** Returns the member list as of `confStateIndex()`. */
  members(): MemberList {
    return this.state().members;
  }

  /** Returns the durable facts about this replica. */
  facts(): ReplicaFacts {
    return this.state().facts;
  }

  /** Returns the first log index that has not been compacted. */
  firstIndex(): number {
    return this.state().truncatedIndex + 1;
  }

  /** Returns the index of the last log entry. */
  lastIndex(): number {
    return this.state().lastIndex;
  }
}

/** Returns the term at an index between `truncatedIndex` and `lastIndex`. */
export type TermLookup = (index: number) => number;

/** Returns the state of a new region. */
export function createRegionState(initial: SnapshotMetadata | undefined): RegionState {
  const index = initial?.index ?? 0;
  const term = initial?.term ?? 0;
  return {
    hardState: { currentTerm: 0, votedFor: NO_PEER, commitIndex: index },
    confState: initial?.confState ?? createConfState(),
    confStateIndex: index,
    members: snapshotMembers(initial) ?? NO_MEMBERS,
    truncatedIndex: index,
    truncatedTerm: term,
    lastIndex: index,
    lastTerm: term,
    snapshot: initial,
    facts: NO_FACTS,
  };
}

/**
 * Returns the state after applying `write`.
 *
 * @throws StorageError if the write violates a log invariant.
 */
export function afterAppend(state: RegionState, write: LogWrite, termAt: TermLookup): RegionState {
  let next = state;
  if (write.snapshot !== undefined) next = afterInstall(next, write.snapshot.metadata);
  const entries = write.entries;
  if (entries !== undefined && entries.length > 0) {
    next = afterEntries(next, entries, next === state ? termAt : undefined);
  }
  if (write.hardState !== undefined) next = afterHardState(next, write.hardState);
  if (write.facts !== undefined) next = { ...next, facts: mergeFacts(next.facts, write.facts) };
  return next;
}

function afterInstall(state: RegionState, metadata: SnapshotMetadata): RegionState {
  const { index } = metadata;
  checkMetadata(metadata);
  if (index < state.hardState.commitIndex) {
    fail(
      "STORAGE_COMMITTED",
      `cannot install a snapshot of index ${index} as entries up to ` +
        `${state.hardState.commitIndex} are committed: install a newer one`,
    );
  }
  return {
    ...createRegionState(metadata),
    hardState: withCommit(state.hardState, index),
    members: snapshotMembers(metadata) ?? state.members,
    facts: state.facts,
  };
}

function mergeFacts(stored: ReplicaFacts, given: Partial<ReplicaFacts>): ReplicaFacts {
  const { lostTerm = 0, sources = stored.sources, machine = stored.machine } = given;
  checkStorageInteger("lostTerm", lostTerm, 0);
  for (const source of sources) checkStorageInteger("the ID of a source", source, 0);
  const { isSuperseded = stored.isSuperseded, marks = stored.marks } = given;
  const facts = {
    lostTerm: Math.max(stored.lostTerm, lostTerm),
    isSuperseded,
    marks: [...marks],
    sources: [...sources],
  };
  return machine === undefined ? facts : { ...facts, machine };
}

function afterEntries(
  state: RegionState,
  entries: readonly RaftLogEntry[],
  termAt: TermLookup | undefined,
): RegionState {
  const first = entries[0].index;
  checkStorageInteger("the index of an entry", first, 1);
  if (first > state.lastIndex + 1) {
    fail(
      "STORAGE_GAP",
      `cannot append an entry of index ${first} as the log ends at ${state.lastIndex}: ` +
        `the next index must be ${state.lastIndex + 1} or lower`,
    );
  }
  if (first <= state.hardState.commitIndex) {
    fail(
      "STORAGE_COMMITTED",
      `cannot overwrite the log from index ${first}: entries up to ` +
        `${state.hardState.commitIndex} are committed`,
    );
  }
  let term = first > state.lastIndex || termAt === undefined ? state.lastTerm : termAt(first - 1);
  for (let i = 0; i < entries.length; i++) {
    const entry = entries[i];
    if (entry.index !== first + i) {
      fail(
        "STORAGE_GAP",
        `cannot append entries of index ${first + i - 1} and ${entry.index} in one write: ` +
          "indexes must be consecutive",
      );
    }
    if (!Number.isSafeInteger(entry.term) || entry.term < term) {
      fail(
        "STORAGE_REGRESSION",
        `cannot append the entry of index ${entry.index} as its term must be an integer >= ${term}, ` +
          `the term of the previous entry: current value is ${entry.term}`,
      );
    }
    term = entry.term;
  }
  const lastIndex = first + entries.length - 1;
  checkStorageInteger("the index of an entry", lastIndex, 1);
  // Truncation cannot invalidate a local snapshot: saving a snapshot commits its index, and
  // committed entries are never truncated.
  return { ...state, lastIndex, lastTerm: term };
}

function afterHardState(state: RegionState, hardState: HardState): RegionState {
  const { currentTerm, votedFor, commitIndex } = hardState;
  const old = state.hardState;
  checkStorageInteger("currentTerm", currentTerm, 0);
  checkStorageInteger("votedFor", votedFor, 0);
  checkStorageInteger("commitIndex", commitIndex, 0);
  if (currentTerm < old.currentTerm) {
    fail(
      "STORAGE_REGRESSION",
      `cannot save a current term of ${currentTerm} as ${old.currentTerm} is stored: ` +
        "the term must not decrease",
    );
  }
  if (currentTerm === old.currentTerm && old.votedFor !== NO_PEER && votedFor !== old.votedFor) {
    fail(
      "STORAGE_REGRESSION",
      `cannot save a vote for ${votedFor} as a vote for ${old.votedFor} is stored in term ` +
        `${currentTerm}: a vote never changes within a term`,
    );
  }
  if (commitIndex > state.lastIndex) {
    fail(
      "STORAGE_RANGE",
      `cannot save a commit index of ${commitIndex} as the log ends at ${state.lastIndex}`,
    );
  }
  return { ...state, hardState: withCommit(hardState, old.commitIndex) };
}

/**
 * Returns the state after `saveConfState`.
 *
 * @throws StorageError if the index is out of range.
 */
export function afterConfState(
  state: RegionState,
  confState: ConfState,
  index: number,
  members: MemberList = state.members,
): RegionState {
  checkStorageInteger("the index of a configuration", index, 0);
  if (index < state.confStateIndex) {
    fail(
      "STORAGE_REGRESSION",
      `cannot save a configuration at index ${index}: the stored one has index ${state.confStateIndex}`,
    );
  }
  if (index > state.lastIndex) {
    fail(
      "STORAGE_RANGE",
      `cannot save the configuration of index ${index} as the log ends at ${state.lastIndex}`,
    );
  }
  const hardState = withCommit(state.hardState, index);
  return { ...state, hardState, confState, confStateIndex: index, members };
}

/**
 * Returns the state after `compact`, or the same object if nothing changes.
 *
 * @throws StorageError if an index is out of range.
 */
export function afterCompact(
  state: RegionState,
  index: number,
  snapshot: Snapshot | undefined,
  termAt: TermLookup,
): RegionState {
  checkStorageInteger("the index to compact to", index, 0);
  if (index > state.lastIndex) {
    fail(
      "STORAGE_RANGE",
      `cannot compact to index ${index} as the log ends at ${state.lastIndex}`,
    );
  }
  let next = state;
  if (snapshot !== undefined) next = afterLocalSnapshot(state, index, snapshot.metadata, termAt);
  if (index <= state.truncatedIndex) return next;
  const passed = next.snapshot !== undefined && next.snapshot.index < index;
  return {
    ...next,
    hardState: withCommit(next.hardState, index),
    truncatedIndex: index,
    truncatedTerm: termAt(index),
    snapshot: passed ? undefined : next.snapshot,
  };
}

function afterLocalSnapshot(
  state: RegionState,
  compactIndex: number,
  metadata: SnapshotMetadata,
  termAt: TermLookup,
): RegionState {
  checkMetadata(metadata);
  const { index, term } = metadata;
  const lowest = Math.max(compactIndex, state.truncatedIndex, state.snapshot?.index ?? 0);
  if (index < lowest || index > state.lastIndex) {
    fail(
      "STORAGE_RANGE",
      `cannot save a snapshot at index ${index}: it must be between ${lowest} and ${state.lastIndex}`,
    );
  }
  if (termAt(index) !== term) {
    fail(
      "STORAGE_REGRESSION",
      `cannot save a snapshot of index ${index} and term ${term} as the log has term ` +
        `${termAt(index)} at that index`,
    );
  }
  return { ...state, hardState: withCommit(state.hardState, index), snapshot: metadata };
}

/**
 * Returns the stored snapshot's metadata or, without a stored snapshot, metadata for the latest
 * index whose configuration is known.
 */
export function snapshotMetadata(state: RegionState, termAt: TermLookup): SnapshotMetadata {
  if (state.snapshot !== undefined) return state.snapshot;
  const index = Math.max(state.truncatedIndex, state.confStateIndex);
  const { confState, members } = state;
  return { index, term: termAt(index), confState, members: encodeMemberList(members) };
}

/** Throws `STORAGE_OPTION` if the cluster ID or node ID is invalid. */
export function checkIdentity(identity: NodeIdentity): void {
  const { cluster, id } = identity;
  if (typeof cluster !== "string" || cluster.length === 0 || cluster.length > 128) {
    fail(
      "STORAGE_OPTION",
      "cluster must be a string of 1 to 128 characters: current value is " +
        `${JSON.stringify(cluster)}`,
    );
  }
  checkStorageInteger("id", id, 1);
}

/** Throws `STORAGE_IDENTITY` unless `identity` is the `owner` of the data at `location`. */
export function checkOwner(location: string, owner: NodeIdentity, identity: NodeIdentity): void {
  if (owner.cluster === identity.cluster && owner.id === identity.id) return;
  fail(
    "STORAGE_IDENTITY",
    `${location} belongs to node ${owner.id} of cluster ${JSON.stringify(owner.cluster)}, ` +
      `not to node ${identity.id} of cluster ${JSON.stringify(identity.cluster)}: choose ` +
      "this node's data directory, or correct the configured IDs",
  );
}

/** Maximum length of the cluster bootstrap record, in characters. */
const BOOTSTRAP_LENGTH_MAX = 65_536;

/** Throws `STORAGE_OPTION` if the bootstrap record is not a string or is too long. */
export function checkBootstrapRecord(record: string): void {
  if (typeof record === "string" && record.length <= BOOTSTRAP_LENGTH_MAX) return;
  const found = typeof record === "string" ? `${record.length} characters` : typeof record;
  const text = `the bootstrap record must be a string of at most ${BOOTSTRAP_LENGTH_MAX} ` +
    `characters: got ${found}`;
  fail("STORAGE_OPTION", text);
}

/** Throws `STORAGE_OPTION` if a new region's IDs or initial state are invalid. */
export function checkRegionInit(init: RegionInit): void {
  checkStorageInteger("regionId", init.regionId, 1);
  checkStorageInteger("peerId", init.peerId, 1, PEER_ID_MAX);
  if (init.initial !== undefined) checkMetadata(init.initial);
}

/** Throws unless a region is valid, does not exist and has a peer ID above its tombstone. */
export function checkNewRegion(
  init: RegionInit,
  exists: boolean,
  tombstones: ReadonlyMap<number, number>,
): void {
  checkRegionInit(init);
  const { regionId, peerId } = init;
  if (exists) fail("STORAGE_REGION_EXISTS", `cannot create region ${regionId}: it already exists`);
  const destroyed = tombstones.get(regionId) ?? 0;
  if (peerId > destroyed) return;
  fail(
    "STORAGE_REGION_DESTROYED",
    `cannot create peer ${peerId} of region ${regionId} as peer ${destroyed} was destroyed on ` +
      `this node: use an unused peer ID above ${destroyed}`,
  );
}

function checkMetadata(metadata: SnapshotMetadata): void {
  checkStorageInteger("the index of a snapshot", metadata.index, 0);
  checkStorageInteger("the term of a snapshot", metadata.term, 0);
  try {
    snapshotMembers(metadata);
  } catch (error) {
    fail(
      "STORAGE_OPTION",
      `the members of a snapshot are malformed (${errorMessage(error)}): use encodeMemberList`,
    );
  }
}

function withCommit(hardState: HardState, commitIndex: number): HardState {
  if (hardState.commitIndex >= commitIndex) return hardState;
  return { currentTerm: hardState.currentTerm, votedFor: hardState.votedFor, commitIndex };
}

/** Throws `STORAGE_OPTION` unless `value` is an integer from `min` to `max`. */
export function checkStorageInteger(
  name: string,
  value: number,
  min: number,
  max: number = Number.MAX_SAFE_INTEGER,
): void {
  if (!Number.isSafeInteger(value) || value < min || value > max) {
    fail(
      "STORAGE_OPTION",
      `${name} must be an integer from ${min} to ${max}: current value is ${String(value)}`,
    );
  }
}

function fail(code: StorageErrorCode, message: string): never {
  throw new StorageError(code, message);
}
