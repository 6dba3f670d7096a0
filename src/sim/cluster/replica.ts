/**
 * A simulated replica: a production `Peer` with its log and state machine. Only the durable log and
 * the last state machine checkpoint survive a crash; the node module rebuilds the rest.
 *
 * @module
 */

import {
  type ApplyBatch,
  ApplyError,
  INITIAL_INDEX,
  type Member,
  type PeerEffects,
} from "../../node/mod.ts";
import type { ConfState, PeerId } from "../../raft/mod.ts";
import type { RandomStream } from "../world/random.ts";
import { violated } from "../errors.ts";
import type { LogImage } from "../../storage/log_image.ts";
import type { SimStateMachine } from "../workload/machine.ts";
import { ReplicatedState, type SavedState } from "./replicated_state.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import type { ReplicaRun } from "../checks/version_oracle.ts";
import type { World } from "../world/world.ts";
import type { Peer } from "../../node/simulation.ts";

/** Options for a simulated replica. */
export interface ReplicaOptions {
  readonly world: World;
  readonly random: RandomStream;
  readonly oracle: RegionOracle;
  readonly regionId: number;
  readonly nodeId: number;
  readonly peerId: PeerId;
  readonly image: LogImage;
  /** Whether the node's options list the replica. Otherwise it is created on the running node. */
  readonly isConfigured: boolean;
  readonly createMachine: () => SimStateMachine;
}

/** A copy of a replica's durable log and state machine. */
export interface ReplicaFiles {
  readonly log: LogImage;
  readonly checkpoint: SavedState | undefined;
}

/** Whether `log` is at least as up to date as `other` (Raft §5.4.1). */
export function isUpToDate(log: LogImage, other: LogImage): boolean {
  const terms = log.termAt(log.lastIndex) - other.termAt(other.lastIndex);
  return (terms || log.lastIndex - other.lastIndex) >= 0;
}

/** A simulated replica's durable and volatile state. */
export class Replica {
  readonly world: World;
  readonly random: RandomStream;
  readonly oracle: RegionOracle;
  readonly regionId: number;
  readonly nodeId: number;
  readonly peerId: PeerId;
  /** The part of the log that survives a crash. */
  durable: LogImage;
  /** False if the stored metadata is corrupt. Entries are checked separately. */
  isIntact = true;
  /** Logs from this replica's erased disks, which may have counted toward earlier quorums. */
  readonly forgotten: LogImage[] = [];
  /** The log including writes that are not yet durable. */
  written: LogImage;
  /** The peer, while its node runs. */
  peer: Peer | undefined;
  /** Whether the replica's region has been created on disk. */
  isCreated = false;
  /** Whether the replica's disk has ever been erased. */
  isWiped = false;
  /** Whether the replica's tombstone is on disk. */
  isDestroyed = false;
  /** Whether the operator has decided to destroy the replica although it is a member. */
  isDoomed = false;
  /** Whether the node's options list the replica. */
  readonly isConfigured: boolean;
  /** The member list with which the replica was created. */
  members: readonly Member[] = [];
  /** Whether the replica joins a running region. */
  readonly joins: boolean;
  /** Applied state: the state machine and client sessions. */
  state: ReplicatedState;
  /** The configuration most recently applied by the peer. */
  confState: ConfState;
  /** Value of `confState` before the effects being checked. */
  confBefore: ConfState;
  /** Index of the last configuration change applied since startup, or 0. */
  confIndex = 0;
  /** The latest batch. The oracle knows its results as soon as it resolves. */
  applying: unknown[] | Promise<unknown[]> = [];
  /** The results into which a failure was last injected. */
  #injected: unknown[] | undefined;
  /** Last observed peer state since startup, for monotonicity checks. */
  seenTerm = 0;
  seenCommit = 0;
  seenApplied = 0;
  seenState: Peer["state"] = "follower";
  /** Whether the replica stopped after its removal from the group. */
  isRetired = false;
  /** Whether the replica has read a damaged snapshot, and so may lack its state. */
  hasReadDamage = false;
  /** The latest `ChangeReader` of this replica's changes. */
  reader: { readonly lag: string | undefined } | undefined;
  /** Last term in which this replica was leader. */
  ledTerm = 0;
  /** The release and end of each run of this replica. */
  readonly runs: ReplicaRun[] = [];
  /** The deployed release, if it is a rollback that this replica's status allowed. */
  allowedRelease: object | undefined;
  /** Initial log for an empty disk. */
  readonly #image: LogImage;
  readonly #createMachine: () => SimStateMachine;
  #checkpoint: SavedState | undefined;
  /** The log that an older copy has last replaced. */
  #overwritten: LogImage | undefined;

  constructor(options: ReplicaOptions) {
    this.world = options.world;
    this.random = options.random;
    this.oracle = options.oracle;
    this.regionId = options.regionId;
    this.nodeId = options.nodeId;
    this.peerId = options.peerId;
    this.#image = options.image;
    this.isConfigured = options.isConfigured;
    this.joins = options.image.lastIndex === 0;
    this.durable = options.image.clone();
    this.written = options.image.clone();
    this.confState = this.confBefore = options.image.state.confState;
    this.#createMachine = options.createMachine;
    this.state = new ReplicatedState(this.#createMachine());
  }

  /** A short name for traces. */
  get name(): string {
    return `${this.regionId}/${this.peerId}`;
  }

  /** Index of the state machine's last durable checkpoint. */
  get durableIndex(): number {
    return this.#checkpoint?.index ?? 0;
  }

  /** Reloads durable state at startup. Returns false if the disk is corrupt. */
  recover(): boolean {
    const { durable, oracle } = this;
    if (!this.isIntact || !durable.entries.every((entry) => oracle.isIntact(entry))) return false;
    this.written = durable.clone();
    this.confState = this.confBefore = this.written.state.confState;
    void this.state.machine.dispose?.();
    this.state = new ReplicatedState(this.#createMachine());
    if (this.#checkpoint !== undefined) this.state.load(this.#checkpoint);
    return true;
  }

  /**
   * Attaches a started peer and checks that it recovered its term, commit index and applied index.
   */
  begin(peer: Peer): void {
    const { currentTerm, commitIndex } = this.durable.state.hardState;
    const { truncatedIndex } = this.written;
    const lacksState = peer.lacksState && (this.hasReadDamage || peer.divergedIndex > 0);
    const applied = lacksState
      ? 0
      : Math.max(this.state.lastApplied(), Math.min(truncatedIndex, INITIAL_INDEX));
    const { coverage } = this.world;
    if (lacksState) coverage.add("replicas started without state");
    if (commitIndex > applied) coverage.add("entries applied again after a restart");
    if (commitIndex < applied) coverage.add("commit index behind the applied one at a restart");
    this.confState = this.confBefore = this.written.state.confState;
    this.seenState = "follower";
    this.confIndex = 0;
    this.seenTerm = currentTerm;
    this.seenCommit = Math.max(commitIndex, applied);
    this.seenApplied = applied;
    this.peer = peer;
    this.runs.push({ ...peer.versions, endUs: Infinity });
    this.oracle.versions.known.add(peer.versions.version);
    // After a crash between the writes of a refusal and of the next term, the start raises the term.
    const { lostTerm } = this.durable.state.facts;
    const term = lostTerm > 0 ? Math.max(currentTerm, lostTerm + 1) : currentTerm;
    if (
      peer.term === term && peer.commitIndex >= this.seenCommit &&
      peer.lastApplied === applied && (lacksState || applied >= truncatedIndex)
    ) return;
    violated(
      "monotonicity",
      `${this.name} had term ${currentTerm}, commit ${this.seenCommit} and applied ${applied} on ` +
        `disk, but restarted with ${peer.term}, ${peer.commitIndex}, ${peer.lastApplied}`,
    );
  }

  /** Records a durable state machine checkpoint. */
  keep(state: SavedState): void {
    if (state.index > this.durableIndex) this.#checkpoint = state;
  }

  /** Detaches the crashed peer. `writesSurvive` keeps unsynced state machine writes. */
  crash(writesSurvive: boolean): void {
    const isOnDisk = !this.world.environment.inMemory;
    if (writesSurvive && isOnDisk && this.peer !== undefined) this.keep(this.state.save());
    if (this.peer !== undefined) this.runs.at(-1)!.endUs = this.world.now;
    this.count();
    this.peer = undefined;
  }

  /** Adds the peer's counters to the run's coverage. Called when the peer or the run stops. */
  count(): void {
    if (this.peer === undefined) return;
    const { readRoundsPipelined, readRoundsRetried, proposalsRetried, diskStalls, appendsMerged } =
      this.peer.counters;
    const { coverage } = this.world;
    coverage.add("read rounds pipelined", readRoundsPipelined);
    coverage.add("read rounds repeated", readRoundsRetried);
    coverage.add("proposals repeated", proposalsRetried);
    coverage.add("disk stalls", diskStalls);
    coverage.add("appends merged", appendsMerged);
  }

  /** Erases the replica's disk, resetting it to its initial state. */
  forget(): void {
    this.forgotten.push(this.durable);
    this.durable = this.#image.clone();
    this.isIntact = true;
    this.isWiped = true;
    this.#overwritten = undefined;
    this.isCreated = false;
    this.isDestroyed = false;
    this.#checkpoint = undefined;
  }

  /** Copies what is durable now. */
  copyFiles(): ReplicaFiles {
    return { log: this.durable.clone(), checkpoint: this.#checkpoint };
  }

  /** Replaces the files of a stopped replica with an older copy. */
  putBack({ log, checkpoint }: ReplicaFiles): void {
    this.world.log?.(`${this.name} gets a copy that ends at index ${log.lastIndex}`);
    this.forgotten.push(this.#overwritten = this.durable);
    this.durable = log.clone();
    this.written = log.clone();
    this.#checkpoint = checkpoint;
  }

  /** Whether the replica runs on an older copy, and has not caught up or is still refused. */
  get isBehind(): boolean {
    const { durable, written } = this;
    if (this.#overwritten === undefined) return false;
    return !isUpToDate(durable, this.#overwritten) ||
      written.state.facts.lostTerm >= durable.termAt(durable.lastIndex);
  }

  /** Applies a batch and checks it against the committed log and the other replicas. */
  async apply(
    batch: ApplyBatch,
    apply: () => unknown[] | Promise<unknown[]>,
  ): Promise<unknown[]> {
    this.oracle.checkBatch(batch, Math.max(this.state.lastApplied(), INITIAL_INDEX));
    const { state } = this;
    const results = await (this.applying = apply());
    // A batch that was paused for a snapshot resumes through a nested call, which has checked it.
    if (results === this.#injected) return results;
    this.world.trace.add(this.oracle.checkState(batch, results, this.state.digest()));
    const { divergence } = this.oracle;
    if (!divergence?.faulty.has(this)) return results;
    divergence.index ||= batch.commands[0]?.index ?? 0;
    const at = batch.commands.findIndex(({ index }) => index === divergence.index);
    if (at === -1) return results;
    state.isCorrupt = true;
    if (divergence.kind === "state") return results;
    divergence.differs(this, divergence.index);
    return this.#injected = results.with(at, new ApplyError("injected failure"));
  }

  /** Yields the state's digest as of the first chunk, for the node to compare. */
  *digestChunks(): Generator<string> {
    const { state } = this;
    if (state.isCorrupt) this.oracle.divergence!.differs(this, state.lastApplied());
    yield `${state.digest()} ${state.isCorrupt}`;
  }

  /** Checks that a replica stops only after an injected divergence, and then sends no snapshot. */
  checkDiverged({ snapshots, apply }: PeerEffects): void {
    const { divergence } = this.oracle;
    if (apply?.type === "configuration") divergence?.configured(apply.index, apply.members.repairs);
    const { divergedIndex } = this.peer!;
    if (divergedIndex === 0) return;
    this.seenApplied = 0;
    if (divergence === undefined) {
      violated("equal-state", `false alarm: ${this.name} stopped at index ${divergedIndex}`);
    }
    if (snapshots.length > 0) violated("equal-state", `diverged ${this.name} sends a snapshot`);
  }

  /** Replaces the state with a snapshot, and checks its digest. */
  async restore(saved: SavedState, takenBy: PeerId): Promise<void> {
    const before = { index: this.state.lastApplied(), isCorrupt: this.state.isCorrupt };
    await this.state.load(saved);
    this.oracle.divergence?.restored(this, before, takenBy);
    if (saved.isCorrupt && this.peer) this.world.coverage.add("corrupt snapshots installed");
    this.world.coverage.add(
      this.peer === undefined
        ? "machines restored from the stored snapshot"
        : "snapshots installed",
    );
    const digest = this.state.digest();
    this.world.trace.add(digest);
    this.oracle.checkDigest(this.state.lastApplied(), digest);
  }
}
