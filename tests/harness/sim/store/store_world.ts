/**
 * State shared by the clients and watchers of a simulated store: running members, the random
 * stream, timers and the oracle.
 *
 * @module
 */

import type { RandomStream } from "../../../../src/sim/world/random.ts";
import type { World } from "../../../../src/sim/world/world.ts";
import { PACE } from "./lease_times.ts";
import type { Member } from "./member.ts";
import type { StoreOracle } from "./store_oracle.ts";
import type { StoreCounts, StoreEvent } from "./store_events.ts";

/** Shared state of one store simulation. */
export class StoreWorld {
  readonly world: World;
  readonly random: RandomStream;
  readonly oracle: StoreOracle;
  readonly members = new Map<number, Member>();
  readonly counts: StoreCounts = {};
  /**
   * The highest revision returned to any client. Later requests must observe at least this
   * revision.
   */
  knownRevision = 1;
  /** Whether the client workload has stopped. */
  isOver = false;

  constructor(
    world: World,
    random: RandomStream,
    createOracle: (store: StoreWorld) => StoreOracle,
  ) {
    this.world = world;
    this.random = random;
    this.oracle = createOracle(this);
  }

  /** Counts an event. */
  count(event: StoreEvent, times = 1): void {
    this.counts[event] = (this.counts[event] ?? 0) + times;
  }

  /** Sleeps for `seconds` on the simulated store's clock. */
  sleep(seconds: number): Promise<void> {
    return new Promise((resolve) =>
      this.world.schedule(Math.round(seconds * 1_000_000 / PACE), () => {
        this.world.requestFlush();
        resolve();
      })
    );
  }

  /** Picks a random serving member, waiting until one is available. */
  async randomMember(): Promise<Member> {
    for (;;) {
      const serving = [...this.members.values()].filter(({ isServing }) => isServing);
      if (serving.length > 0) return this.random.pick(serving);
      await this.sleep(0.1);
    }
  }

  /**
   * Runs a check and fails the simulation if it throws. For callbacks whose errors would be lost.
   */
  attempt(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.world.fail(error);
    }
  }

  /** Runs a background task and fails the simulation if it rejects. */
  run(action: Promise<void>): void {
    action.catch((error) => this.world.fail(error));
  }
}
