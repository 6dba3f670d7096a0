/**
 * Connects a region's peer to its storage and state machine. Executes the peer's writes and
 * applies, and queues their completions as events.
 *
 * @module
 */

import {
  ConfigError,
  type Message,
  type PeerId,
  RaftError,
  type SnapshotMetadata,
} from "../../raft/mod.ts";
import type { Repairs } from "../../base/members.ts";
import type { RaftStorage } from "../../storage/contract.ts";
import type { LogHold } from "../contract/backup_agent.ts";
import type { Clock } from "../contract/clock.ts";
import type { CheckedCompaction } from "../log_compaction/policy.ts";
import { Compactor } from "../log_compaction/compactor.ts";
import {
  DivergedError,
  InvalidCommandError,
  StateMachineError,
  storageFailure,
  UnknownRegionError,
} from "../contract/errors.ts";
import type { AppendWork, ApplyWork, PeerEffects, PeerEvent } from "../contract/events.ts";
import { type ApplyTrace, describeRange } from "./apply_trace.ts";
import type { ChangeFeed } from "./change_feed.ts";
import { Comparison, type ComparisonDeps } from "../divergence/comparison.ts";
import { NEWER_RELEASE, Provenance } from "../divergence/provenance.ts";
import { Replacement, type ReplacementDeps, snapshotContext } from "../divergence/replacement.ts";
import { agreedVersions, handles, supports } from "../common/versions.ts";
import { noHandlerError, typeOf } from "../contract/handlers.ts";
import { Inbox } from "./inbox.ts";
import { MemoryMachine } from "./memory_machine.ts";
import type { Peer } from "../peer/peer.ts";
import type { Occasion } from "../peer/leadership/policy.ts";
import { type RecoveredMemory, restoreReceived } from "./recovery.ts";
import type { ReceivingRegion } from "../snapshots/receiver.ts";
import type { SendingRegion } from "../snapshots/sender.ts";
import type { SessionMachine } from "../sessions/machine.ts";
import { SnapshotRetention, type SnapshotRetentionDeps } from "../snapshots/retention.ts";
import { observeChunks, prefetch } from "../snapshots/chunks.ts";
import type { SnapshotFailures } from "../snapshots/failures.ts";
import { SnapshotStoreError, type StoredSnapshot } from "../../storage/snapshot_store.ts";
import type {
  ApplyBatch,
  Codec,
  DurableStateMachine,
  SnapshotChunks,
} from "../contract/state_machine.ts";
import { applyInTimeOrder } from "../common/timestamps.ts";
import { errorMessage } from "../../base/error_message.ts";

/** Dependencies of a `Region`. */
export interface RegionDeps extends SnapshotRetentionDeps {
  readonly storage: RaftStorage;
  /** The client session layer. Present if the state machine has a `resultCodec`. */
  readonly sessions: SessionMachine | undefined;
  readonly feed: ChangeFeed;
  /** Present if the node has a data directory. */
  readonly trace?: ApplyTrace | undefined;
  /** Set if the state machine depends on its stored snapshot to survive a restart. */
  readonly memory: RecoveredMemory | undefined;
  readonly electionTimeoutMs: number;
  /** Failures to store or restore a received snapshot. */
  readonly receiveFailures: SnapshotFailures;
  /** Command codec, or undefined if commands are raw bytes. */
  readonly commands: Codec | undefined;
  readonly compaction: CheckedCompaction;
  readonly clock: Clock;
  readonly describeBackup: ReplacementDeps["describeBackup"];
  readonly digestFormat: string;
  /** Schedules a comparison with the other members. */
  readonly compare: (region: Region, isUrgent: boolean) => void;
  /** Schedules processing of the inbox. */
  readonly wake: (region: Region) => void;
  /** Reports a fatal storage or state machine error. */
  readonly fail: (error: RaftError) => void;
}

/** A node's replica of one region, with its storage and state machine. */
export class Region implements ReceivingRegion, SendingRegion {
  readonly peer: Peer;
  readonly inbox: Inbox;
  readonly stateMachine: DurableStateMachine;
  readonly sessions: SessionMachine | undefined;
  readonly feed: ChangeFeed;
  /** Stores the snapshots of an in-memory state machine. */
  readonly retention: SnapshotRetention | undefined;
  /** Number of snapshot installations that have been started. */
  installs = 0;
  readonly snapshotFailures: SnapshotFailures;
  readonly receiveFailures: SnapshotFailures;
  /** Compares the current state with the other members'. Replaced together with the state. */
  comparison: Comparison;
  readonly #comparisonDeps: ComparisonDeps;
  readonly replacement: Replacement;
  readonly describeBackup: RegionDeps["describeBackup"];
  /** The findings and rebuilds that were last acted on. */
  #repairs: Repairs | undefined;
  readonly #deps: RegionDeps;
  readonly #stored: SnapshotRetention;
  readonly #compactor: Compactor;
  #applying: Promise<unknown> | undefined;
  /**
   * A fully received snapshot until it is restored. `appendId` is the log write that records it, or
   * 0 if it leaves the log in place, and undefined until the peer has processed its Raft message.
   */
  #incoming: { readonly stored: StoredSnapshot; appendId?: number } | undefined;
  /** A snapshot that could not be restored. It tells the next start why the state is missing. */
  #unrestored: StoredSnapshot | undefined;
  #installing: Promise<void> = Promise.resolve();
  /** A snapshot install, or the last write queued behind it. Later writes complete after this. */
  #writeBarrier: Promise<void> | undefined;
  /** Resolves when the snapshot that was being written at shutdown has ended. */
  #retentionStopped: Promise<void> | undefined;
  /** The pending `wake` event, if there is one. */
  #wake: { readonly at: number; readonly cancel: () => void } | undefined;
  #stopped = false;

  constructor(deps: RegionDeps) {
    const { peer, storage, stateMachine: machine, compaction, logger, compare } = this.#deps = deps;
    this.peer = peer;
    this.inbox = new Inbox(deps.wake.bind(undefined, this));
    this.stateMachine = machine;
    this.sessions = deps.sessions;
    this.feed = deps.feed;
    const stored = this.#stored = new SnapshotRetention(deps, deps.memory?.newest);
    this.retention = deps.memory && stored;
    this.snapshotFailures = deps.snapshotFailures;
    this.receiveFailures = deps.receiveFailures;
    this.describeBackup = deps.describeBackup;
    this.#compactor = new Compactor(peer, storage, this.retention ?? machine, compaction, logger);
    const changed = (isUrgent: boolean) => compare(this, isUrgent);
    const provenance = new Provenance(storage);
    const storageFailed = (error: unknown) => this.#storageFailed(error);
    this.#comparisonDeps = { ...deps, machine, provenance, changed, storageFailed };
    this.comparison = new Comparison(
      this.#comparisonDeps,
      peer.lastApplied || machine.lastApplied(),
    );
    this.replacement = new Replacement({
      ...deps,
      stored,
      provenance,
      changed: () => changed(true),
    });
    machine.attach?.({
      clock: deps.clock,
      logger,
      fail: (cause) => this.#stateMachineFailed(cause),
    });
  }

  get regionId(): number {
    return this.peer.regionId;
  }

  get peerId(): PeerId {
    return this.peer.id;
  }

  /** Whether an asynchronous `apply`, such as that of a SQL migration, is in progress. */
  get isApplying(): boolean {
    return this.#applying !== undefined;
  }

  /** Resolves when in-progress applies, snapshot installs and snapshot writes have finished. */
  get idle(): Promise<unknown> {
    return Promise.allSettled([this.#applying, this.#installing, this.#retentionStopped]);
  }

  /** Whether the region has stopped or was destroyed. */
  get isStopped(): boolean {
    return this.#stopped;
  }

  /** Whether the region needs no tick before its next input or `nextTickAt`. */
  get isIdle(): boolean {
    const { peer } = this;
    return peer.isQuiesced && peer.isSettled && !this.installing && !this.#compactor.needsTicks &&
      !this.retention?.needsTicks;
  }

  /** Monotonic time at which an idle region needs a tick, or `Infinity`. */
  get nextTickAt(): number {
    const { state, term } = this.peer;
    return this.sessions?.nextTickAt(state === "leader" ? term : 0) ?? Infinity;
  }

  /** Starts an election if the leadership policy wants one on this occasion. */
  considerCampaign(occasion: Occasion): void {
    if (this.peer.campaignsOn(occasion)) this.inbox.push({ type: "campaign" });
  }

  get firstIndex(): number {
    return this.#deps.storage.firstIndex();
  }

  get commitIndex(): number {
    return this.peer.lacksState ? 0 : this.peer.commitIndex;
  }

  get copiesSnapshots(): boolean {
    return this.retention === undefined;
  }

  /** Describes a recent failure to take or install a snapshot. */
  get snapshotProblem(): string | undefined {
    return this.receiveFailures.problem ?? this.snapshotFailures.problem;
  }

  get installing(): boolean {
    return this.#incoming !== undefined;
  }

  /** The index of the snapshot that is being installed, or 0. */
  get installingIndex(): number {
    return this.#incoming?.stored.metadata.index ?? 0;
  }

  /** Throws `DivergedError` from the moment the state has diverged until it is rebuilt. */
  throwIfDiverged(): void {
    const { divergedIndex } = this.peer;
    if (divergedIndex > 0) throw new DivergedError(divergedIndex, false);
    this.#throwIfDamaged();
  }

  #throwIfDamaged(): void {
    if (this.stateMachine.damage?.() === undefined) return;
    // A quiesced region would not notice otherwise.
    this.inbox.push({ type: "wake" });
    throw new DivergedError(this.stateMachine.lastApplied(), false);
  }

  sent(peerId: PeerId, ok: boolean): void {
    if (ok && this.retention === undefined) this.#stored.replace(undefined);
    this.inbox.push({ type: "snapshot-sent", peerId, ok });
  }

  respond(message: Message): void {
    // The snapshot is obsolete, so the core responds without needing its data.
    this.inbox.push({ type: "snapshot-received", message });
  }

  install(message: Message, stored: StoredSnapshot): void {
    // The log may have stopped this replica, or replaced its rebuild, during the transfer.
    // Installing the snapshot then could overwrite a state that has not been saved.
    if (!this.replacement.isPrepared(message)) return void stored.remove();
    this.#incoming = { stored };
    this.inbox.push({ type: "snapshot-received", message });
  }

  storedSnapshotFor(peerId: PeerId): SnapshotMetadata | undefined {
    const stored = this.#stored.newest?.metadata;
    const replica = this.peer.progress?.get(peerId);
    if (stored === undefined || replica === undefined) return undefined;
    const base = this.#deps.storage.firstIndex() - 1;
    // The receiver learns of findings and rebuilds from the snapshot's member list. With an older
    // list, it could miss its own stop, and overwrite a state that it must keep.
    const repairIndex = this.peer.members.repairs === undefined ? 0 : this.peer.confStateIndex;
    const indexMin = Math.max(
      base,
      repairIndex,
      replica.pendingRequestSnapshot || replica.matchIndex,
    );
    return stored.index >= indexMin ? stored : undefined;
  }

  snapshotContextFor(peerId: PeerId): Uint8Array {
    return snapshotContext(this.peer, this.#comparisonDeps.provenance, peerId);
  }

  openSnapshot(index: number): { metadata: SnapshotMetadata; chunks: SnapshotChunks } | undefined {
    this.throwIfDiverged();
    if (this.installing || this.#stopped) return undefined;
    const stored = this.#stored;
    const isStored = (stored.newest?.metadata.index ?? -1) >= index;
    if (this.retention !== undefined || isStored) return stored.open(index);
    const metadata = this.peer.snapshotMetadata(this.stateMachine.lastApplied());
    if (metadata === undefined || stored.saving !== undefined) return undefined;
    const start = this.#deps.clock.now();
    const chunks = prefetch(this.#streamState());
    if (this.#deps.clock.now() - start < this.#deps.electionTimeoutMs) return { metadata, chunks };
    // Taking the snapshot blocked this leader for an election timeout, so an election will probably
    // end the transfer. Store the snapshot, or each later attempt would fail in the same way.
    stored.save(metadata, chunks);
    return undefined;
  }

  /** Streams a durable state machine. Its files may grow for as long as the stream is open. */
  #streamState(): SnapshotChunks {
    const failures = this.snapshotFailures;
    const { installs } = this;
    try {
      const checkSpace = this.#deps.snapshots.guardSpace?.();
      return observeChunks(this.stateMachine.snapshot(), {
        check: () => {
          checkSpace?.();
          this.#throwIfDamaged();
        },
        failed: (error) => {
          // An installation ends the streams of the state that it replaces. Counting that as a
          // failure would report a problem and delay the next snapshot of a healthy machine.
          if (this.installs === installs) failures.failed(error);
        },
        ended: () => failures.succeeded(),
      });
    } catch (error) {
      failures.failed(error);
      throw error;
    }
  }

  /**
   * Encodes a command.
   *
   * @throws InvalidCommandError if the codec throws.
   * @throws ConfigError if the result is not a `Uint8Array`.
   */
  encode(command: unknown): Uint8Array {
    const codec = this.#deps.commands;
    let bytes = command;
    try {
      if (codec !== undefined) bytes = codec.encode(command);
      // Check the round trip: a committed command that cannot be decoded would stop every member.
      if (bytes instanceof Uint8Array && codec !== undefined) {
        const decoded = codec.decode(new Uint8Array(bytes));
        const { versions } = this.peer;
        if (versions.handlers && !handles(versions, typeOf(decoded))) throw noHandlerError(decoded);
      }
    } catch (error) {
      throw new InvalidCommandError(error);
    }
    if (bytes instanceof Uint8Array) return plain(bytes);
    const problem = codec === undefined
      ? "command must be a Uint8Array unless a `commands` codec is set"
      : "the `commands` codec must return a Uint8Array";
    throw new ConfigError(`${problem}: current value is ${String(bytes)}`);
  }

  /** Passes the contents of the inbox to the peer. */
  handle(now: number): PeerEffects {
    const [incoming, wasInService] = [this.#incoming, this.peer.divergedIndex === 0];
    const effects = this.peer.handle(this.#takeEvents(), now);
    if (incoming && incoming.appendId === undefined) this.#settleReceived(incoming.stored, effects);
    if (this.peer.members.repairs !== this.#repairs) this.#repairsChanged();
    if (wasInService && this.peer.divergedIndex > 0) {
      this.comparison.cancel();
      this.feed.stop(new DivergedError(this.peer.divergedIndex, false));
    }
    if (effects.wakeAt !== Infinity) this.#scheduleWake(effects.wakeAt, now);
    return effects;
  }

  /** Empties the inbox. New damage comes first, so that no result from that state is delivered. */
  #takeEvents(): readonly PeerEvent[] {
    const events = this.inbox.take();
    const cause = this.peer.damage === undefined ? this.stateMachine.damage?.() : undefined;
    if (cause === undefined) return events;
    this.#comparisonDeps.changed(true);
    const index = Math.max(1, this.stateMachine.lastApplied());
    return [{ type: "state-damaged", index, cause }, ...events];
  }

  /** Logs new findings, and schedules this replica's part in a rebuild. */
  #repairsChanged(): void {
    const known = this.#repairs?.findings ?? [];
    this.#repairs = this.peer.members.repairs;
    for (const { peerId, index, isStopped, cause } of this.#repairs?.findings ?? []) {
      if (known.some((it) => it.peerId === peerId && it.isStopped === isStopped)) continue;
      if (isStopped) {
        this.#deps.logger.warn(
          `${this.peer.describe("peer", peerId)} has diverged at index ${index}: ${cause}`,
        );
      } else if (peerId === this.peerId) {
        this.#deps.logger.error(disputeProblem(index, cause));
      }
    }
    this.#comparisonDeps.changed(true);
  }

  /** Schedules a `wake` event, unless one is due earlier. The peer then repeats its request. */
  #scheduleWake(at: number, now: number): void {
    if (this.#wake !== undefined && this.#wake.at <= at) return;
    this.#wake?.cancel();
    const cancel = this.#deps.clock.after(Math.ceil(at - now), () => {
      this.#wake = undefined;
      this.inbox.push({ type: "wake" });
    });
    this.#wake = { at, cancel };
  }

  /** Schedules the install of a received snapshot, or deletes it if the core ignored it. */
  #settleReceived(stored: StoredSnapshot, effects: PeerEffects): void {
    const work = effects.appends.find(({ write }) =>
      write.snapshot?.metadata.index === stored.metadata.index &&
      write.snapshot.metadata.term === stored.metadata.term
    );
    this.#incoming = { stored, appendId: work?.id ?? 0 };
    if (work !== undefined) return;
    if (this.peer.beginRestore(stored.metadata)) return this.#restoreBehindLog(stored);
    this.#incoming = undefined;
    void stored.remove();
  }

  /** Restores a lost state from a snapshot that the log continues. */
  #restoreBehindLog(stored: StoredSnapshot): void {
    this.installs++;
    this.#installing = this.#restore(stored).then((isRestored) => {
      if (isRestored) this.inbox.push({ type: "state-restored", index: stored.metadata.index });
      else void stored.remove();
      this.#settleRestored(stored, isRestored);
    });
    this.#installing.catch(() => {});
  }

  /** Reports a failed restore, or keeps or deletes the restored snapshot. */
  #settleRestored(stored: StoredSnapshot, isRestored: boolean): void {
    this.#incoming = undefined;
    this.replacement.replaced(stored.metadata.index, isRestored);
    this.comparison = new Comparison(this.#comparisonDeps, stored.metadata.index);
    if (isRestored && this.replacement.isRebuilding) {
      this.#deps.logger.info("was rebuilt from a snapshot");
    }
    if (!isRestored) this.inbox.push({ type: "state-lost" });
    else if (this.retention === undefined) void stored.remove();
    else this.retention.replace(stored);
  }

  /** Stops the peer. The returned effects reject all pending requests. */
  stop(cause: RaftError | undefined, now: number): PeerEffects {
    this.#stopped = true;
    this.#wake?.cancel();
    this.comparison.cancel();
    this.#retentionStopped ??= this.#stored.stop();
    return this.peer.handle([{ type: "stop", cause }, ...this.inbox.take()], now);
  }

  /** Stops the peer before its data is deleted. Can be repeated to reject later requests. */
  destroy(now: number): PeerEffects {
    const effects = this.stop(undefined, now);
    const rejected = effects.rejected.map(({ request, error }) => ({
      request,
      error: new UnknownRegionError(this.regionId, error.mayHaveTakenEffect),
    }));
    return { ...effects, rejected };
  }

  /** Deletes the stored snapshots of a stopped region that is `idle`. */
  async removeSnapshots(): Promise<void> {
    const snapshots = [this.#incoming?.stored, this.#unrestored, this.#stored.newest];
    await Promise.all(snapshots.map((stored) => stored?.remove()));
  }

  /**
   * Ticks the peer, the session clock and the log compactor.
   *
   * @param now Monotonic time in milliseconds.
   * @param outgoingIndex See `Compactor.tick`.
   */
  tick(now: number, outgoingIndex: number, hold?: LogHold): void {
    this.inbox.push({ type: "tick" });
    const term = this.peer.state === "leader" ? this.peer.term : 0;
    const session = this.sessions?.tick(now, term);
    if (session !== undefined) this.inbox.push({ type: "session-clock", term, session });
    if (this.installing || this.#stopped) return;
    try {
      if (this.retention !== undefined) this.retention.tick();
      else this.#dropObsoleteSnapshot();
      const index = this.#compactor.tick(outgoingIndex, hold);
      // Only its complete log shows that a region is new. After a compaction, commands could be
      // accepted before its first version is recorded.
      if (index !== undefined && !this.peer.awaitsVersion) void this.#compact(index);
    } catch (error) {
      if (error instanceof RaftError) this.#deps.fail(error);
      else this.#stateMachineFailed(error);
    }
  }

  /** Deletes the stored snapshot of a durable state machine once the log has moved past it. */
  #dropObsoleteSnapshot(): void {
    const index = this.#stored.newest?.metadata.index;
    if (index === undefined || index >= this.#deps.storage.firstIndex() - 1) return;
    this.#stored.replace(undefined);
  }

  async #compact(index: number): Promise<void> {
    try {
      await this.#deps.storage.compact(index);
      this.#compactor.compacted();
    } catch (error) {
      this.#storageFailed(error);
    }
  }

  /** Starts a write; its completion comes back as an event. */
  append(work: AppendWork): void {
    this.#compactor.written(work.write);
    const done = { type: "appended", id: work.id } as const;
    if (this.#incoming?.appendId === work.id) {
      const { stored } = this.#incoming;
      this.installs++;
      this.#installing = this.#setWriteBarrier(this.#installSnapshot(work, stored));
      this.#installing.then(() => {
        this.inbox.push(done);
        this.#settleRestored(stored, this.#unrestored !== stored);
      }, () => {});
      return;
    }
    const before = this.#writeBarrier;
    this.#write(() => {
      const written = this.#deps.storage.append(work.write);
      return before === undefined ? written : this.#setWriteBarrier(written.then(() => before));
    }, done);
  }

  /** Makes later writes complete after `last`, so that none overtakes a snapshot install. */
  #setWriteBarrier(last: Promise<void>): Promise<void> {
    this.#writeBarrier = last;
    last.then(() => {
      if (this.#writeBarrier === last) this.#writeBarrier = undefined;
    }, () => {});
    return last;
  }

  /**
   * Records the snapshot in the log, then restores the state machine. After a crash in between, the
   * next start finds the state machine behind the log and restores it from the snapshot store.
   */
  async #installSnapshot(work: AppendWork, stored: StoredSnapshot): Promise<void> {
    try {
      await this.#deps.storage.append(work.write);
    } catch (error) {
      this.#storageFailed(error);
      throw error;
    }
    if (await this.#restore(stored)) return;
    void this.#unrestored?.remove();
    this.#unrestored = stored;
  }

  /** Restores the state machine. Returns false if another snapshot is needed. */
  async #restore(stored: StoredSnapshot): Promise<boolean> {
    // A batch may be paused behind a digest, so cancel that before waiting. The batch may then
    // start another digest, which would read the state while it is being replaced.
    this.comparison.cancel();
    await this.#applying;
    this.comparison.cancel();
    const checkRunning = (): void => {
      if (this.#stopped) throw new SnapshotStoreError("the node is stopping");
    };
    // Restoring into memory uses no disk space, so the space check would only refuse a restore that
    // can succeed.
    const disk = this.copiesSnapshots ? this.#deps.snapshots : {};
    const failure = await restoreReceived(this.stateMachine, stored, disk, checkRunning)
      .then((failure) => {
        this.sessions?.reload();
        return failure;
      })
      .catch((error) => {
        if (!this.#stopped) this.#deps.fail(error);
        throw error;
      });
    if (failure === undefined) {
      void this.#unrestored?.remove();
      this.#unrestored = undefined;
      this.receiveFailures.succeeded();
      this.feed.restored();
      return true;
    }
    checkRunning();
    this.receiveFailures.failed(failure);
    this.#deps.logger.error(`cannot restore from ${stored.location}: ${failure}`);
    return false;
  }

  /** Applies a batch or saves a configuration; the completion comes back as an event. */
  apply(work: ApplyWork): void {
    if (work.type === "batch") {
      const start = () => this.#applyBatch(work.batch, work.isCheck ?? false);
      const recorded = this.#recordRelease(work.batch);
      this.#applying = (recorded?.then(start, (error) => this.#storageFailed(error)) ?? start()) ??
        undefined;
      return;
    }
    const done: PeerEvent = { type: "configuration-saved" };
    this.#write(
      () => this.#deps.storage.saveConfState(work.confState, work.index, work.members),
      done,
    );
  }

  #write(start: () => Promise<void>, done: PeerEvent): void {
    try {
      start().then(() => this.inbox.push(done), (error) => this.#storageFailed(error));
    } catch (error) {
      this.#storageFailed(error);
    }
  }

  /** Records first if a release above the cluster's version is about to apply commands. */
  #recordRelease({ commands, lastApplied }: ApplyBatch): Promise<void> | undefined {
    const { members, versions } = this.peer;
    if (commands.length === 0 || supports(agreedVersions(members, commands[0].index), versions)) {
      return;
    }
    return this.#comparisonDeps.provenance.add([NEWER_RELEASE], lastApplied);
  }

  /** Returns a promise if the state machine applies the batch asynchronously. */
  #applyBatch(batch: ApplyBatch, isCheck: boolean): Promise<void> | void {
    this.feed.applying();
    this.#deps.trace?.applying(batch);
    try {
      const start = this.#deps.clock.now();
      const results = this.sessions === undefined
        ? applyInTimeOrder(this.stateMachine, batch)
        : this.sessions.apply(batch);
      const blockedMs = this.#deps.clock.now() - start;
      if (Array.isArray(results)) return this.#applied(batch, results, blockedMs, isCheck);
      return Promise.resolve(results)
        .then((resolved) => this.#applied(batch, resolved, blockedMs, isCheck))
        .catch((error) => this.#stateMachineFailed(error, batch));
    } catch (error) {
      this.#stateMachineFailed(error, batch);
    }
  }

  /** Completes a batch. Checks `lastApplied()`, because snapshots and restarts rely on it. */
  #applied(batch: ApplyBatch, results: unknown[], blockedMs: number, isCheck: boolean): void {
    const found = this.stateMachine.lastApplied();
    if (found !== batch.lastApplied) {
      throw new StateMachineError(
        `lastApplied() must return ${batch.lastApplied} after this batch: it returned ${found}`,
      );
    }
    if (this.stateMachine.damage?.() === undefined) this.feed.applied(batch.commands, results);
    this.#deps.trace?.applied(batch);
    if (!this.#stopped) this.comparison.applied(batch, results, isCheck);
    this.#applying = undefined;
    this.inbox.push({ type: "applied", results, blockedMs });
  }

  #storageFailed(error: unknown): void {
    this.#deps.fail(storageFailure(error));
  }

  #stateMachineFailed(cause: unknown, { commands = [] }: Partial<ApplyBatch> = {}): void {
    const exact = this.stateMachine instanceof MemoryMachine && this.stateMachine.applyingIndex;
    const place = commands.length === 0
      ? ""
      : `while applying ${
        describeRange(exact || commands[0].index, exact || commands.at(-1)!.index)
      }, `;
    this.#deps.fail(
      new StateMachineError(
        `${place}the state machine of region ${this.regionId} failed: ${errorMessage(cause)}`,
        { cause },
      ),
    );
  }
}

/** Returns the log and status message of a difference that no majority has decided. */
export function disputeProblem(index: number, cause: string): string {
  return `the replicas differ at index ${index}, and no independent majority of the voters agrees: ` +
    "all keep serving. Start any voter that is down, or choose the correct member and rebuild " +
    `the others from it. The cause: ${cause}`;
}

/**
 * Converts a subclass such as `Buffer`, whose methods differ, to the plain `Uint8Array` that other
 * members receive.
 */
function plain(bytes: Uint8Array): Uint8Array {
  if (bytes.constructor === Uint8Array) return bytes;
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
