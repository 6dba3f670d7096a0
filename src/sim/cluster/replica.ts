/**
 * One replica of one region: the real `Peer`, over the images of its storage, with its state machine.
 * Here is what survives what: a crash leaves the durable image of the log and the state machine as it
 * was last made durable; everything else starts anew from those two, by the rules of the node room.
 *
 * @module
 */

import { type ApplyBatch, INITIAL_INDEX, type Peer } from "../../node/mod.ts";
import type { ConfState, PeerId } from "../../raft/mod.ts";
import type { Chance } from "../world/random.ts";
import { violated } from "../errors.ts";
import type { LogImage } from "../../storage/log_image.ts";
import type { SimStateMachine } from "../workload/machine.ts";
import { ReplicatedState, type SavedState } from "./replicated_state.ts";
import type { RegionOracle } from "../checks/region_oracle.ts";
import type { World } from "../world/world.ts";

/** What a replica is made of. */
export interface ReplicaParts {
  readonly world: World;
  readonly chance: Chance;
  readonly oracle: RegionOracle;
  readonly regionId: number;
  readonly nodeId: number;
  readonly peerId: PeerId;
  readonly image: LogImage;
  readonly createMachine: () => SimStateMachine;
}

/** One replica. */
export class Replica {
  readonly world: World;
  readonly chance: Chance;
  readonly oracle: RegionOracle;
  readonly regionId: number;
  readonly nodeId: number;
  readonly peerId: PeerId;
  /** What a crash leaves of the log. */
  durable: LogImage;
  /** Whether all but the entries is what was saved, as checksums tell. */
  isIntact = true;
  /** What the disks held that it was robbed of: others may have relied on it. */
  readonly forgotten: LogImage[] = [];
  /** The log with all that was handed to the disk. */
  written: LogImage;
  /** The peer, while its node runs. */
  peer: Peer | undefined;
  /** Whether its region exists on the disk. */
  isCreated = false;
  /** What is replicated, as far as it is applied. */
  state: ReplicatedState;
  /** The configuration that the peer's core uses, as far as it was told. */
  confState: ConfState;
  /** The same before the turn that is being inspected. */
  confBefore: ConfState;
  /** The index of the last change that this process applied; 0: none. */
  confIndex = 0;
  /** What was last seen of the peer in this incarnation, to check that nothing goes back. */
  seenTerm = 0;
  seenCommit = 0;
  seenApplied = 0;
  seenState: Peer["state"] = "follower";
  wasTerm = 0;
  /** Whether it was removed from the group and ended. */
  isRetired = false;
  /** The last term it led. */
  ledTerm = 0;
  /** What it begins with on an empty disk. */
  readonly #image: LogImage;
  readonly #createMachine: () => SimStateMachine;
  #checkpoint: SavedState | undefined;

  constructor(parts: ReplicaParts) {
    this.world = parts.world;
    this.chance = parts.chance;
    this.oracle = parts.oracle;
    this.regionId = parts.regionId;
    this.nodeId = parts.nodeId;
    this.peerId = parts.peerId;
    this.#image = parts.image;
    this.durable = parts.image.clone();
    this.written = parts.image.clone();
    this.confState = this.confBefore = parts.image.state.confState;
    this.#createMachine = parts.createMachine;
    this.state = new ReplicatedState(this.#createMachine());
  }

  /** A short name for traces. */
  get name(): string {
    return `${this.regionId}/${this.peerId}`;
  }

  /** Up to where the state machine would survive a crash. */
  get durableIndex(): number {
    return this.#checkpoint?.index ?? 0;
  }

  /** A process starts from what is durable. @returns false when the disk is damaged. */
  recover(): boolean {
    const { durable, oracle } = this;
    if (!this.isIntact || !durable.entries.every((entry) => oracle.isIntact(entry))) return false;
    this.written = durable.clone();
    this.confState = this.confBefore = this.written.state.confState;
    this.state = new ReplicatedState(this.#createMachine());
    if (this.#checkpoint !== undefined) this.state.load(this.#checkpoint);
    return true;
  }

  /** Its peer takes part from now on: term, vote and commit index have survived the restart. */
  begin(peer: Peer): void {
    const { currentTerm, commitIndex } = this.durable.state.hardState;
    const { truncatedIndex } = this.written;
    const applied = Math.max(this.state.lastApplied(), Math.min(truncatedIndex, INITIAL_INDEX));
    const { coverage } = this.world;
    if (commitIndex > applied) coverage.add("entries applied again after a restart");
    if (commitIndex < applied) coverage.add("commit index behind the applied one at a restart");
    this.confState = this.confBefore = this.written.state.confState;
    this.seenState = "follower";
    this.confIndex = 0;
    this.seenTerm = currentTerm;
    this.seenCommit = Math.max(commitIndex, applied);
    this.seenApplied = applied;
    this.peer = peer;
    if (
      peer.term === currentTerm && peer.commitIndex >= this.seenCommit &&
      peer.lastApplied === applied && applied >= truncatedIndex
    ) return;
    violated(
      "monotonicity",
      `${this.name} had term ${currentTerm}, commit ${this.seenCommit} and applied ${applied} on ` +
        `disk, and starts with ${peer.term}, ${peer.commitIndex}, ${peer.lastApplied}`,
    );
  }

  /** A state of its state machine is durable. */
  keep(state: SavedState): void {
    if (state.index > this.durableIndex) this.#checkpoint = state;
  }

  /** The process is gone; `writesSurvive` when the operating system lives on and keeps its writes. */
  crash(writesSurvive: boolean): void {
    const isOnDisk = !this.world.environment.inMemory;
    if (writesSurvive && isOnDisk && this.peer !== undefined) this.keep(this.state.save());
    this.count();
    this.peer = undefined;
  }

  /** Counts what the peer alone knows, at its end. */
  count(): void {
    if (this.peer === undefined) return;
    const { readRoundsRepeated, proposalsRepeated, diskHangs } = this.peer.counters;
    const { coverage } = this.world;
    coverage.add("read rounds repeated", readRoundsRepeated);
    coverage.add("proposals repeated", proposalsRepeated);
    coverage.add("disks that hung", diskHangs);
  }

  /** The disk is empty now: the replica begins as it once did. */
  forget(): void {
    this.forgotten.push(this.durable);
    this.durable = this.#image.clone();
    this.isIntact = true;
    this.isCreated = false;
    this.#checkpoint = undefined;
  }

  /** The state machine applies a batch, which is compared with the log and the other replicas. */
  async apply(
    batch: ApplyBatch,
    apply: () => unknown[] | Promise<unknown[]>,
  ): Promise<unknown[]> {
    this.oracle.checkBatch(batch, Math.max(this.state.lastApplied(), INITIAL_INDEX));
    const results = await apply();
    this.world.trace.add(this.oracle.checkState(batch, results, this.state.digest()));
    return results;
  }

  /** The state machine was restored from a snapshot. */
  restored(): void {
    const isStart = this.peer === undefined;
    this.world.coverage.add(
      isStart ? "machines restored from the stored snapshot" : "snapshots installed",
    );
    const digest = this.state.digest();
    this.world.trace.add(digest);
    this.oracle.checkDigest(this.state.lastApplied(), digest);
  }
}
