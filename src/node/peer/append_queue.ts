/**
 * Ordered queue of a replica's in-flight log writes. Converts the core's `storage-append` messages
 * to writes, withholds their responses until the write is durable, and tracks the age of the oldest
 * write.
 *
 * A change to the commit index alone is not written immediately, because it can be relearned after
 * a crash. It is merged into the next write, or written on a tick when the disk is idle. So are
 * the marks. A message with nothing to write still waits for earlier writes.
 *
 * @module
 */

import {
  type HardState,
  isEmptyHardState,
  type Message,
  RaftInvariantError,
} from "../../raft/mod.ts";
import type { AppendWork } from "../contract/events.ts";
import type { LogWrite, ReplicaFacts } from "../../storage/contract.ts";
import type { PeerCounters } from "../contract/status.ts";

interface PendingAppend {
  readonly id: number;
  readonly startTick: number;
  /** Whether the write installs a snapshot, which can be slow. */
  readonly installs: boolean;
  responses: readonly Message[];
}

/** Factor by which the memory of a slow write fades per tick. It halves in about 70 ticks. */
const SLOWEST_DECAY = 0.99;

/** Ticks after the last write for which marks wait for another one, which saves them a sync. */
const MARKS_DELAY_TICKS = 3;

const NO_RESPONSES: readonly Message[] = Object.freeze([]);

/** The in-flight log writes of a replica. */
export class AppendQueue {
  readonly #counters: PeerCounters;
  #pending: PendingAppend[] = [];
  #nextId = 1;
  #ticks = 0;
  #lastWriteTick = 0;
  #slowestTicks = 0;
  /** The latest `HardState` issued to the storage. */
  #issued: HardState;
  /** An unwritten `HardState` that changes only the commit index. */
  #deferred: HardState | undefined;
  /** Unwritten marks. */
  #marks: ReplicaFacts["marks"] | undefined;

  constructor(hardState: HardState, counters: PeerCounters) {
    this.#issued = hardState;
    this.#counters = counters;
  }

  /** Number of in-flight writes. */
  get count(): number {
    return this.#pending.length;
  }

  /** Whether nothing is being written or waits to be. */
  get isIdle(): boolean {
    return this.#pending.length === 0 && this.#deferred === undefined && this.#marks === undefined;
  }

  /**
   * Age in ticks of the oldest in-flight write. 0 if there is none or it installs a snapshot, since
   * a slow install does not indicate a disk stall.
   */
  get oldestTicks(): number {
    const oldest = this.#pending[0];
    return oldest === undefined || oldest.installs ? 0 : this.#ticks - oldest.startTick;
  }

  /** Duration in ticks of the slowest recent write, including one that is still in flight. */
  get slowestTicks(): number {
    return Math.floor(this.#slowestTicks);
  }

  /** Counts ticks that a quiesced replica has skipped, or it would never forget a slow write. */
  skipped(ticks: number): void {
    for (; ticks > 0 && this.#slowestTicks >= 1; ticks--) this.#slowestTicks *= SLOWEST_DECAY;
  }

  /** Counts a tick; returns what was deferred as a write when the disk is idle. */
  tick(): AppendWork | undefined {
    this.#ticks++;
    this.#slowestTicks = Math.max(this.oldestTicks, this.#slowestTicks * SLOWEST_DECAY);
    if (this.isIdle || this.#pending.length > 0) return undefined;
    const isRecent = this.#ticks - this.#lastWriteTick < MARKS_DELAY_TICKS;
    if (this.#deferred === undefined && isRecent) return undefined;
    return this.#start({ hardState: this.#takeHardState(undefined) }, NO_RESPONSES);
  }

  /**
   * Handles a `storage-append` message, adding its write, if any, to `appends`.
   *
   * @returns Responses that depend on no pending write and can be delivered immediately.
   */
  push(message: Message, appends: AppendWork[]): readonly Message[] {
    const responses = message.responses ?? NO_RESPONSES;
    const hardState = hardStateOf(message);
    const writes = message.entries.length > 0 || message.snapshot !== undefined;
    if (!writes && (hardState === undefined || this.#onlyCommitChanged(hardState))) {
      this.#deferred = hardState ?? this.#deferred;
      return this.#afterPending(responses);
    }
    const write: LogWrite = {
      entries: message.entries.length > 0 ? message.entries : undefined,
      hardState: this.#takeHardState(hardState),
      snapshot: message.snapshot,
    };
    appends.push(this.#start(write, responses));
    return NO_RESPONSES;
  }

  /**
   * Marks a write as durable and returns the responses that were waiting for it.
   *
   * @throws RaftInvariantError if it is not the oldest write.
   */
  complete(id: number): readonly Message[] {
    const oldest = this.#pending.shift();
    if (oldest?.id !== id) {
      throw new RaftInvariantError(
        `writes must complete in order: expected ${oldest?.id ?? "none"}, found ${id}`,
      );
    }
    // Later writes have waited behind the snapshot installation. Counting that time would report a
    // healthy disk as stalled.
    if (oldest.installs) {
      this.#pending = this.#pending.map((write) => ({ ...write, startTick: this.#ticks }));
    }
    return oldest.responses;
  }

  /** Issues a write of facts. */
  saveFacts(facts: Partial<ReplicaFacts>): AppendWork {
    return this.#start({ facts }, NO_RESPONSES);
  }

  /** Adds marks to the next write. */
  deferMarks(marks: ReplicaFacts["marks"]): void {
    this.#marks = marks;
  }

  #start(given: LogWrite, responses: readonly Message[]): AppendWork {
    const marks = this.#marks;
    this.#marks = undefined;
    const write = marks === undefined ? given : { ...given, facts: { ...given.facts, marks } };
    const id = this.#nextId++;
    this.#lastWriteTick = this.#ticks;
    this.#counters.appends++;
    this.#counters.appendEntries += write.entries?.length ?? 0;
    const installs = write.snapshot !== undefined;
    this.#pending.push({ id, startTick: this.#ticks, installs, responses });
    return { id, write };
  }

  #onlyCommitChanged(hardState: HardState): boolean {
    return hardState.currentTerm === this.#issued.currentTerm &&
      hardState.votedFor === this.#issued.votedFor;
  }

  #takeHardState(newest: HardState | undefined): HardState | undefined {
    const hardState = newest ?? this.#deferred;
    this.#deferred = undefined;
    if (hardState !== undefined) this.#issued = hardState;
    return hardState;
  }

  #afterPending(responses: readonly Message[]): readonly Message[] {
    const newest = this.#pending.at(-1);
    if (newest === undefined) return responses;
    if (responses.length > 0) newest.responses = newest.responses.concat(responses);
    return NO_RESPONSES;
  }
}

function hardStateOf(message: Message): HardState | undefined {
  const hardState: HardState = {
    currentTerm: message.term,
    votedFor: message.vote,
    commitIndex: message.commit,
  };
  return isEmptyHardState(hardState) ? undefined : hardState;
}
