/**
 * The committed entries of a replica on their way to the state machine, in order, one piece of work
 * at a time. What waits becomes one batch, up to the next configuration change, or less where that would
 * take long. A change goes to the core first, then its result is made durable, and only then does a batch
 * carry the state machine past its index; so no state machine is ever ahead of the stored configuration.
 *
 * @module
 */

import {
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  decodeConfChange,
  type MemberList,
  type Message,
  RaftInvariantError,
  type RaftLogEntry,
  type SnapshotMetadata,
  toConfChangeV2,
} from "../../raft/mod.ts";
import { sessionPartOf } from "../common/envelope.ts";
import { EnvelopeError, resultCountError } from "../contract/errors.ts";
import type { ApplyWork } from "../contract/events.ts";
import { afterChange } from "../common/member_list.ts";
import type { ApplyBatch, LogCommand } from "../contract/state_machine.ts";
import type { PeerCounters } from "../contract/status.ts";

/**
 * For how long a batch should keep everything else from the event loop, in milliseconds. Commands may take
 * long: many of them at once must not keep a leader from its heartbeats.
 */
const BATCH_MS = 10;

/** Entries of the first batch, when nothing is known of how long they take. */
const ENTRIES_FIRST = 64;

/** Entries that have been applied, with the result of each command. */
export interface AppliedEntries {
  /** The batch they were. */
  readonly batch: ApplyBatch;
  readonly entries: readonly RaftLogEntry[];
  /** The result of the entry at the same position; undefined for those without a command. */
  readonly results: readonly unknown[];
  /** What to deliver to the core now. */
  readonly responses: readonly Message[];
}

/** Applies a change to the core. */
export type ApplyConfChange = (change: ConfChange | ConfChangeV2) => ConfState;

/** What a replica has applied when it starts. */
export interface AppliedState {
  /** The last index the state machine has applied; that before the log when it lacks its state. */
  readonly lastApplied: number;
  /** Whether the state up to there is gone: nothing is applied until a snapshot brings another. */
  readonly lacksState: boolean;
  /** The index whose application made the stored configuration. */
  readonly confStateIndex: number;
  /** The members as of that index. */
  readonly members: MemberList;
  /** Whether entries of client sessions can be applied. */
  readonly servesSessions: boolean;
}

/** A batch that was handed to the state machine. */
interface InFlight {
  readonly batch: ApplyBatch;
  readonly entries: readonly RaftLogEntry[];
}

/** The entries that are not applied. */
export class ApplyQueue {
  readonly #counters: PeerCounters;
  #entries: RaftLogEntry[] = [];
  #responses: { readonly lastIndex: number; readonly messages: readonly Message[] }[] = [];
  #lastApplied: number;
  /** Configuration changes up to here have been applied to the core. */
  #confStateIndex: number;
  #lacksState: boolean;
  #members: MemberList;
  #inFlight: InFlight | undefined;
  #savingConfiguration = false;
  /** How many entries a batch may have, going by how long those before took. */
  #entriesMax = ENTRIES_FIRST;

  readonly #servesSessions: boolean;

  constructor(applied: AppliedState, counters: PeerCounters) {
    this.#lastApplied = applied.lastApplied;
    this.#confStateIndex = applied.confStateIndex;
    this.#members = applied.members;
    this.#lacksState = applied.lacksState;
    this.#counters = counters;
    this.#servesSessions = applied.servesSessions;
  }

  /** The last index the state machine has applied; 0 while it lacks its state. */
  get lastApplied(): number {
    return this.#lacksState ? 0 : this.#lastApplied;
  }

  /** Whether the state is gone that the log goes on from. */
  get lacksState(): boolean {
    return this.#lacksState;
  }

  /** Configuration changes up to here have been applied to the core. */
  get confStateIndex(): number {
    return this.#confStateIndex;
  }

  /** The members as of `confStateIndex`; another object whenever they have changed. */
  get members(): MemberList {
    return this.#members;
  }

  /** Takes a `storage-apply` message. */
  push(message: Message): void {
    const { entries, responses } = message;
    const waiting = this.#entries.at(-1) ?? this.#inFlight?.entries.at(-1);
    const expected = Math.max(this.#lastApplied, waiting?.index ?? 0);
    if (entries.length === 0 || entries[0].index !== expected + 1) {
      throw new RaftInvariantError(
        `committed entries must follow ${expected}: found ${entries[0]?.index ?? "none"}`,
      );
    }
    this.#entries = this.#entries.length === 0 ? entries.slice() : this.#entries.concat(entries);
    this.#responses.push({
      lastIndex: entries[entries.length - 1].index,
      messages: responses ?? [],
    });
  }

  /**
   * A snapshot is being installed: the core has its configuration already, and what waits up to its
   * index is in it. A batch under way is finished first.
   */
  supersede({ index, members }: SnapshotMetadata): void {
    this.#entries = this.#entries.filter((entry) => entry.index > index);
    this.#confStateIndex = Math.max(this.#confStateIndex, index);
    this.#members = members ?? this.#members;
  }

  /**
   * A snapshot was installed: its index is now this replica's.
   *
   * @returns what to deliver to the core for the entries it stands for.
   */
  restored(index: number): readonly Message[] {
    this.#lastApplied = Math.max(this.#lastApplied, index);
    this.#lacksState = false;
    return this.#takeResponses();
  }

  /** The next work, when none is under way and something waits. */
  next(applyConfChange: ApplyConfChange): ApplyWork | undefined {
    const isBusy = this.#inFlight !== undefined || this.#savingConfiguration || this.#lacksState;
    if (isBusy || this.#entries.length === 0) return undefined;
    const first = this.#entries[0];
    return this.#changesConfiguration(first)
      ? this.#configuration(first, applyConfChange)
      : this.#nextBatch();
  }

  #changesConfiguration(entry: RaftLogEntry): boolean {
    return entry.type !== "normal" && entry.index > this.#confStateIndex;
  }

  #configuration(entry: RaftLogEntry, applyConfChange: ApplyConfChange): ApplyWork {
    if (entry.type === "normal") throw new RaftInvariantError("not a configuration change");
    const change = decodeConfChange(entry.type, entry.command);
    const confState = applyConfChange(change);
    this.#confStateIndex = entry.index;
    this.#members = afterChange(this.#members, toConfChangeV2(change));
    this.#savingConfiguration = true;
    return { type: "configuration", confState, members: this.#members, index: entry.index };
  }

  #nextBatch(): ApplyWork {
    const endMax = Math.min(this.#entries.length, this.#entriesMax);
    let end = 1;
    while (end < endMax && !this.#changesConfiguration(this.#entries[end])) end++;
    const entries = end === this.#entries.length ? this.#entries : this.#entries.slice(0, end);
    const commands: LogCommand[] = [];
    for (const entry of entries) if (carriesCommand(entry)) commands.push(this.#commandOf(entry));
    this.#entries = this.#entries.slice(end);
    this.#counters.applyBatches++;
    this.#counters.applyCommands += commands.length;
    const lastApplied = entries[entries.length - 1].index;
    const batch: ApplyBatch = { commands, lastApplied };
    this.#inFlight = { batch, entries };
    return { type: "batch", batch };
  }

  /** @throws EnvelopeError when this replica cannot apply the entry. */
  #commandOf({ index, term, command: bytes, context }: RaftLogEntry): LogCommand {
    const session = sessionPartOf(index, context);
    if (session === undefined) return { index, term, bytes };
    if (this.#servesSessions) return { index, term, bytes, session };
    throw new EnvelopeError(
      `entry ${index} concerns client sessions, which the state machine of this replica does not ` +
        "support: it must have a resultCodec on every member, or on none",
    );
  }

  /** The configuration is durable: the next batch may pass it. */
  configurationSaved(): void {
    this.#savingConfiguration = false;
  }

  /** Takes note of how long the batch under way kept everything else waiting, in milliseconds. */
  pace(heldMs: number): void {
    const length = this.#inFlight?.entries.length ?? 0;
    if (heldMs > BATCH_MS) this.#entriesMax = Math.max(1, Math.floor(length * BATCH_MS / heldMs));
    else if (length === this.#entriesMax) this.#entriesMax *= 2;
  }

  /**
   * The state machine has applied the batch under way.
   *
   * @throws StateMachineError when there is not one result a command.
   */
  applied(results: readonly unknown[]): AppliedEntries {
    if (this.#inFlight === undefined) throw new RaftInvariantError("no batch is being applied");
    const { batch, entries } = this.#inFlight;
    if (results.length !== batch.commands.length) {
      throw resultCountError(batch.commands.length, results.length);
    }
    this.#inFlight = undefined;
    this.#lastApplied = Math.max(this.#lastApplied, batch.lastApplied);
    return {
      batch,
      entries,
      results: entries.length === results.length ? results : spreadResults(entries, results),
      responses: this.#takeResponses(),
    };
  }

  #takeResponses(): readonly Message[] {
    const responses = this.#responses;
    const messages: Message[] = [];
    let done = 0;
    for (; done < responses.length && responses[done].lastIndex <= this.#lastApplied; done++) {
      messages.push(...responses[done].messages);
    }
    this.#responses = responses.slice(done);
    return messages;
  }
}

/** A leader's empty entry carries no command; an empty command of a caller has a context. */
function carriesCommand(entry: RaftLogEntry): boolean {
  return entry.type === "normal" && (entry.context !== undefined || entry.command.length > 0);
}

function spreadResults(entries: readonly RaftLogEntry[], results: readonly unknown[]): unknown[] {
  let next = 0;
  return entries.map((entry) => carriesCommand(entry) ? results[next++] : undefined);
}
