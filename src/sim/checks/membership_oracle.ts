/**
 * Checks the reported outcome of membership change requests against the log.
 *
 * @module
 */

import type { ConfState, PeerId } from "../../raft/mod.ts";
import { violated } from "../errors.ts";

/** A peer's role in a configuration. The outgoing half of a joint configuration is ignored. */
export type MemberRole = "voter" | "learner" | "removed";

/** A change of one peer's role. */
export type RoleChange = readonly [peerId: PeerId, role: MemberRole];

function roleOf({ voters, learners, learnersNext }: ConfState, peerId: PeerId): MemberRole {
  if (voters.includes(peerId)) return "voter";
  return learners.includes(peerId) || learnersNext.includes(peerId) ? "learner" : "removed";
}

/** Checks that every role change in a region has a request that may have taken effect. */
export class RequestOracle {
  /** False if the members change roles without requests. */
  isEnabled = true;
  /** Requests for each role change, less those reported to have had no effect and those used. */
  readonly #balances = new Map<string, number>();
  /** Index at which each role change first took effect. */
  readonly #indexes = new Map<string, number>();

  /** Records a request. */
  requested(changes: readonly RoleChange[]): void {
    for (const change of changes) this.#add(change, 1);
  }

  /** Records that a request was reported to have had no effect. */
  dropped(changes: readonly RoleChange[]): void {
    for (const change of changes) this.#add(change, -1);
  }

  /** Checks that a successful request's change has taken effect. */
  checkResponse(change: RoleChange, index: number): void {
    if (!this.isEnabled || index >= (this.#indexes.get(change.join()) ?? Infinity)) return;
    const [peerId, role] = change;
    violated("exactly-once", `a call returned index ${index}, where ${peerId} is not yet ${role}`);
  }

  /** Records that a configuration took effect. */
  configured(before: ConfState, after: ConfState, index: number): void {
    const ids = [before, after].flatMap(({ voters, learners }) => [...voters, ...learners]);
    for (const peerId of new Set(ids)) {
      const change = [peerId, roleOf(after, peerId)] as const;
      if (change[1] === roleOf(before, peerId)) continue;
      if (!this.#indexes.has(change.join())) this.#indexes.set(change.join(), index);
      this.#add(change, -1);
    }
  }

  #add(change: RoleChange, count: number): void {
    const balance = (this.#balances.get(change.join()) ?? 0) + count;
    this.#balances.set(change.join(), balance);
    if (balance >= 0 || !this.isEnabled) return;
    const [peerId, role] = change;
    violated("exactly-once", `peer ${peerId} became ${role} through a call that had no effect`);
  }
}
