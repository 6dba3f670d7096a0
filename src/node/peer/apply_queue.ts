/**
 * Feeds committed entries to the state machine in order, one batch at a time. A batch ends at the
 * next configuration change or check entry, or earlier if it would take too long to apply.
 *
 * A configuration change is applied to the core and persisted before any batch includes its index,
 * so the state machine is never ahead of the stored configuration.
 *
 * @module
 */

import {
  type ConfChange,
  type ConfChangeV2,
  type ConfState,
  decodeConfChange,
  type Message,
  RaftInvariantError,
  type RaftLogEntry,
  type SnapshotMetadata,
  toConfChangeV2,
} from "../../raft/mod.ts";
import { decodeMemberList, type MemberList, type Versions } from "../../base/members.ts";
import { isCheck, sessionPartOf, timeOf } from "../common/envelope.ts";
import { EnvelopeError, resultCountError } from "../contract/errors.ts";
import type { ApplyWork } from "../contract/events.ts";
import { afterChange } from "../common/member_list.ts";
import { agreedVersions, checkSupported } from "../common/versions.ts";
import type { ApplyBatch, LogCommand } from "../contract/state_machine.ts";
import type { PeerCounters } from "../contract/status.ts";

/**
 * Target time for which one batch blocks the event loop, so that slow commands do not delay
 * heartbeats.
 */
const BATCH_MS = 10;

/** Initial batch size limit, before any apply time has been measured. */
const INITIAL_BATCH_ENTRIES = 64;

/** Entries that have been applied, with the result of each command. */
export interface AppliedEntries {
  readonly entries: readonly RaftLogEntry[];
  /** One result per entry. Undefined for entries without a command. */
  readonly results: readonly unknown[];
  /** Responses to deliver to the Raft core. */
  readonly responses: readonly Message[];
}

/** Applies a configuration change to the Raft core. */
export type ApplyConfChange = (change: ConfChange | ConfChangeV2) => ConfState;

/** The applied state of a replica at startup. */
export interface AppliedState {
  /** Last applied index, or the index before the first log entry if the state was lost. */
  readonly lastApplied: number;
  /** Returns the last index to apply. Later entries are skipped. See `ReplicaState`. */
  readonly limit: () => number;
  /** The log index at which the stored configuration was applied. */
  readonly confStateIndex: number;
  /** The member list as of `confStateIndex`. */
  readonly members: MemberList;
  /** Whether entries of client sessions can be applied. */
  readonly servesSessions: boolean;
  /** See `DurableStateMachine.appliesAlone`. */
  readonly appliesAlone?: ((bytes: Uint8Array, index: number) => boolean) | undefined;
  /** The versions that this replica supports. */
  readonly versions: Versions;
}

/** A batch that was handed to the state machine. */
interface InFlight {
  readonly batch: ApplyBatch;
  readonly entries: readonly RaftLogEntry[];
}

/** Committed entries waiting to be applied. */
export class ApplyQueue {
  readonly #start: AppliedState;
  readonly #counters: PeerCounters;
  #entries: RaftLogEntry[] = [];
  #responses: { readonly lastIndex: number; readonly messages: readonly Message[] }[] = [];
  /** The last index that was applied or skipped. */
  #lastIndex: number;
  #lastApplied: number;
  #confStateIndex: number;
  #members: MemberList;
  #inFlight: InFlight | undefined;
  #savingConfiguration = false;
  /** Batch size limit, adapted to the measured apply time. */
  #entriesMax = INITIAL_BATCH_ENTRIES;

  constructor(applied: AppliedState, counters: PeerCounters) {
    this.#lastIndex = this.#lastApplied = applied.lastApplied;
    this.#confStateIndex = applied.confStateIndex;
    this.#members = applied.members;
    this.#start = applied;
    this.#counters = counters;
    checkSupported(applied.versions, applied.members);
  }

  /** The last index the state machine has applied, unless its state is lost. */
  get lastApplied(): number {
    return this.#lastApplied;
  }

  /** Whether the next entry is applied: it is within the limit, and none was skipped. */
  get isApplying(): boolean {
    return this.#lastIndex === this.#lastApplied && this.#lastApplied < this.#start.limit();
  }

  /** Index up to which configuration changes have been applied to the Raft core. */
  get confStateIndex(): number {
    return this.#confStateIndex;
  }

  /** The member list as of `confStateIndex`. Every change creates a new object. */
  get members(): MemberList {
    return this.#members;
  }

  /** Queues the entries of a `storage-apply` message. */
  push(message: Message): void {
    const { entries, responses } = message;
    const waiting = this.#entries.at(-1) ?? this.#inFlight?.entries.at(-1);
    const expected = Math.max(this.#lastIndex, waiting?.index ?? 0);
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
   * Drops queued entries covered by a snapshot that is being installed, and adopts its member list.
   * An in-flight batch still completes first.
   */
  supersede({ index, members }: SnapshotMetadata): void {
    this.#entries = this.#entries.filter((entry) => entry.index > index);
    this.#confStateIndex = Math.max(this.#confStateIndex, index);
    if (members !== undefined) this.#members = decodeMemberList(members);
  }

  /**
   * Advances the applied index to an installed snapshot.
   *
   * @returns Responses for the Raft core, for the entries that the snapshot covers.
   */
  restored(index: number): readonly Message[] {
    this.#lastIndex = this.#lastApplied = Math.max(this.#lastIndex, index);
    return this.#takeResponses();
  }

  /** The index up to which entries have been applied or skipped. */
  get skippedIndex(): number {
    return this.#lastIndex;
  }

  /** Resumes applying to a state at `index`. `skipped` are the entries after it. */
  replay(index: number, skipped: readonly RaftLogEntry[]): void {
    this.#entries = skipped.concat(this.#entries);
    this.#lastIndex = this.#lastApplied = index;
  }

  /**
   * Beyond the limit, drops the entries before the next configuration change; the snapshot
   * will cover them. The replica thus keeps its configuration current, as elections require.
   */
  skip(): Pick<AppliedEntries, "entries" | "responses"> | undefined {
    if (this.isApplying || this.#savingConfiguration || this.#inFlight) return undefined;
    const end = this.#entries.findIndex((entry) => this.#changesConfiguration(entry));
    const entries = this.#entries.splice(0, end === -1 ? Infinity : end);
    if (entries.length === 0) return undefined;
    this.#lastIndex = entries[entries.length - 1].index;
    return { entries, responses: this.#takeResponses() };
  }

  /** Returns the next batch or configuration change, unless work is already in flight. */
  next(applyConfChange: ApplyConfChange): ApplyWork | undefined {
    const isBusy = this.#inFlight !== undefined || this.#savingConfiguration;
    if (isBusy || this.#entries.length === 0) return undefined;
    const first = this.#entries[0];
    if (this.#changesConfiguration(first)) return this.#configuration(first, applyConfChange);
    return this.isApplying ? this.#nextBatch() : undefined;
  }

  #changesConfiguration(entry: RaftLogEntry): boolean {
    return entry.type !== "normal" && entry.index > this.#confStateIndex;
  }

  #appliesAlone({ type, command, index }: RaftLogEntry): boolean {
    const { appliesAlone } = this.#start;
    if (appliesAlone === undefined || type !== "normal") return false;
    return appliesAlone(command, index);
  }

  #configuration(entry: RaftLogEntry, applyConfChange: ApplyConfChange): ApplyWork {
    const change = decodeConfChange(entry.type, entry.command);
    const members = afterChange(this.#members, toConfChangeV2(change), entry.index);
    checkSupported(this.#start.versions, members);
    const confState = applyConfChange(change);
    this.#confStateIndex = entry.index;
    this.#members = members;
    this.#savingConfiguration = true;
    return { type: "configuration", confState, members: this.#members, index: entry.index };
  }

  #nextBatch(): ApplyWork {
    const endMax = Math.min(
      this.#entries.length,
      this.#appliesAlone(this.#entries[0]) ? 1 : this.#entriesMax,
      this.#start.limit() - this.#lastApplied,
    );
    let end = 1;
    while (
      end < endMax && !this.#changesConfiguration(this.#entries[end]) &&
      !this.#appliesAlone(this.#entries[end]) && !isCheck(this.#entries[end - 1].context)
    ) end++;
    const entries = end === this.#entries.length ? this.#entries : this.#entries.slice(0, end);
    const commands: LogCommand[] = [];
    for (const entry of entries) if (carriesCommand(entry)) commands.push(this.#commandOf(entry));
    this.#entries = this.#entries.slice(end);
    this.#counters.applyBatches++;
    this.#counters.applyCommands += commands.length;
    const lastApplied = entries[entries.length - 1].index;
    const batch: ApplyBatch = { commands, lastApplied };
    this.#inFlight = { batch, entries };
    return { type: "batch", batch, ...isCheck(entries[end - 1].context) && { isCheck: true } };
  }

  /**
   * Converts an entry to a command.
   *
   * @throws EnvelopeError if this replica cannot apply the entry.
   */
  #commandOf({ index, term, command: bytes, context }: RaftLogEntry): LogCommand {
    const session = sessionPartOf(index, context);
    const timeMs = timeOf(context);
    // After a restart, the member list can be ahead of the entries that are applied again. With its
    // latest version, a replayed command could have another result than on the other members.
    const { version } = agreedVersions(this.#members, index);
    if (session === undefined) return { index, term, timeMs, version, bytes };
    if (this.#start.servesSessions) return { index, term, timeMs, version, bytes, session };
    throw new EnvelopeError(
      `entry ${index} uses client sessions, which the state machine of this replica does not ` +
        "support: restart it with the result codec of the other members (the `results` option, " +
        "or `resultCodec` of a DurableStateMachine)",
    );
  }

  /** Resumes applying after the configuration has been persisted. */
  configurationSaved(): void {
    this.#savingConfiguration = false;
  }

  /** Adapts the batch size to how long the in-flight batch blocked the event loop. */
  adaptBatchSize(blockedMs: number): void {
    const length = this.#inFlight?.entries.length ?? 0;
    if (blockedMs > BATCH_MS) {
      this.#entriesMax = Math.max(1, Math.floor(length * BATCH_MS / blockedMs));
    } else if (length === this.#entriesMax) this.#entriesMax *= 2;
  }

  /**
   * Completes the in-flight batch.
   *
   * @throws StateMachineError unless there is one result per command.
   */
  applied(results: readonly unknown[]): AppliedEntries {
    if (this.#inFlight === undefined) throw new RaftInvariantError("no batch is being applied");
    const { batch, entries } = this.#inFlight;
    if (results.length !== batch.commands.length) {
      throw resultCountError(batch.commands.length, results.length);
    }
    this.#inFlight = undefined;
    this.#lastIndex = this.#lastApplied = Math.max(this.#lastApplied, batch.lastApplied);
    return {
      entries,
      results: entries.length === results.length ? results : spreadResults(entries, results),
      responses: this.#takeResponses(),
    };
  }

  #takeResponses(): readonly Message[] {
    const responses = this.#responses;
    const messages: Message[] = [];
    let done = 0;
    for (; done < responses.length && responses[done].lastIndex <= this.#lastIndex; done++) {
      messages.push(...responses[done].messages);
    }
    this.#responses = responses.slice(done);
    return messages;
  }
}

/** Distinguishes commands from no-op and check entries. Even an empty command has a context. */
export function carriesCommand(entry: RaftLogEntry): boolean {
  if (isCheck(entry.context)) return false;
  return entry.type === "normal" && (entry.context !== undefined || entry.command.length > 0);
}

function spreadResults(entries: readonly RaftLogEntry[], results: readonly unknown[]): unknown[] {
  let next = 0;
  return entries.map((entry) => carriesCommand(entry) ? results[next++] : undefined);
}
