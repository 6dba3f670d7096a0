/**
 * Follows `Node.changes` on one replica, and checks it against the committed log.
 *
 * @module
 */

import type { Replica } from "../cluster/replica.ts";
import { type Change, RequestError } from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { violated } from "../errors.ts";

/** A reader that must receive each successful command once and in order, or else a reload. */
export class ChangeReader {
  readonly #replica: Replica;
  readonly #peer: Replica["peer"];
  /** The index up to which the reader knows the state. */
  #index: number;
  #hasEnded = false;

  constructor(replica: Replica, changes: AsyncIterable<Change>) {
    this.#replica = replica;
    this.#peer = replica.peer;
    this.#index = replica.state.lastApplied();
    this.#follow(changes).catch((error) => replica.world.fail(error));
  }

  /** Describes an applied command that the reader has yet to receive, if there is one. */
  get lag(): string | undefined {
    const { name, oracle, state } = this.#replica;
    const index = this.#isActive ? oracle.nextChange(this.#index, state.lastApplied()) : undefined;
    return index && `changes() on ${name} has not yielded index ${index}` || undefined;
  }

  /** The oracle does not know the results of a replica into which divergence was injected. */
  get #isActive(): boolean {
    const { peer, oracle } = this.#replica;
    return !this.#hasEnded && peer === this.#peer && oracle.divergence === undefined;
  }

  async #follow(changes: AsyncIterable<Change>): Promise<void> {
    try {
      for await (const change of changes) {
        // An in-memory machine publishes a command before its batch has returned.
        const isKnown = change.type === "reload" ||
          this.#replica.oracle.nextChange(change.index - 1, change.index) !== undefined;
        if (!isKnown) await this.#replica.applying;
        if (!this.#isActive) return;
        this.#check(change);
        this.#index = change.index;
      }
      if (this.#isActive) violated("watch-order", `changes() on ${this.#replica.name} ended early`);
    } catch (error) {
      // The replica has stopped, or the results of the machine under test cannot be cloned.
      if (!(error instanceof RequestError || error instanceof ConfigError)) throw error;
    } finally {
      this.#hasEnded = true;
    }
  }

  #check(change: Change): void {
    const { name, oracle, state, world } = this.#replica;
    const { index } = change;
    const fail = (problem: string) =>
      violated("watch-order", `changes() on ${name} yields index ${index} ${problem}`);
    if (change.type === "reload") {
      world.coverage.add("change readers reloaded");
      if (index !== state.lastApplied()) fail(`to reload the state at ${state.lastApplied()}`);
      return;
    }
    world.coverage.add("changes followed");
    if (index > state.lastApplied()) fail("before it is applied");
    const expected = oracle.nextChange(this.#index, index);
    if (index !== expected) fail(`after ${this.#index}: expected ${expected ?? "no change"}`);
    if (!oracle.isChange(index, change.command, change.result)) fail("with another content");
  }
}
