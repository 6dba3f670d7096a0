/**
 * Says at ticks when the log of one replica is to be compacted, and how far; one compaction at a time.
 *
 * @module
 */

import type { Logger, LogStorage, PeerId, RaftLogEntry } from "../../raft/mod.ts";
import type { LogWrite } from "../../storage/contract.ts";
import {
  type CheckedCompaction,
  compactionTarget,
  isCompactionDue,
  LogMeter,
  neededByFollowers,
} from "./policy.ts";
import type { DurableStateMachine } from "../contract/state_machine.ts";
import type { PeerStatus } from "../contract/status.ts";

/** Bytes of entries at the beginning of a log that are weighed when a node starts. */
const SAMPLE_BYTES = 256 * 1024;

/** A compaction must discard this share of what begins one: many small ones cost more. */
const SHARE_MIN = 16;

/**
 * For how many election timeouts a silent follower counts as alive: one that restarts, or whose state
 * machine is busy with a large snapshot, comes back and must not find its entries gone.
 */
const ALIVE_TIMEOUTS = 120;

/** After how many ticks a state machine is asked again to make its state durable. */
const FLUSH_TICKS = 20;

/** A `Peer`, as far as its log depends on it. */
export interface LogOwner {
  /** The replica. */
  readonly id: PeerId;
  /** The region it belongs to. */
  readonly regionId: number;
  /** The last index the state machine has applied. */
  readonly lastApplied: number;
  /** Whether this leader has heard from a follower within so many election timeouts. */
  isAlive(peerId: PeerId, timeouts: number): boolean;
  /** How far the followers of a leader are. */
  readonly progress: PeerStatus["progress"];
}

/** What is durable of a state: a state machine with a disk, or the snapshots of one in memory. */
export interface DurableState extends Pick<DurableStateMachine, "durableIndex"> {
  /**
   * Asks for the state to be made durable soon.
   *
   * @param logBytes of the entries that were applied since.
   */
  flush?(logBytes: number): void;
}

/** The log, for reading. */
export type CompactedLog = Pick<LogStorage, "firstIndex" | "lastIndex" | "entries">;

/** Decides about the compactions of one log. */
export class Compactor {
  readonly #peer: LogOwner;
  readonly #storage: CompactedLog;
  readonly #state: DurableState;
  readonly #options: CheckedCompaction;
  readonly #logger: Logger;
  readonly #meter: LogMeter;
  #busy = false;
  #flushTicks = 0;

  /** Weighs a sample of the log as it is at the start. */
  constructor(
    peer: LogOwner,
    storage: CompactedLog,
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

  /** A write was handed to the storage. */
  written({ snapshot, entries }: LogWrite): void {
    if (snapshot !== undefined) this.#meter.reset(snapshot.metadata.index);
    if (entries !== undefined) this.#meter.append(entries);
  }

  /**
   * A tick has passed.
   *
   * @param outgoingIndex the lowest index a snapshot on its way to a follower stands for.
   * @returns up to where to compact the log now, if it is time; `compacted` must follow.
   */
  tick(outgoingIndex: number): number | undefined {
    if (this.#flushTicks > 0) this.#flushTicks--;
    if (this.#busy) return undefined;
    const firstIndex = this.#storage.firstIndex();
    const { lastApplied } = this.#peer;
    const due = { firstIndex, lastApplied, meter: this.#meter };
    if (!isCompactionDue(due, this.#options)) return undefined;
    const needed = neededByFollowers(
      (id) => this.#peer.isAlive(id, ALIVE_TIMEOUTS),
      this.#peer.id,
      this.#peer.progress,
    );
    const neededIndex = Math.min(needed, outgoingIndex);
    const target = compactionTarget({ ...due, neededIndex }, this.#options);
    if (this.#state.durableIndex() < target && outgoingIndex === Infinity) {
      this.#flush(lastApplied);
    }
    const index = Math.min(target, this.#state.durableIndex());
    const discarded = index - firstIndex + 1;
    if (discarded < Math.max(1, Math.min(this.#options.entriesMax, lastApplied) / SHARE_MIN)) {
      // Few entries may have many bytes.
      const bytes = discarded < 1 ? 0 : this.#meter.bytes(firstIndex - 1, index);
      if (bytes < this.#options.bytesMax / SHARE_MIN) return undefined;
    }
    this.#busy = true;
    this.#meter.discard(index);
    this.#logger.debug(
      `region ${this.#peer.regionId}: the log is compacted up to ${index}, ${discarded} entries`,
    );
    return index;
  }

  /** The entries are discarded. */
  compacted(): void {
    this.#busy = false;
  }

  /** What is not durable must stay in the log; a machine that can be told is told. */
  #flush(lastApplied: number): void {
    if (this.#flushTicks > 0 || this.#state.flush === undefined) return;
    this.#flushTicks = FLUSH_TICKS;
    this.#state.flush(this.#meter.bytes(this.#state.durableIndex(), lastApplied));
  }
}

function averageBytes(storage: CompactedLog, first: number, last: number): number {
  if (last < first) return 0;
  const sample: readonly RaftLogEntry[] = storage.entries(first, last + 1, SAMPLE_BYTES);
  const meter = new LogMeter(first, first - 1, 0);
  meter.append(sample);
  return meter.bytes(first - 1, first - 1 + sample.length) / sample.length;
}
