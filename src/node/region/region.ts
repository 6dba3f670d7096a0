/**
 * One region in a node: its peer, its storage, its state machine, and what has arrived for it since
 * the last event-loop tick. It carries the peer's writes and applies out and turns their completions into
 * events.
 *
 * @module
 */

import {
  ConfigError,
  type Logger,
  type Message,
  type PeerId,
  RaftError,
  type SnapshotMetadata,
} from "../../raft/mod.ts";
import type { RaftStorage } from "../../storage/contract.ts";
import type { Clock } from "../contract/clock.ts";
import type { CheckedCompaction } from "../log_compaction/policy.ts";
import { Compactor } from "../log_compaction/compactor.ts";
import { SnapshotStoreError, StateMachineError, StorageFailedError } from "../contract/errors.ts";
import type { AppendWork, ApplyWork, PeerEffects, PeerEvent } from "../contract/events.ts";
import { Inbox } from "./inbox.ts";
import type { Peer } from "../peer/peer.ts";
import { restorationError } from "./recovery.ts";
import type { ReceivingRegion } from "../snapshots/receiver.ts";
import type { SendingRegion } from "../snapshots/sender.ts";
import type { SessionMachine } from "../sessions/machine.ts";
import type { KeptSnapshots } from "../snapshots/retention.ts";
import type { StoredSnapshot } from "../snapshots/store.ts";
import type {
  ApplyBatch,
  Codec,
  DurableStateMachine,
  SnapshotChunks,
} from "../contract/state_machine.ts";
import { errorMessage } from "../../base/error_message.ts";

/** What a region is made of. */
export interface RegionParts {
  readonly peer: Peer;
  readonly storage: RaftStorage;
  readonly stateMachine: DurableStateMachine;
  /** Applies what concerns client sessions, where the machine has a `resultCodec`. */
  readonly sessions: SessionMachine | undefined;
  /** The snapshots of a machine in memory. */
  readonly kept: KeptSnapshots | undefined;
  /** How commands become bytes; undefined when they are proposed as such. */
  readonly commands: Codec | undefined;
  readonly compaction: CheckedCompaction;
  readonly logger: Logger;
  readonly clock: Clock;
  /** Something waits: the event loop must come back to it. */
  readonly wake: () => void;
  /** The storage or the state machine failed. */
  readonly fail: (error: RaftError) => void;
}

/** What callers ask for, and are told of when the region ends. */
const ASKED: ReadonlySet<PeerEvent["type"]> = new Set(["change-members", "proposals", "reads"]);

/** One region in a node. */
export class Region implements ReceivingRegion, SendingRegion {
  readonly peer: Peer;
  readonly inbox: Inbox;
  readonly stateMachine: DurableStateMachine;
  readonly sessions: SessionMachine | undefined;
  readonly kept: KeptSnapshots | undefined;
  readonly #storage: RaftStorage;
  readonly #commands: Codec | undefined;
  readonly #compactor: Compactor;
  readonly #clock: Clock;
  readonly #fail: (error: RaftError) => void;
  #applying: Promise<unknown> = Promise.resolve();
  /** A snapshot whose state has arrived, until its message has been handled. */
  #received: StoredSnapshot | undefined;
  /** One whose message the core took up, by the write that saves it, until it is installed. */
  #install: { readonly appendId: number; readonly stored: StoredSnapshot } | undefined;
  #installing: Promise<void> = Promise.resolve();
  /** An installation, or the newest write that waits for one: later writes are told after it. */
  #held: Promise<void> | undefined;
  /** The end of a snapshot that was being made when the node stopped. */
  #making: Promise<void> | undefined;
  #stopped = false;

  constructor(parts: RegionParts) {
    this.peer = parts.peer;
    this.inbox = new Inbox(parts.wake);
    this.stateMachine = parts.stateMachine;
    this.sessions = parts.sessions;
    this.kept = parts.kept;
    this.#commands = parts.commands;
    this.#storage = parts.storage;
    this.#compactor = new Compactor(
      parts.peer,
      parts.storage,
      parts.kept ?? parts.stateMachine,
      parts.compaction,
      parts.logger,
    );
    this.#clock = parts.clock;
    this.#fail = parts.fail;
  }

  get regionId(): number {
    return this.peer.regionId;
  }

  get peerId(): PeerId {
    return this.peer.id;
  }

  /** Resolves when what the state machine does has ended: it applies, installs or makes a snapshot. */
  get idle(): Promise<unknown> {
    return Promise.allSettled([this.#applying, this.#installing, this.#making]);
  }

  get commitIndex(): number {
    return this.peer.lacksState ? 0 : this.peer.commitIndex;
  }

  get installing(): boolean {
    return this.#received !== undefined || this.#install !== undefined;
  }

  /** The index of the snapshot that is being installed, or 0. */
  get installingIndex(): number {
    return (this.#received ?? this.#install?.stored)?.metadata.index ?? 0;
  }

  leadsIn(term: number): boolean {
    return this.peer.state === "leader" && this.peer.term === term;
  }

  hasPeer(peerId: PeerId): boolean {
    return this.peer.progress?.has(peerId) ?? false;
  }

  hears(peerId: PeerId): boolean {
    return this.peer.progress?.get(peerId)?.recentActive ?? false;
  }

  sent(peerId: PeerId, ok: boolean): void {
    this.inbox.push({ type: "snapshot-sent", peerId, ok });
  }

  respond(message: Message): void {
    // As if its state had come: the core has no use for it, and says so.
    this.inbox.push({ type: "snapshot-received", message });
  }

  install(message: Message, stored: StoredSnapshot): void {
    this.#received = stored;
    this.inbox.push({ type: "snapshot-received", message });
  }

  openSnapshot(index: number): { metadata: SnapshotMetadata; chunks: SnapshotChunks } | undefined {
    if (this.installing || this.#stopped) return undefined;
    if (this.kept !== undefined) return this.kept.open(index);
    const metadata = this.peer.snapshotMetadata(this.stateMachine.lastApplied());
    return metadata && { metadata, chunks: this.stateMachine.snapshot() };
  }

  /** A command as bytes. @throws ConfigError when it is none; what the codec throws. */
  encode(command: unknown): Uint8Array {
    const codec = this.#commands;
    const bytes = codec === undefined ? command : codec.encode(command);
    if (!(bytes instanceof Uint8Array)) {
      const what = codec === undefined
        ? "command must be a Uint8Array where no codec `commands` is given"
        : "what the codec makes of a command must be a Uint8Array";
      throw new ConfigError(`${what}: current value is ${String(bytes)}`);
    }
    // One that cannot be decoded would end all members.
    codec?.decode(new Uint8Array(bytes));
    return plain(bytes);
  }

  /** Handles everything that waits. */
  handle(now: number): PeerEffects {
    const received = this.#received;
    const effects = this.peer.handle(this.inbox.take(), now);
    if (received !== undefined) this.#settleReceived(received, effects);
    return effects;
  }

  /** The core installs a snapshot that arrived, or has no use for it by now. */
  #settleReceived(stored: StoredSnapshot, effects: PeerEffects): void {
    this.#received = undefined;
    const work = effects.appends.find(({ write }) =>
      write.snapshot?.metadata.index === stored.metadata.index &&
      write.snapshot.metadata.term === stored.metadata.term
    );
    if (work === undefined) void stored.remove();
    else this.#install = { appendId: work.id, stored };
  }

  /** Ends the peer: whatever callers wait for is rejected. */
  stop(cause: RaftError | undefined, now: number): PeerEffects {
    this.#stopped = true;
    this.#making = this.kept?.stop();
    const asked = this.inbox.take().filter(({ type }) => ASKED.has(type));
    return this.peer.handle([{ type: "stop", cause }, ...asked], now);
  }

  /**
   * A tick has passed.
   *
   * @param now the monotonic clock, in milliseconds.
   * @param outgoingIndex see `Compactor.tick`.
   */
  tick(now: number, outgoingIndex: number): void {
    this.inbox.push({ type: "tick" });
    const term = this.peer.state === "leader" ? this.peer.term : 0;
    const session = this.sessions?.tick(now, term);
    if (session !== undefined) this.inbox.push({ type: "session-clock", term, session });
    if (this.installing || this.#stopped) return;
    try {
      const index = this.#compactor.tick(outgoingIndex);
      if (index !== undefined) void this.#compact(index);
    } catch (error) {
      if (error instanceof RaftError) this.#fail(error);
      else this.#stateMachineFailed(error);
    }
  }

  async #compact(index: number): Promise<void> {
    try {
      await this.#storage.compact(index);
      this.#compactor.compacted();
    } catch (error) {
      this.#storageFailed(error);
    }
  }

  /** Starts a write; its completion comes back as an event. */
  append(work: AppendWork): void {
    this.#compactor.written(work.write);
    const done = { type: "appended", id: work.id } as const;
    if (this.#install?.appendId === work.id) {
      const { stored } = this.#install;
      this.#installing = this.#hold(this.#installSnapshot(work, stored));
      this.#installing.then(() => {
        this.#install = undefined;
        this.sessions?.reload();
        this.inbox.push(done);
        if (this.kept === undefined) void stored.remove();
        else this.kept.replace(stored);
      }, () => {});
      return;
    }
    const before = this.#held;
    this.#write(() => {
      const written = this.#storage.append(work.write);
      return before === undefined ? written : this.#hold(written.then(() => before));
    }, done);
  }

  /** What is written after a snapshot counts once that is installed, and in order. */
  #hold(last: Promise<void>): Promise<void> {
    this.#held = last;
    last.then(() => {
      if (this.#held === last) this.#held = undefined;
    }, () => {});
    return last;
  }

  /**
   * Saves the snapshot in the log first: if the process ends before the state machine is restored, the
   * next start finds the machine behind the log, and the state in the snapshot store.
   */
  async #installSnapshot(work: AppendWork, stored: StoredSnapshot): Promise<void> {
    try {
      await this.#storage.append(work.write);
    } catch (error) {
      this.#storageFailed(error);
      throw error;
    }
    await this.#applying;
    try {
      await this.stateMachine.restore(this.#untilStopped(stored), stored.metadata.index);
    } catch (error) {
      if (!this.#stopped) this.#fail(restorationError(stored, error));
      throw error;
    }
  }

  #untilStopped(stored: StoredSnapshot): SnapshotChunks {
    const chunks = stored.read();
    const isStopped = (): boolean => this.#stopped;
    return {
      async *[Symbol.asyncIterator]() {
        for await (const chunk of chunks) {
          if (isStopped()) throw new SnapshotStoreError("the node stops");
          yield chunk;
        }
      },
      recycle: (chunk) => chunks.recycle?.(chunk),
    };
  }

  /** Starts work of the state machine; its completion comes back as an event. */
  apply(work: ApplyWork): void {
    if (work.type === "batch") return this.#applyBatch(work.batch);
    const done: PeerEvent = { type: "configuration-saved" };
    this.#write(() => this.#storage.saveConfState(work.confState, work.index, work.members), done);
  }

  #write(start: () => Promise<void>, done: PeerEvent): void {
    try {
      start().then(() => this.inbox.push(done), (error) => this.#storageFailed(error));
    } catch (error) {
      this.#storageFailed(error);
    }
  }

  #applyBatch(batch: ApplyBatch): void {
    try {
      const start = this.#clock.now();
      const results = (this.sessions ?? this.stateMachine).apply(batch);
      const heldMs = this.#clock.now() - start;
      if (Array.isArray(results)) return this.#applied(batch, results, heldMs);
      this.#applying = Promise.resolve(results)
        .then((resolved) => this.#applied(batch, resolved, heldMs))
        .catch((error) => this.#stateMachineFailed(error));
    } catch (error) {
      this.#stateMachineFailed(error);
    }
  }

  /** A snapshot or a restart would begin at a wrong entry where the machine does not know where it is. */
  #applied(batch: ApplyBatch, results: unknown[], heldMs: number): void {
    const found = this.stateMachine.lastApplied();
    if (found !== batch.lastApplied) {
      throw new StateMachineError(
        `lastApplied() must be what the batch says, ${batch.lastApplied}: it is ${found}`,
      );
    }
    this.inbox.push({ type: "applied", results, heldMs });
  }

  #storageFailed(error: unknown): void {
    this.#fail(
      error instanceof RaftError
        ? error
        : new StorageFailedError(`the storage failed: ${errorMessage(error)}`, { cause: error }),
    );
  }

  #stateMachineFailed(cause: unknown): void {
    this.#fail(
      new StateMachineError(
        `the state machine of region ${this.regionId} failed: ${errorMessage(cause)}`,
        { cause },
      ),
    );
  }
}

/** The same bytes as other members get them: a Buffer becomes another text than they do, for one. */
function plain(bytes: Uint8Array): Uint8Array {
  if (bytes.constructor === Uint8Array) return bytes;
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
