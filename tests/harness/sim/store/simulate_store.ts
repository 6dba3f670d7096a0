/**
 * A run of the simulator with the key-value store of production: its history, watches, leases and
 * compaction, in a cluster with faults. One seed decides everything.
 *
 * @module
 */

import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AutoCompactionOptions } from "../../../../src/etcd/member/options.ts";
import { encodeCommand, MEMBER, putRequest, type WatchLimits } from "../../../../src/kv/mod.ts";
import { RandomStream } from "../../../../src/sim/world/random.ts";
import { STREAMS } from "../../../../src/sim/cluster/cluster.ts";
import { converge } from "../../../../src/sim/checks/convergence.ts";
import type { Environment, FaultKind } from "../../../../src/sim/world/environment.ts";
import { drawEnvironment } from "../../../../src/sim/world/random_environment.ts";
import { InvariantViolation, violated } from "../../../../src/sim/errors.ts";
import { Faults, type InjectedFault } from "../../../../src/sim/faults/faults.ts";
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
import { type StoreCounts, StoreWorld } from "./store_world.ts";

/** What a run is told. */
export interface StoreRunOptions {
  /** An integer from 0 to 2^53-1. */
  readonly seed: number;
  /** How long the faults go on, in seconds of the store's time. Default 10. */
  readonly seconds?: number;
  /** Only the faults with these numbers happen. */
  readonly only?: readonly number[];
  /** Receives a readable trace. */
  readonly trace?: (line: string) => void;
}

/** How a run ended. */
export interface StoreRunResult {
  readonly seed: number;
  /** What did not hold; undefined when all was well. */
  readonly violation: InvariantViolation | undefined;
  /** A hash over all that happened: the same on every runtime. */
  readonly traceHash: string;
  readonly steps: number;
  readonly counts: StoreCounts;
  readonly faults: readonly InjectedFault[];
}

const WEIGHTS: Partial<Readonly<Record<FaultKind, number>>> = {
  "partition": 6,
  "isolate-leader": 8,
  "asymmetric-partition": 4,
  "loss-burst": 3,
  "replay": 3,
  "disk-stall": 4,
  "crash": 4,
  "crash-leader": 4,
  "crash-in-turn": 2,
  "crash-all": 1,
  "pause": 10,
  "slow-machine": 6,
  "clock-skew": 6,
  "clock-jump": 4,
  "transfer": 6,
  "campaign": 3,
};

/** The same where members come and go: how many of a thousand worlds are so. */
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
 * How long after its time a lease may end, once nothing disturbs its leader: the store's seconds. A member
 * may hold a keep-alive for 7 of them, behind one that was lost, and renew the lease of a client that is gone.
 */
const LEASE_LATE_MAX = 4 + 7;

/** Runs a simulation to its end. What goes wrong in it is returned. */
export async function simulateStore(options: StoreRunOptions): Promise<StoreRunResult> {
  const folder = mkdtempSync(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "flaredb-sim-"));
  const run = new StoreRun(options, folder);
  try {
    return await run.result();
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** What a seed decides besides chance. */
interface StoreEnvironment {
  readonly environment: Environment;
  readonly watchLimits: WatchLimits;
  readonly autoCompaction: AutoCompactionOptions | undefined;
}

function drawWorld(seed: number): StoreEnvironment {
  const chance = new RandomStream(seed, STREAMS.environment);
  const weights = chance.hits(CHANGING_PER_MILLE) ? CHANGING_WEIGHTS : WEIGHTS;
  const kinds = Object.entries(weights).filter(() => chance.hits(600));
  const intervalUs = chance.between(60_000, 250_000);
  const environment = {
    ...drawEnvironment(chance, { weights: Object.fromEntries(kinds), intervalUs }),
    usesSessions: false,
    encodesMessages: false,
    limits: {},
    inMemory: false,
    checkpointPerMille: chance.between(10, 100),
  };
  const watchLimits: WatchLimits = {
    batchRevisionsMax: chance.skewed(1, 20),
    batchBytes: chance.skewed(4, 100),
    pageRows: chance.skewed(1, 30),
    linksMax: chance.skewed(0, 10),
    farRows: chance.skewed(0, 30),
  };
  return { environment, watchLimits, autoCompaction: drawCompaction(chance) };
}

function drawCompaction(chance: RandomStream): AutoCompactionOptions | undefined {
  if (chance.hits(300)) return undefined;
  return chance.hits(500)
    ? { mode: "periodic", retentionMs: chance.between(500, 8_000) }
    : { mode: "revision", retentionRevisions: chance.between(1, 40) };
}

class StoreRun {
  readonly #options: StoreRunOptions;
  readonly #store: StoreWorld;
  readonly #cluster: StoreCluster;
  readonly #faults: Faults;
  readonly #watchers: StoreWatcher[];

  constructor(options: StoreRunOptions, folder: string) {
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
        createMachine: () => new StoreMachine({ folder, store: this.#store }),
        createWorkload: () => NO_WORKLOAD,
      },
      () => this.#store,
      watchLimits,
    );
    this.#faults = new Faults(this.#cluster, new Membership(this.#cluster), seed, only);
    this.#watchers = [1, 2, 3, 4].map((id) => new StoreWatcher(this.#store, id));
    world.watch(() => this.#noteLeaders(), Infinity, () => {});
    for (const watcher of this.#watchers) this.#store.run(watcher.live());
    for (const id of [1, 2, 3, 4]) this.#store.run(new StoreClient(this.#store, id).live());
  }

  /** Notes who leads. */
  #noteLeaders(): boolean {
    for (const { seenState, wasTerm } of this.#cluster.region(1).replicas.values()) {
      if (seenState === "leader") this.#store.oracle.times.leads(wasTerm);
    }
    return false;
  }

  async result(): Promise<StoreRunResult> {
    const { world, counts } = this.#store;
    let violation: InvariantViolation | undefined;
    try {
      await this.#live();
    } catch (error) {
      violation = asViolation(error);
      if (world.trace.verbose) world.line(violation.message);
    }
    for (const host of this.#cluster.hosts.values()) host.crash(false);
    const { seed } = this.#options;
    const traceHash = world.trace.digest();
    const { injected: faults } = this.#faults;
    return { seed, violation, traceHash, steps: world.steps, counts, faults };
  }

  async #live(): Promise<void> {
    const { world } = this.#store;
    const endUs = (this.#options.seconds ?? 10) * 1_000_000 / PACE;
    await world.run(() => world.now >= endUs);
    this.#faults.end();
    this.#store.isOver = true;
    await converge(this.#cluster, NO_WORKLOAD, { kind: "write", input: undefined });
    await this.#expectWithin(TTL_MAX + LEASE_LATE_MAX, () => {
      const [id] = this.#store.oracle.reference.leases.keys();
      return id === undefined ? undefined : `lease ${id} has no client, and lives`;
    });
    await this.#expectWithin(10, () => {
      const { revision } = this.#store.oracle.reference;
      const behind = this.#watchers.findIndex((watcher) => !watcher.hasSeen(revision));
      return behind < 0 ? undefined : `watcher ${behind + 1} was not told of all`;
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

  /** All members have the same history, leases and alarms. */
  async #compareHashes(): Promise<void> {
    const members = [...this.#store.members.values()].filter(({ isMember }) => isMember);
    for (const member of members) member.stop();
    await this.#expectWithin(10, () => {
      const [first, ...others] = members.map(({ store }) => store.lastApplied());
      return others.every((index) => index === first) ? undefined : "members have not applied all";
    });
    const hashes: number[] = [];
    for (const { store } of members) {
      this.#store.run(store.as(MEMBER).hash().then((hash) => void hashes.push(hash)));
    }
    await this.#expectWithin(1_000, () => hashes.length < members.length ? "no hash" : undefined);
    if (new Set(hashes).size > 1) violated("equal-state", `members hash to ${hashes.join()}`);
  }
}

/** The clients of these runs are their own. The last write is one of nobody. */
const NO_WORKLOAD: Workload = {
  next: () => ({ kind: "write", input: undefined }),
  encode: () => encodeCommand("put", putRequest({ key: Uint8Array.of(0x7a) })),
  read: () => undefined,
  output: (result) => result,
};

function asViolation(error: unknown): InvariantViolation {
  if (error instanceof InvariantViolation) return error;
  const text = error instanceof Error ? error.stack ?? error.message : String(error);
  return new InvariantViolation("no-exception", text, { cause: error });
}
