/**
 * What clients and watchers of a simulated store share: the members that run, chance, waits, and what they
 * compare their answers with.
 *
 * @module
 */

import type { RandomStream } from "../../../../src/sim/world/random.ts";
import type { World } from "../../../../src/sim/world/world.ts";
import { PACE } from "./lease_times.ts";
import type { Member } from "./member.ts";
import type { StoreOracle } from "./store_oracle.ts";

/** Things that must have happened somewhere in a large sweep. */
export const STORE_EVENTS = [
  "writes acknowledged",
  "writes of unknown outcome",
  "reads served",
  "reads of old revisions",
  "reads refused as compacted",
  "compactions by clients",
  "compactions by the leader",
  "leases kept alive",
  "leases renewed in time",
  "leases ended by time",
  "leases revoked",
  "keep-alives that came too late",
  "events told",
  "watches begun in the past",
  "watches begun in the future",
  "watches that went on at another member",
  "watches answered as compacted",
  "progress told",
  "watchers that were slow",
  "snapshots installed under watchers",
  "stores opened again",
] as const;

/** One of them. */
export type StoreEvent = (typeof STORE_EVENTS)[number];

/** Their counts. */
export type StoreCounts = Partial<Record<StoreEvent, number>>;

/** The world of a store. */
export class StoreWorld {
  readonly world: World;
  readonly chance: RandomStream;
  readonly oracle: StoreOracle;
  readonly members = new Map<number, Member>();
  readonly counts: StoreCounts = {};
  /** The newest revision that anybody was told of: whoever asks from now on must see it. */
  knownRevision = 1;
  /** Whether the clients have ended. */
  isOver = false;

  constructor(
    world: World,
    chance: RandomStream,
    createOracle: (parts: StoreWorld) => StoreOracle,
  ) {
    this.world = world;
    this.chance = chance;
    this.oracle = createOracle(this);
  }

  /** Counts an event. */
  count(event: StoreEvent, times = 1): void {
    this.counts[event] = (this.counts[event] ?? 0) + times;
  }

  /** Waits, in seconds of the store's time. */
  sleep(seconds: number): Promise<void> {
    return new Promise((resolve) =>
      this.world.schedule(Math.round(seconds * 1_000_000 / PACE), () => {
        this.world.requestFlush();
        resolve();
      })
    );
  }

  /** A member that answers, once there is one. */
  async someMember(): Promise<Member> {
    for (;;) {
      const serving = [...this.members.values()].filter(({ isServing }) => isServing);
      if (serving.length > 0) return this.chance.pick(serving);
      await this.sleep(0.1);
    }
  }

  /** Checks something where nobody would hear of an error. */
  attempt(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.world.fail(error);
    }
  }

  /** Lets something go on by itself. */
  run(action: Promise<void>): void {
    action.catch((error) => this.world.fail(error));
  }
}
