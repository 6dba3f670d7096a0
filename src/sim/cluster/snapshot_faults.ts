/**
 * Slow, failing and damaged snapshots of a simulated node.
 *
 * @module
 */

import { type NodeStatus, SnapshotStoreError } from "../../node/mod.ts";
import type { Peer } from "../../node/simulation.ts";
import type { StoredSnapshot } from "../../storage/mod.ts";
import { InvariantViolation, violated } from "../errors.ts";
import type { World } from "../world/world.ts";
import type { HostClock } from "./host_clock.ts";
import type { Replica } from "./replica.ts";

/** Minimum time between a failed snapshot of an in-memory state machine and the next. */
const BACKOFF_MS_MIN = 100;

/** The parts of a simulated node that its snapshot faults use. */
interface Host {
  readonly contents: { readonly snapshots: Iterable<StoredSnapshot> };
  readonly replicas: ReadonlyMap<number, Replica>;
  readonly clock: HostClock;
  readonly isLost: boolean;
  readonly isAwake: boolean;
  pause(durationUs: number): void;
  status(regionId: number): NodeStatus | undefined;
}

/** The snapshot faults of one node. Times are in microseconds of virtual time. */
export class SnapshotFaults {
  /** Until this time, taking a snapshot blocks the process for three election timeouts. */
  slowUntil = 0;
  /** Until this time, taking a snapshot throws. */
  failingUntil = 0;
  /** Until this time, the disk has no room to keep a replaced state. */
  fullUntil = 0;
  /** Number of snapshots that the node's state machines were asked for. */
  attempts = 0;
  readonly #host: Host;
  readonly #world: World;
  readonly #damaged = new WeakSet<StoredSnapshot>();
  /** The node's clock reading at each peer's last failed snapshot. */
  readonly #failedAtMs = new WeakMap<Peer, number>();
  #damagingUntil = 0;

  constructor(host: Host, world: World) {
    this.#host = host;
    this.#world = world;
  }

  /** Whether a replica of the node lacks its state, or could after a restart. */
  get mayLoseState(): boolean {
    const { contents, replicas, isLost } = this.#host;
    return !isLost && (this.#world.now < this.#damagingUntil ||
      [...contents.snapshots].some((file) => this.#damaged.has(file)) ||
      [...replicas.values()].some(({ peer }) => peer?.lacksState));
  }

  /** Damages the stored snapshots, and those stored within `durationUs`. */
  damage(durationUs: number): void {
    this.#damagingUntil = this.#world.now + durationUs;
    for (const file of this.#host.contents.snapshots) this.#damaged.add(file);
  }

  /** Ends the faults. Damaged files stay damaged. */
  repair(): void {
    this.slowUntil = this.failingUntil = this.#damagingUntil = 0;
    this.fullUntil = 0;
  }

  /** Called when a snapshot file becomes durable. */
  stored(file: StoredSnapshot): void {
    if (this.#world.now < this.#damagingUntil) this.#damaged.add(file);
  }

  /** Called before a replaced state is kept. Returns the region's `DivergenceOracle.kept`. */
  keeping(regionId: number): Map<string, boolean> {
    const isFull = this.#world.now < this.fullUntil;
    this.#world.coverage.add(isFull ? "replaced states without room" : "replaced states kept");
    if (isFull) throw new SnapshotStoreError("the disk is full");
    return this.#host.replicas.get(regionId)!.oracle.divergence!.kept;
  }

  /** Returns whether a file that has been read fails its checksum. */
  failsChecksum(file: StoredSnapshot): boolean {
    if (!this.#damaged.has(file)) return false;
    this.#world.coverage.add("damaged snapshots read");
    this.#host.replicas.get(file.regionId)!.hasReadDamage = true;
    return true;
  }

  /** Called when a state machine takes a snapshot. Checks that a failure is reported and paced. */
  taking({ peer, name, regionId }: Replica): void {
    if (peer === undefined) return;
    const [host, world] = [this.#host, this.#world];
    const { tickUs, inMemory } = world.environment;
    const attempt = ++this.attempts;
    if (inMemory && host.clock.nowMs < (this.#failedAtMs.get(peer) ?? -Infinity) + BACKOFF_MS_MIN) {
      world.fail(new InvariantViolation("availability", `${name} retries a snapshot at once`));
    }
    if (world.now < this.slowUntil) {
      world.coverage.add("slow snapshots");
      host.pause(3 * world.electionTimeoutUs);
    }
    if (world.now >= this.failingUntil) return;
    world.coverage.add("failed snapshots");
    world.requestFlush();
    this.#failedAtMs.set(peer, host.clock.nowMs);
    world.schedule(tickUs, () => {
      if (!host.isAwake || host.replicas.get(regionId)!.peer !== peer) return;
      if (this.attempts > attempt || host.status(regionId)?.problem !== undefined) return;
      violated("availability", `the status of ${name} hides a failed snapshot`);
    });
    throw new Error("injected snapshot failure");
  }
}
