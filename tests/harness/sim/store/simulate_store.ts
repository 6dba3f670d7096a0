/**
 * Simulates the production key-value store (MVCC, watches, leases and compaction) in a cluster with
 * injected faults. A run is fully determined by its seed.
 *
 * @module
 */

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AutoCompactionOptions } from "../../../../src/server/etcd/api_options.ts";
import {
  encodeCommand,
  MEMBER,
  putRequest,
  type WatchLimits,
} from "../../../../src/server/kv/mod.ts";
import { RandomStream } from "../../../../src/sim/world/random.ts";
import { STREAMS } from "../../../../src/sim/cluster/cluster.ts";
import { checkBareMajority } from "../../../../src/sim/checks/majority.ts";
import { converge } from "../../../../src/sim/checks/convergence.ts";
import type { Environment, FaultKind } from "../../../../src/sim/world/environment.ts";
import { drawEnvironment } from "../../../../src/sim/world/random_environment.ts";
import { asViolation, type InvariantViolation, violated } from "../../../../src/sim/errors.ts";
import { Faults } from "../../../../src/sim/faults/faults.ts";
import type { Workload } from "../../../../src/sim/workload/machine.ts";
import { Membership } from "../../../../src/sim/faults/membership.ts";
import { World } from "../../../../src/sim/world/world.ts";
import { LeaseTimes, PACE } from "./lease_times.ts";
import { Retention } from "./retention.ts";
import { StoreClient, TTL_MAX } from "./store_client.ts";
import { StoreCluster } from "./store_cluster.ts";
import { StoreMachine } from "./store_machine.ts";
import { StoreOracle } from "./store_oracle.ts";
import { StoreWatcher } from "./store_watcher.ts";
import type { ServiceRunOptions, ServiceRunResult } from "../service_run.ts";
import { StoreWorld } from "./store_world.ts";

/** Options for {@link simulateStore}. */
export interface StoreRunOptions extends ServiceRunOptions {
  /**
   * Duration of fault injection, in seconds on the simulated store's clock.
   *
   * @default 10
   */
  readonly seconds?: number;
}

const WEIGHTS: Partial<Readonly<Record<FaultKind, number>>> = {
  "partition": 6,
  "isolate-leader": 8,
  "asymmetric-partition": 4,
  "loss-burst": 3,
  "replay": 3,
  "failing-snapshots": 2,
  "damaged-snapshots": 2,
  "disk-stall": 4,
  "crash": 4,
  "crash-leader": 4,
  "crash-mid-event": 2,
  "crash-all": 1,
  "pause": 10,
  "slow-machine": 6,
  "clock-skew": 6,
  "clock-jump": 4,
  "transfer": 6,
  "campaign": 3,
};

/** Runs per thousand that also include membership changes. */
const CHANGING_PER_MILLE = 150;
const CHANGING_WEIGHTS: typeof WEIGHTS = {
  ...WEIGHTS,
  "wipe": 1,
  "add-learner": 2,
  "promote": 2,
  "remove": 1,
  "replace": 3,
};

/**
 * Maximum lease expiry delay under a stable leader, in seconds on the simulated store's clock.
 * Includes 7 seconds for a keep-alive that is queued behind a lost one and renews the lease after
 * the client left.
 */
const LEASE_LATE_MAX = 4 + 7;

/** Runs a simulation to completion. Violations are returned, not thrown. */
export async function simulateStore(options: StoreRunOptions): Promise<ServiceRunResult> {
  const directory = mkdtempSync(
    join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "flaredb-sim-"),
  );
  const run = new StoreRun(options, directory);
  try {
    return await run.result();
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Settings derived from the seed. */
interface StoreEnvironment {
  readonly environment: Environment;
  readonly watchLimits: WatchLimits;
  readonly autoCompaction: AutoCompactionOptions | undefined;
}

function drawWorld(seed: number): StoreEnvironment {
  const random = new RandomStream(seed, STREAMS.environment);
  const weights = random.hits(CHANGING_PER_MILLE) ? CHANGING_WEIGHTS : WEIGHTS;
  const kinds = Object.entries(weights).filter(() => random.hits(600));
  const intervalUs = random.between(60_000, 250_000);
  const environment = {
    ...drawEnvironment(random, { weights: Object.fromEntries(kinds), intervalUs }),
    usesSessions: false,
    encodesMessages: false,
    limits: {},
    inMemory: false,
    checkpointPerMille: random.between(10, 100),
  };
  const watchLimits: WatchLimits = {
    batchRevisionsMax: random.skewed(1, 20),
    batchBytes: random.skewed(64, 2_000),
    pageRows: random.skewed(1, 30),
    linksMax: random.skewed(0, 10),
    farRows: random.skewed(0, 30),
  };
  return { environment, watchLimits, autoCompaction: drawCompaction(random) };
}

function drawCompaction(random: RandomStream): AutoCompactionOptions | undefined {
  if (random.hits(300)) return undefined;
  return random.hits(500)
    ? { mode: "periodic", retentionMs: random.between(500, 8_000) }
    : { mode: "revision", retentionRevisions: random.between(1, 40) };
}

class StoreRun {
  readonly #options: StoreRunOptions;
  readonly #store: StoreWorld;
  readonly #cluster: StoreCluster;
  readonly #faults: Faults;
  readonly #watchers: StoreWatcher[];

  constructor(options: StoreRunOptions, directory: string) {
    const { seed, only, trace } = options;
    this.#options = options;
    const { environment, watchLimits, autoCompaction } = drawWorld(seed);
    const world = new World(environment, trace);
    const hosts = () => this.#cluster.hosts;
    const clocks = { [Symbol.iterator]: () => hosts()[Symbol.iterator]() };
    const retention = new Retention(clocks, autoCompaction);
    this.#store = new StoreWorld(
      world,
      new RandomStream(seed, STREAMS.clients),
      (store) => new StoreOracle(new LeaseTimes(clocks), retention, (event) => store.count(event)),
    );
    this.#cluster = new StoreCluster(
      {
        world,
        seed,
        nodes: 3,
        regions: 1,
        clients: 0,
        createMachine: () => new StoreMachine({ directory, store: this.#store }),
        createWorkload: () => NO_WORKLOAD,
      },
      () => this.#store,
      watchLimits,
    );
    this.#faults = new Faults(this.#cluster, new Membership(this.#cluster), seed, only);
    this.#watchers = [1, 2, 3, 4].map((id) => new StoreWatcher(this.#store, id));
    world.watch(() => this.#noteLeaders(), Infinity, () => {});
    for (const watcher of this.#watchers) this.#store.run(watcher.run());
    for (const id of [1, 2, 3, 4]) this.#store.run(new StoreClient(this.#store, id).run());
  }

  /** Records which terms have a leader, for the lease expiry check. */
  #noteLeaders(): boolean {
    for (const { seenState, seenTerm } of this.#cluster.region(1).replicas.values()) {
      if (seenState === "leader") this.#store.oracle.times.leads(seenTerm);
    }
    return false;
  }

  async result(): Promise<ServiceRunResult> {
    const { world, counts } = this.#store;
    let violation: InvariantViolation | undefined;
    try {
      await this.#run();
    } catch (error) {
      violation = asViolation(error);
      world.log?.(violation.message);
    }
    for (const host of this.#cluster.hosts.values()) host.crash(false);
    const traceHash = world.trace.digest();
    const { injected: faults } = this.#faults;
    return { violation, traceHash, steps: world.steps, counts, faults };
  }

  async #run(): Promise<void> {
    const { world } = this.#store;
    const endUs = (this.#options.seconds ?? 10) * 1_000_000 / PACE;
    await world.run(() => world.now >= endUs);
    this.#faults.end();
    this.#store.isOver = true;
    const random = new RandomStream(this.#options.seed, STREAMS.majority);
    await checkBareMajority(this.#cluster, NO_WORKLOAD.encode(undefined), random);
    await converge(this.#cluster, NO_WORKLOAD.encode(undefined));
    await this.#expectWithin(TTL_MAX + LEASE_LATE_MAX, () => {
      const [id] = this.#store.oracle.reference.leases.keys();
      return id === undefined ? undefined : `abandoned lease ${id} has not expired`;
    });
    await this.#expectWithin(10, () => {
      const { revision } = this.#store.oracle.reference;
      const behind = this.#watchers.findIndex((watcher) => !watcher.hasSeen(revision));
      return behind < 0 ? undefined : `watcher ${behind + 1} has not received all events`;
    });
    await this.#compareHashes();
  }

  async #expectWithin(seconds: number, why: () => string | undefined): Promise<void> {
    const { world } = this.#store;
    const endUs = world.now + seconds * 1_000_000 / PACE;
    await world.run(() => {
      const reason = why();
      if (reason !== undefined && world.now > endUs) {
        violated("convergence", `after ${seconds} s without faults, ${reason}`);
      }
      return reason === undefined;
    });
  }

  /** Checks that all members have the same history, leases and alarms. */
  async #compareHashes(): Promise<void> {
    const members = [...this.#store.members.values()].filter(({ isMember }) => isMember);
    for (const member of members) member.stop();
    await this.#expectWithin(10, () => {
      const [first, ...others] = members.flatMap((
        member,
      ) => [member.store.lastApplied(), member.status().commitIndex]);
      return others.every((index) => index === first)
        ? undefined
        : "members have different applied indexes";
    });
    const hashes: number[] = [];
    for (const { store } of members) {
      this.#store.run(store.as(MEMBER).maintenance.hash().then((hash) => void hashes.push(hash)));
    }
    await this.#expectWithin(1_000, () => hashes.length < members.length ? "no hash" : undefined);
    if (new Set(hashes).size > 1) violated("equal-state", `members hash to ${hashes.join()}`);
  }
}

/** Supplies only the final write of the convergence check; `StoreClient` generates the load. */
const NO_WORKLOAD: Workload = {
  next: () => ({ kind: "write", input: undefined }),
  encode: () => encodeCommand("put", putRequest({ key: Uint8Array.of(0x7a) })),
  read: () => undefined,
  output: (result) => result,
};
