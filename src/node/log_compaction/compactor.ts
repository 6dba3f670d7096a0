/**
 * Schedules log compaction for one replica. At most one compaction runs at a time.
 *
 * The log retains entries that active followers still need, up to a hard limit; followers further
 * behind get a snapshot. Compaction never passes the state machine's durable index.
 *
 * @module
 */

import { entriesSize, type Logger, type LogStorage } from "../../raft/mod.ts";
import type { LogWrite } from "../../storage/contract.ts";
import { type CheckedCompaction, LogMeter } from "./policy.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { LogHold } from "../contract/backup_agent.ts";
import type { Peer } from "../peer/peer.ts";

/** Log bytes sampled at startup to estimate the average entry size. */
const SAMPLE_BYTES = 256 * 1024;

/** A compaction must discard at least 1/16 of its trigger threshold, to avoid many small ones. */
const MIN_DISCARD_DIVISOR = 16;

/**
 * Election timeouts for which the log is retained for an unresponsive follower. The follower may be
 * restarting or installing a large snapshot, and will need those entries afterwards.
 */
const ALIVE_TIMEOUTS = 120;

/** Minimum ticks between flush requests to the state machine. */
const FLUSH_TICKS = 20;

/** Idle ticks after which a blocked compaction is no longer retried until the next write. */
const PATIENCE_TICKS = 5 * FLUSH_TICKS;

/** Persisted application state: a durable state machine, or an in-memory one's snapshots. */
export interface DurableState extends Pick<DurableStateMachine, "durableIndex"> {
  /**
   * Requests that the applied state be made durable soon.
   *
   * @param logBytes Size of the entries applied after `durableIndex()`.
   */
  flush?(logBytes: number): void;
}

/** Decides when to compact one log, and up to which index. */
export class Compactor {
  readonly #peer: Peer;
  readonly #storage: LogStorage;
  readonly #state: DurableState;
  readonly #options: CheckedCompaction;
  readonly #logger: Logger;
  readonly #meter: LogMeter;
  #busy = false;
  #flushTicks = 0;
  #ticksSinceWrite = 0;

  /** Samples the existing log to estimate its size. */
  constructor(
    peer: Peer,
    storage: LogStorage,
    state: DurableState,
    options: CheckedCompaction,
    logger: Logger,
  ) {
    this.#peer = peer;
    this.#storage = storage;
    this.#state = state;
    this.#options = options;
    this.#logger = logger;
    const [first, last] = [storage.firstIndex(), storage.lastIndex()];
    this.#meter = new LogMeter(first, last, averageBytes(storage, first, last));
  }

  /** Whether further ticks may compact the log, even if nothing else happens. */
  get needsTicks(): boolean {
    return this.#ticksSinceWrite < PATIENCE_TICKS && this.#isDue;
  }

  /** Updates the log size estimate for a write issued to the storage. */
  written({ snapshot, entries }: LogWrite): void {
    this.#ticksSinceWrite = 0;
    if (snapshot !== undefined) this.#meter.reset(snapshot.metadata.index);
    if (entries !== undefined) this.#meter.append(entries);
  }

  /**
   * Checks once per tick whether to compact the log.
   *
   * @param outgoingIndex Lowest index of any snapshot being sent, or `Infinity`.
   * @param hold The entries that a continuous backup still needs.
   * @returns The index to compact up to, if due. The caller must then call `compacted`.
   */
  tick(outgoingIndex: number, hold?: LogHold): number | undefined {
    this.#ticksSinceWrite++;
    if (this.#flushTicks > 0) this.#flushTicks--;
    if (this.#busy || !this.#isDue) return undefined;
    const firstIndex = this.#storage.firstIndex();
    const { lastApplied } = this.#peer;
    const held = hold && Math.max(hold.index, this.#meter.lowestWithin(hold.bytesMax, lastApplied));
    const target = Math.min(this.#target(outgoingIndex), held ?? Infinity);
    if (this.#state.durableIndex() < target && outgoingIndex === Infinity) {
      this.#flush(lastApplied);
    }
    const index = Math.min(target, this.#state.durableIndex());
    const discarded = index - firstIndex + 1;
    if (
      discarded < Math.max(1, Math.min(this.#options.entriesMax, lastApplied) / MIN_DISCARD_DIVISOR)
    ) {
      // By the count alone, a few large entries would never be discarded, and would keep the log
      // above `bytesMax`.
      const bytes = discarded < 1 ? 0 : this.#meter.bytes(firstIndex - 1, index);
      if (bytes < this.#options.bytesMax / MIN_DISCARD_DIVISOR) return undefined;
    }
    this.#busy = true;
    this.#meter.discard(index);
    this.#logger.debug(`compacting the log up to ${index} (${discarded} entries)`);
    return index;
  }

  /** Reports that the compaction requested by `tick` has finished. */
  compacted(): void {
    this.#busy = false;
  }

  /** Whether the log is long enough to be compacted. */
  get #isDue(): boolean {
    const base = this.#storage.firstIndex() - 1;
    const { lastApplied } = this.#peer;
    return lastApplied - base > this.#options.entriesMax ||
      this.#meter.bytes(base, lastApplied) > this.#options.bytesMax;
  }

  /** Returns the index to compact up to. The caller must cap it at the durable index. */
  #target(outgoingIndex: number): number {
    const { id: self, lastApplied, progress } = this.#peer;
    // Discarding entries that an active follower lacks would force a snapshot. Discarding those
    // after an outgoing snapshot would force another one as soon as it is installed.
    let needed = outgoingIndex;
    for (const [id, { state, pendingSnapshot, matchIndex }] of progress ?? []) {
      if (id === self || !this.#peer.isAlive(id, ALIVE_TIMEOUTS)) continue;
      needed = Math.min(needed, state === "snapshot" ? pendingSnapshot : matchIndex);
    }
    const behind = (entries: number, bytes: number): number =>
      Math.max(lastApplied - entries, this.#meter.lowestWithin(bytes, lastApplied));
    const wanted = behind(this.#options.keepEntries, this.#options.keepBytes);
    const hard = behind(this.#options.laggingEntriesMax, this.#options.laggingBytesMax);
    return Math.min(wanted, Math.max(needed, hard));
  }

  /** Requests a state machine flush, because entries are kept until their effects are durable. */
  #flush(lastApplied: number): void {
    if (this.#flushTicks > 0 || this.#state.flush === undefined) return;
    this.#flushTicks = FLUSH_TICKS;
    this.#state.flush(this.#meter.bytes(this.#state.durableIndex(), lastApplied));
  }
}

function averageBytes(storage: LogStorage, first: number, last: number): number {
  if (last < first) return 0;
  const sample = storage.entries(first, last + 1, SAMPLE_BYTES);
  return entriesSize(sample) / sample.length;
}
