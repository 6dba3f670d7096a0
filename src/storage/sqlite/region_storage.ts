/**
 * The SQLite implementation of `RaftStorage`. A write updates the in-memory state immediately and
 * is persisted by the next group commit. Reads go to disk only on a cache miss.
 *
 * @module
 */

import {
  CompactedError,
  type ConfState,
  entrySize,
  type RaftLogEntry,
  type Snapshot,
  UnavailableError,
} from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import type { LogWrite, RaftStorage } from "../contract.ts";
import { closedError, destroyedError, StorageError } from "../errors.ts";
import {
  afterAppend,
  afterCompact,
  afterConfState,
  RegionReads,
  type RegionState,
  snapshotMetadata,
} from "../region_state.ts";
import type {
  GroupCommitter,
  GroupMember,
  RegionWrite,
  WriteGroup,
} from "./writer/group_commit.ts";
import type { LogCache } from "./log_cache.ts";
import type { LogReader } from "./reader.ts";
import { INDEX_MAX } from "./schema.ts";
import type { LoadedRegion } from "./load.ts";

/** Maximum size of an entry (command plus context) or of snapshot data: 512 MiB. */
export const VALUE_BYTES_MAX: number = 512 * 1024 * 1024;

/** Maximum compacted rows deleted per transaction, to keep transactions short. */
const SWEEP_ROWS = 1024;

/**
 * A transaction that appends at least this many rows deletes as many compacted rows. It then reuses
 * their pages, which SQLite would otherwise write twice. After a smaller one, deletion continues in
 * the next transaction.
 */
const LARGE_APPEND_ROWS = 32;

/** Estimated WAL growth per deleted row. */
const SWEPT_ROW_BYTES = 16;

/**
 * Committed entries that stay cached for lagging followers. With many more, entries outlive the
 * young generation of the garbage collector, which costs a tenth of the CPU time under load.
 */
const CACHED_COMMITTED_ENTRIES = 1024;

const NO_BYTES = new Uint8Array(0);

/** Database resources shared by all regions of a node. */
export interface SharedDatabase {
  readonly committer: GroupCommitter;
  readonly reader: LogReader;
  /** Size limit of each region's entry cache, in bytes. */
  readonly cacheBytesMax: number;
}

/** SQLite storage for one region. Created by `SqliteNodeStorage`. */
export class SqliteRaftStorage extends RegionReads implements RaftStorage, GroupMember {
  /** Identifies the region in `raft_log` keys. */
  readonly slot: number;
  readonly #shared: SharedDatabase;
  readonly #committer: GroupCommitter;
  readonly #cache: LogCache;
  #state: RegionState;
  /** Data of the stored snapshot until it is durable. It is then read from the database. */
  #snapshotData: Uint8Array | undefined;
  /** Writes that are not durable yet, in order. */
  readonly #pending: RegionWrite[] = [];
  /** Last durable truncated index. Rows at or below it may be deleted. */
  #sweepTo: number;
  /**
   * The previous `#sweepTo`. Rows at or below it do not wait for large appends to replace them, or
   * the log would keep its highest row count however large its entries become.
   */
  #overdueTo = 0;
  /** Commit index of the last durable write since open. */
  #durableCommit = 0;
  /** Rows at or below this index are deleted, or their deletion is queued. */
  #sweptTo = 0;
  #failure: StorageError | undefined = undefined;
  #isDestroyed = false;
  readonly #termAt = (index: number): number => this.#lookUpTerm(this.#state, index);

  /** Wraps a region that has been loaded and validated. */
  constructor(region: LoadedRegion, shared: SharedDatabase) {
    super(region);
    this.slot = region.slot;
    this.#shared = shared;
    this.#committer = shared.committer;
    this.#cache = region.cache;
    this.#state = region.state;
    this.#sweepTo = region.state.truncatedIndex;
    this.#sweep(this.#sweepTo);
  }

  protected override state(): RegionState {
    if (this.#committer.closing) throw closedError();
    if (this.#isDestroyed) throw destroyedError(this.regionId);
    return this.#state;
  }

  /** Returns the term of the entry at `index`. */
  term(index: number): number {
    return this.#lookUpTerm(this.state(), index);
  }

  /** Returns the entries in [low, high), limited to `sizeMax` bytes but at least one entry. */
  entries(low: number, high: number, sizeMax: number): RaftLogEntry[] {
    const { truncatedIndex, lastIndex } = this.state();
    if (low <= truncatedIndex) throw new CompactedError();
    if (high > lastIndex + 1) throw new UnavailableError();
    let result: RaftLogEntry[] = [];
    let size = 0;
    const cached = this.#cache.firstIndex;
    if (low < Math.min(cached, high)) {
      ({ entries: result, bytes: size } = this.#readEntries(low, Math.min(cached, high), sizeMax));
      if (low + result.length < cached) return result;
    }
    for (let index = low + result.length; index < high; index++) {
      const entry = this.#cache.get(index);
      size += entrySize(entry);
      if (size > sizeMax && result.length > 0) break;
      result.push(entry);
    }
    return result;
  }

  /** Returns the latest snapshot. */
  snapshot(): Snapshot {
    const metadata = snapshotMetadata(this.state(), this.#termAt);
    if (this.#state.snapshot === undefined) return { metadata, data: NO_BYTES };
    const data = this.#snapshotData ??
      this.#reading(() => this.#shared.reader.snapshotData(this, metadata.index));
    return { metadata, data };
  }

  /** Writes entries, state and snapshot in one durable transaction. */
  append(write: LogWrite): Promise<void> {
    return this.#write(() => {
      const before = this.#state;
      const next = afterAppend(before, write, this.#termAt);
      const bytes = checkLimits(next, write);
      const group = this.#record(next);
      group.bytes += bytes;
      group.entryBytes += bytes;
      if (write.snapshot !== undefined) this.#install(group, before, write.snapshot);
      const entries = write.entries;
      if (entries !== undefined && entries.length > 0) {
        const end = write.snapshot === undefined ? before.lastIndex : next.truncatedIndex;
        this.#appendEntries(group, end, entries);
      }
      return group;
    });
  }

  /** Saves the configuration and members produced by the entry at `index`. */
  saveConfState(confState: ConfState, index: number, members?: MemberList): Promise<void> {
    return this.#write(() => this.#record(afterConfState(this.#state, confState, index, members)));
  }

  /** Discards log entries up to and including `index`. */
  compact(index: number, snapshot?: Snapshot): Promise<void> {
    return this.#write(() => {
      const next = afterCompact(this.#state, index, snapshot, this.#termAt);
      const dropped = this.#state.snapshot !== undefined && next.snapshot === undefined;
      if (snapshot !== undefined) checkValue("a snapshot", snapshot.data.length);
      const group = this.#record(next);
      if (snapshot !== undefined) this.#saveSnapshot(group, snapshot.metadata.index, snapshot.data);
      else if (dropped) this.#saveSnapshot(group, 0, undefined);
      this.#cache.evict(0, next.truncatedIndex);
      return group;
    });
  }

  /** Implements {@linkcode GroupMember}. Applications must not call this method. */
  committed(write: RegionWrite): void {
    this.#pending.shift();
    if (write.state.snapshot === this.#state.snapshot) this.#snapshotData = undefined;
    this.#evict(write.state);
    if (write.state.truncatedIndex > this.#sweepTo) this.#overdueTo = this.#sweepTo;
    this.#sweepTo = write.state.truncatedIndex;
    this.#sweep(write.appendedRows < LARGE_APPEND_ROWS ? this.#sweepTo : this.#overdueTo);
  }

  /** Adds the deletion of all rows to `group`. Applications must not call this method. */
  destroy(group: WriteGroup): void {
    this.#isDestroyed = true;
    this.#failure = destroyedError(this.regionId);
    // A group saves its regions' rows last. It would find this one's row deleted, and report
    // corruption.
    group.regions.delete(this);
    group.operations.push((transaction) => transaction.destroyRegion(this));
    group.bytes += (this.#state.lastIndex - this.#state.truncatedIndex) * SWEPT_ROW_BYTES;
    group.frees = true;
  }

  /** Runs `change`, which validates and queues a write, and returns its group commit's promise. */
  #write(change: () => WriteGroup): Promise<void> {
    const failure = this.#committer.failure ?? this.#failure;
    if (failure !== undefined) return Promise.reject(failure);
    try {
      return change().promise;
    } catch (error) {
      if (error instanceof StorageError) this.#failure = error;
      return Promise.reject(error);
    }
  }

  /** Sets the region's state to `next` and adds it to the current group commit. */
  #record(next: RegionState): WriteGroup {
    const group = this.#committer.group();
    const write = group.regions.get(this);
    if (write === undefined) {
      const added: RegionWrite = { state: next, lowIndex: Infinity, appendedRows: 0 };
      group.regions.set(this, added);
      this.#pending.push(added);
    } else {
      write.state = next;
    }
    this.#state = next;
    return group;
  }

  #install(group: WriteGroup, before: RegionState, snapshot: Snapshot): void {
    const { index } = snapshot.metadata;
    if (index < before.lastIndex) this.#delete(group, index + 1, before.lastIndex);
    this.#cache.reset(index + 1);
    this.#saveSnapshot(group, index, snapshot.data);
  }

  #appendEntries(group: WriteGroup, end: number, entries: readonly RaftLogEntry[]): void {
    const first = entries[0].index;
    if (first <= end) {
      this.#delete(group, first, end);
      this.#cache.truncate(first);
    }
    for (let i = 0; i < entries.length; i++) this.#cache.push(entries[i]);
    const write = this.#pending[this.#pending.length - 1];
    if (first < write.lowIndex) write.lowIndex = first;
    const sweptRows = write.appendedRows < LARGE_APPEND_ROWS ? 0 : write.appendedRows;
    write.appendedRows += entries.length;
    if (write.appendedRows >= LARGE_APPEND_ROWS && this.#sweptTo < this.#sweepTo) {
      const low = this.#sweptTo + 1;
      this.#sweptTo = Math.min(this.#sweptTo + write.appendedRows - sweptRows, this.#sweepTo);
      this.#delete(group, low, this.#sweptTo);
    }
    const copy = entries.slice();
    group.operations.push((transaction) => transaction.append(this, copy));
  }

  #delete(group: WriteGroup, low: number, high: number): void {
    group.operations.push((transaction) => transaction.delete(this.slot, low, high));
    group.frees = true;
  }

  #saveSnapshot(group: WriteGroup, index: number, data: Uint8Array | undefined): void {
    group.operations.push((transaction) => transaction.saveSnapshot(this, index, data));
    group.bytes += data?.length ?? 0;
    this.#snapshotData = data;
  }

  /** Shrinks the cache to its limits, keeping entries that are not yet durable. */
  #evict({ hardState }: RegionState): void {
    let limit = this.#state.lastIndex;
    for (const write of this.#pending) limit = Math.min(limit, write.lowIndex - 1);
    this.#cache.evict(0, Math.min(limit, this.#durableCommit - CACHED_COMMITTED_ENTRIES));
    this.#cache.evict(this.#shared.cacheBytesMax, limit);
    // The entries that this write commits have yet to be applied. Updating this before the eviction
    // could drop them from the cache just before they are read.
    this.#durableCommit = hardState.commitIndex;
  }

  /** Queues deletion of the next batch of obsolete rows, at or below a durable truncated index. */
  #sweep(truncatedIndex: number): void {
    if (this.#sweptTo >= truncatedIndex || this.#committer.closing || this.#isDestroyed) return;
    // A snapshot can be far ahead of the log that it replaces. Skip the indexes without a row, or
    // the sweep would spend many transactions on deleting nothing.
    const low = this.#shared.reader.lowestRow(this.slot, this.#sweptTo + 1, truncatedIndex);
    this.#sweptTo = Math.min((low ?? Infinity) + SWEEP_ROWS - 1, truncatedIndex);
    if (low === undefined) return;
    const group = this.#record(this.#state);
    this.#delete(group, low, this.#sweptTo);
    group.bytes += (this.#sweptTo - low + 1) * SWEPT_ROW_BYTES;
  }

  #lookUpTerm(state: RegionState, index: number): number {
    if (index < state.truncatedIndex) throw new CompactedError();
    if (index > state.lastIndex) throw new UnavailableError();
    if (index === state.lastIndex) return state.lastTerm;
    if (index === state.truncatedIndex) return state.truncatedTerm;
    if (index >= this.#cache.firstIndex) return this.#cache.get(index).term;
    return this.#readEntries(index, index + 1, 0).entries[0].term;
  }

  #readEntries(low: number, high: number, sizeMax: number) {
    return this.#reading(() => this.#shared.reader.entries(this, low, high, sizeMax));
  }

  /** Runs a database read. A storage error permanently fails later writes to the region. */
  #reading<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      if (error instanceof StorageError) this.#failure ??= error;
      throw error;
    }
  }
}

/**
 * Returns the total payload size of a write's entries, in bytes.
 *
 * @throws StorageError `STORAGE_LIMIT` if an index or value is too large to store.
 */
export function checkLimits(next: RegionState, { entries, snapshot }: LogWrite): number {
  if (next.lastIndex > INDEX_MAX) {
    throw new StorageError(
      "STORAGE_LIMIT",
      `cannot store an entry of index ${next.lastIndex}: the largest index is ${INDEX_MAX}`,
    );
  }
  if (snapshot !== undefined) checkValue("a snapshot", snapshot.data.length);
  let bytes = 0;
  if (entries === undefined) return bytes;
  for (let i = 0; i < entries.length; i++) {
    const { command, context } = entries[i];
    const length = command.length + (context?.length ?? 0);
    if (length > VALUE_BYTES_MAX) checkValue("an entry", length);
    bytes += length;
  }
  return bytes;
}

function checkValue(name: string, length: number): void {
  if (length <= VALUE_BYTES_MAX) return;
  throw new StorageError(
    "STORAGE_LIMIT",
    `cannot store ${name} of ${length} bytes: the limit is ${VALUE_BYTES_MAX}`,
  );
}
