/**
 * Decides whether a replica serves. In every phase it votes and stores entries, because the others
 * may need it for a quorum. The log orders a stop or a rebuild, so the phase needs no storage of
 * its own: a restart derives it from the member list and the state machine.
 *
 * @module
 */

import type { PeerId } from "../../raft/mod.ts";
import type { MemberList } from "../../base/members.ts";
import { findingOf, runningRebuild } from "../common/repairs.ts";
import type { Describe } from "../common/member_names.ts";

/** A replica's current use of its state. */
export type Phase =
  /** It applies commands and serves requests. */
  | "serving"
  /** It serves, while a snapshot brings its state up to date. */
  | "installing"
  /** A majority has outvoted it. It keeps its state, and neither requests nor sends a snapshot. */
  | "stopped"
  /** It keeps its state, and requests a snapshot from the source of its rebuild. */
  | "rebuilding"
  /** It has no usable state, and requests a snapshot. */
  | "lost"
  /** A snapshot is replacing a state that was out of service. */
  | "restoring";

/** An order from the log, or a step of a snapshot's installation. */
type Input = "resume" | "stop" | "rebuild" | "snapshot" | "restored" | "failed";

/** The next phase for each input. Other inputs leave the phase unchanged. */
const TRANSITIONS: Readonly<Record<Phase, Partial<Record<Input, Phase>>>> = {
  serving: { stop: "stopped", rebuild: "rebuilding", snapshot: "installing", failed: "lost" },
  installing: { restored: "serving" },
  stopped: { resume: "serving", rebuild: "rebuilding", snapshot: "restoring" },
  rebuilding: { resume: "serving", stop: "stopped", snapshot: "restoring" },
  lost: { snapshot: "restoring" },
  restoring: { restored: "serving", failed: "lost" },
};

/** The log's order that takes a replica out of service. */
export interface Order {
  /** Index at which the state differed or, without a finding, at which the rebuild began. */
  readonly divergedIndex: number;
  /** Index of the first entry that the replica does not apply. */
  readonly stopIndex: number;
  /** The source of its rebuild, or 0 if it is only stopped. */
  readonly source: PeerId;
}

/** A state machine's own report that its state is wrong. See `DurableStateMachine.damage`. */
export interface Damage {
  readonly index: number;
  readonly cause: string;
}

/** Log and status message of a replica that lost its state. */
const LOST_STATE_PROBLEM: string =
  "the state is lost: the replica votes and stores entries, but serves no requests until it " +
  "receives a snapshot. If no voter has intact state, promote a learner that has, or restore " +
  "the cluster from a backup";

/**
 * Returns a member list's order for a replica, if it has one.
 *
 * @param restoredIndex Index of the replica's latest snapshot, which fulfills an earlier rebuild.
 */
export function orderOf(list: MemberList, peerId: PeerId, restoredIndex = 0): Order | undefined {
  if (list.repairs === undefined) return undefined;
  const [finding, running] = [findingOf(list, peerId), runningRebuild(list)];
  const rebuild = running?.peerId === peerId ? running : undefined;
  const stopIndex = finding?.isStopped ? finding.recordedAt : rebuild?.index;
  if (stopIndex === undefined || restoredIndex >= (rebuild?.index ?? Infinity)) return undefined;
  return { divergedIndex: finding?.index ?? stopIndex, stopIndex, source: rebuild?.source ?? 0 };
}

/** The phase of one replica. */
export class ReplicaState {
  readonly #peerId: PeerId;
  readonly #describe: Describe;
  #phase: Phase;
  #order: Order | undefined;
  #restoredIndex = 0;
  #damage: Damage | undefined;

  /** @param isLost Whether the state machine lacks the state that precedes the log. */
  constructor(peerId: PeerId, isLost: boolean, list: MemberList, describe: Describe) {
    this.#peerId = peerId;
    this.#describe = describe;
    this.#phase = isLost ? "lost" : "serving";
    this.follow(list);
  }

  get phase(): Phase {
    return this.#phase;
  }

  get damage(): Damage | undefined {
    return this.#damage;
  }

  get serves(): boolean {
    return this.#phase === "serving" || this.#phase === "installing";
  }

  /** Whether a snapshot is being installed. */
  get isReplacing(): boolean {
    return this.#phase === "installing" || this.#phase === "restoring";
  }

  /** See `Order.divergedIndex`. 0 unless the log has taken the replica out of service. */
  get divergedIndex(): number {
    return this.serves ? 0 : this.#order?.divergedIndex ?? 0;
  }

  /** The last index to apply. After a restart, a kept state is brought back to where it stopped. */
  get applyLimit(): number {
    if (this.serves) return Infinity;
    const isKept = this.#phase === "stopped" || this.#phase === "rebuilding";
    return isKept ? this.#order!.stopIndex - 1 : 0;
  }

  /** Why the replica does not serve, and the fix. */
  get problem(): string | undefined {
    const { divergedIndex, source = 0 } = this.#order ?? {};
    if (this.serves) return undefined;
    if (source !== 0) return `the state is being rebuilt from ${this.#describe("peer", source)}`;
    if (divergedIndex === undefined) return LOST_STATE_PROBLEM;
    const cause = this.#damage?.cause ??
      `the state has diverged from the majority's at index ${divergedIndex}`;
    return `${cause}: the replica ` +
      "keeps its data, votes and stores entries, but serves no requests. Fix the cause, then " +
      "rebuild it with `flaredb member rebuild` or `node.rebuild`";
  }

  /** Returns whether to request a snapshot from a leader. */
  wantsSnapshotFrom(leader: PeerId): boolean {
    const source = this.#order?.source || leader;
    return (this.#phase === "lost" || this.#phase === "rebuilding") && leader === source;
  }

  /** Obeys the member list. Returns whether that brought a kept state back into service. */
  follow(list: MemberList): boolean {
    const logged = orderOf(list, this.#peerId, this.#restoredIndex);
    // A damaged state must not serve while the log has yet to stop it, nor apply any more entries.
    const order = this.#order = this.#damage === undefined
      ? logged
      : { divergedIndex: this.#damage.index, stopIndex: 1, source: logged?.source ?? 0 };
    const wasServing = this.serves;
    this.#step(order === undefined ? "resume" : order.source === 0 ? "stop" : "rebuild");
    return this.serves && !wasServing;
  }

  /** Records damage, which takes the replica out of service at the next `follow`. */
  damaged(damage: Damage): void {
    this.#damage = damage;
  }

  /** Records that a snapshot begins to replace the state. */
  replacing(): void {
    this.#step("snapshot");
  }

  /** Records that the snapshot at `index` has replaced the state. */
  restored(index: number): void {
    this.#restoredIndex = index;
    this.#damage = undefined;
    this.#step("restored");
  }

  /** Records that the last snapshot could not be restored. */
  failed(): void {
    this.#restoredIndex = 0;
    this.#step("failed");
  }

  #step(input: Input): void {
    this.#phase = TRANSITIONS[this.#phase][input] ?? this.#phase;
  }
}
