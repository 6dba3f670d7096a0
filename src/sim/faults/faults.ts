/**
 * The faults of a run. Which fault comes when depends on the seed alone, not on what happens: each
 * has a number and a stream of chance of its own, so that one can be left out without changing the
 * others. What it hits is decided when it strikes.
 *
 * @module
 */

import { Chance } from "../world/random.ts";
import { type Cluster, type SimRegion, STREAMS } from "../cluster/cluster.ts";
import { FAULT_KINDS, type FaultKind } from "../world/environment.ts";
import { traceFault } from "../world/fingerprint.ts";
import type { CrashPoint, Host } from "../cluster/host.ts";
import type { Membership } from "./membership.ts";
import { cutLinks, type Links, randomSplit } from "../cluster/network.ts";
import type { Replica } from "../cluster/replica.ts";
import { PLAYS, type Script, Stage } from "./targeted/mod.ts";
import type { SteeredKind } from "./targeted/kinds.ts";
import type { World } from "../world/world.ts";

/** A fault that struck. */
export interface StruckFault {
  /** Its number in the run. */
  readonly number: number;
  /** What struck. */
  readonly kind: FaultKind;
  /** When, in microseconds of virtual time. */
  readonly timeUs: number;
}

/** What a fault may hit. */
interface Target {
  readonly region: SimRegion;
  /** A node that is not lost, the nodes with it, and those without. */
  readonly host: Host;
  readonly ids: readonly number[];
  readonly others: readonly number[];
  readonly chance: Chance;
}

type UnsteeredKind = Exclude<FaultKind, SteeredKind>;

type Strike = (target: Target) => void;

const CRASH_POINTS: readonly CrashPoint[] = [
  "before-sending",
  "while-sending",
  "before-writing",
  "after-writing",
];
const TEND_INTERVAL_US = 40_000;

/** Lets faults strike. */
export class Faults {
  /** Those that struck. */
  readonly struck: StruckFault[] = [];
  readonly #cluster: Cluster;
  readonly #membership: Membership;
  readonly #seed: number;
  readonly #only: ReadonlySet<number> | undefined;
  readonly #operator: Chance;
  /** The steered faults under way: one a region. */
  readonly #scripts = new Map<SimRegion, { readonly script: Script; readonly stage: Stage }>();
  #isOver = false;

  /** What each kind does, but for the steered ones. */
  readonly #kinds: Readonly<Record<UnsteeredKind, Strike>> = {
    "partition": ({ ids, chance }) => this.#cut(randomSplit(ids, chance), lasting(chance)),
    "isolate-leader": ({ ids, region, host, chance }) => {
      const id = this.#cluster.leaderOf(region)?.nodeId ?? host.id;
      const others = ids.filter((other) => other !== id);
      this.#cut(cutLinks([id], others, "both"), lasting(chance));
    },
    "partial-partition": ({ host, others, chance }) =>
      this.#cut(cutLinks([host.id], [chance.pick(others)], "both"), lasting(chance)),
    "asymmetric-partition": ({ host, others, chance }) => {
      const targets = chance.hits(500) ? others : [chance.pick(others)];
      this.#cut(cutLinks([host.id], targets, chance.hits(500) ? "out" : "in"), lasting(chance));
    },
    "flapping-link": ({ host, others, chance }) => {
      const links = cutLinks([host.id], [chance.pick(others)], "both");
      this.#flap(links, chance.between(4, 12), chance.between(5_000, 30_000));
    },
    "slow-link": (target) => this.#impair(target, "delayFactor", target.chance.between(5, 40), 1),
    "loss-burst": (target) =>
      this.#impair(target, "lossPerMille", target.chance.between(100, 600), 0),
    "replay": ({ chance }) => this.#cluster.network.replay(chance.between(1, 20)),
    "reset": ({ host, others, chance }) =>
      this.#cluster.network.reset(host.id, chance.pick(others)),
    "cut-snapshots": () => this.#cluster.network.cutSnapshots(),
    "disk-stall": ({ host, chance }) =>
      host.disk.stallUntil(this.#world.now + chance.between(50_000, 500_000)),
    "disk-slow": ({ host, chance }) => {
      host.disk.slowness = chance.between(3, 20);
      this.#later(chance.between(50_000, 300_000), () => host.disk.slowness = 1);
    },
    "write-failure": ({ host, chance }) => {
      host.disk.failNext();
      this.#restartLater(host, chance.between(100_000, 200_000));
    },
    "disk-full": ({ host, chance }) => {
      host.disk.fillUntil(this.#world.now + chance.between(20_000, 150_000));
      this.#restartLater(host, chance.between(50_000, 100_000));
      this.#restartLater(host, chance.between(150_000, 250_000));
    },
    "bit-flip": ({ host, chance }) => {
      if (!this.#mayLose(host)) return;
      host.crash(false);
      host.isCorrupted = true;
      flipBit(host, chance);
      this.#restartLater(host, chance.between(5_000, 50_000));
    },
    "wipe": ({ host }) => {
      if (!this.#mayLose(host)) return;
      this.#world.coverage.add("disks wiped");
      this.#cluster.lose(host);
    },
    "forget": ({ host, chance }) => {
      // A cluster that is not founded needs all its founders, on whatever disks.
      if (!this.#mayLose(host, this.#cluster.mayBeBootstrappedAnew)) return;
      this.#world.coverage.add("nodes that came back without their data");
      this.#cluster.forget(host);
      this.#restartLater(host, chance.between(1_000, 50_000));
    },
    "crash": ({ host, chance }) =>
      this.#crash(host, chance.hits(500), chance.skewed(1_000, 400_000)),
    "crash-leader": ({ region, host, chance }) => {
      const leader = this.#cluster.leaderOf(region);
      const victim = leader === undefined ? host : this.#cluster.hostOf(leader);
      this.#crash(victim, chance.hits(500), chance.skewed(1_000, 400_000));
    },
    "crash-in-turn": ({ host, chance }) => {
      host.crashPoint = chance.pick(CRASH_POINTS);
      this.#restartLater(host, chance.between(20_000, 200_000));
    },
    "crash-all": ({ chance }) => {
      this.#world.coverage.add("crashes of all nodes");
      const survive = chance.hits(500);
      for (const each of this.#cluster.hosts.values()) {
        this.#crash(each, survive, chance.between(1_000, 100_000));
      }
    },
    "rolling-restart": ({ chance }) => {
      let wait = 0;
      for (const each of this.#cluster.hosts.values()) {
        const down = chance.between(1_000, 30_000);
        this.#later(wait, () => this.#crash(each, true, down));
        wait += chance.between(5_000, 80_000);
      }
    },
    "pause": ({ host, chance }) => {
      const { environment: { electionTick, tickUs }, coverage } = this.#world;
      const durationUs = chance.between(20_000, 600_000);
      if (durationUs > electionTick * tickUs) {
        coverage.add("pauses longer than an election timeout");
      }
      host.pause(durationUs);
    },
    "slow-machine": ({ host, chance }) => host.slowMachines(chance.between(50_000, 500_000)),
    "clock-skew": ({ host, chance }) => void (host.clock.rate = chance.between(5, 20) / 10),
    "clock-jump": ({ host, chance }) => {
      this.#world.coverage.add("clock jumps");
      host.clock.jump(chance.between(100, 5_000));
    },
    "transfer": (target) => {
      const [to, through] = [this.#someReplica(target), this.#someReplica(target)];
      if (to !== undefined) this.#transfer(target.region, to, through!);
    },
    "campaign": (target) => {
      const replica = this.#someReplica(target);
      if (replica === undefined) return;
      this.#cluster.hostOf(replica).push(target.region.regionId, { type: "campaign" });
    },
    "add-learner": ({ region, chance }) => this.#membership.change(region, "add-learner", chance),
    "promote": ({ region, chance }) => this.#membership.change(region, "promote", chance),
    "demote": ({ region, chance }) => this.#membership.change(region, "demote", chance),
    "remove": ({ region, chance }) => this.#membership.change(region, "remove", chance),
    "replace": ({ region, chance }) => this.#membership.change(region, "replace", chance),
  };

  constructor(
    cluster: Cluster,
    membership: Membership,
    seed: number,
    only: readonly number[] | undefined,
  ) {
    this.#cluster = cluster;
    this.#membership = membership;
    this.#seed = seed;
    this.#only = only === undefined ? undefined : new Set(only);
    this.#operator = new Chance(seed, STREAMS.faults - 1);
    this.#scheduleNext(0);
    this.#tendLater();
  }

  get #world(): World {
    return this.#cluster.world;
  }

  /** No fault strikes any more, and the lasting ones end. */
  end(): void {
    this.#isOver = true;
    for (const { stage } of this.#scripts.values()) stage.clear();
    this.#cluster.network.calmDown();
    for (const host of this.#cluster.hosts.values()) {
      host.crashPoint = undefined;
      host.clock.rate = 1;
      host.disk.repair();
      if (!host.isLost) host.start();
    }
  }

  #scheduleNext(number: number): void {
    const { faultIntervalUs, faultWeights } = this.#world.environment;
    if (faultIntervalUs === Infinity) return;
    const chance = new Chance(this.#seed, STREAMS.faults + number);
    const wait = chance.between(faultIntervalUs >> 2, faultIntervalUs + (faultIntervalUs >> 1));
    const kind = FAULT_KINDS[chance.weighted(faultWeights)];
    this.#world.schedule(wait, () => {
      if (this.#isOver) return;
      const isWanted = this.#only === undefined || this.#only.has(number);
      if (kind !== undefined && isWanted) this.#strike(number, kind, chance);
      this.#scheduleNext(number + 1);
    });
  }

  /** An operator looks after the group, faults or not. */
  #tendLater(): void {
    this.#world.schedule(TEND_INTERVAL_US, () => {
      for (const region of this.#cluster.regions) this.#membership.tend(region, this.#operator);
      this.#tendLater();
    });
  }

  #strike(number: number, kind: FaultKind, chance: Chance): void {
    const world = this.#world;
    this.struck.push({ number, kind, timeUs: world.now });
    traceFault(world.trace, number, kind);
    if (world.trace.verbose) world.line(`fault ${number}: ${kind}`);
    const region = chance.pick(this.#cluster.regions);
    const hosts = [...this.#cluster.hosts.values()].filter((host) => !host.isLost);
    if (hosts.length < 2) return;
    const host = chance.pick(hosts);
    if (kind in PLAYS) return this.#steer(kind as SteeredKind, region, chance);
    const ids = [...this.#cluster.hosts.keys()];
    const others = ids.filter((id) => id !== host.id);
    this.#kinds[kind as UnsteeredKind]({ region, host, ids, others, chance });
  }

  #steer(kind: SteeredKind, region: SimRegion, chance: Chance): void {
    if (this.#scripts.has(region)) return;
    const stage = new Stage(this.#cluster, this.#membership, region, chance);
    const script = PLAYS[kind](stage);
    this.#scripts.set(region, { script, stage });
    this.#proceed(region, false);
  }

  /** A steered fault goes on to the next moment that it waits for, or ends. */
  #proceed(region: SimRegion, held: boolean): void {
    if (this.#isOver) return;
    const { script, stage } = this.#scripts.get(region)!;
    const { done, value } = script.next(held);
    if (done !== true) {
      const { holds, patienceUs } = value;
      return this.#world.watch(holds, patienceUs, (held) => this.#proceed(region, held));
    }
    stage.clear();
    this.#scripts.delete(region);
  }

  /** Links of a node get worse for a while. */
  #impair(
    { host, others, chance }: Target,
    how: "delayFactor" | "lossPerMille",
    worse: number,
    usual: number,
  ): void {
    const links = others.map((to) => this.#cluster.network.link(host.id, to));
    for (const link of links) link[how] = worse;
    this.#later(lasting(chance), () => {
      for (const link of links) link[how] = usual;
    });
  }

  /** Whether the others do without a node's disk; `isFoundable`: also where nobody has founded the cluster. */
  #mayLose(host: Host, isFoundable = false): boolean {
    return !host.isLost && this.#membership.maySpare(host.id) &&
      (this.#cluster.isBootstrappedWithout(host) || isFoundable);
  }

  #someReplica({ region, chance }: Target): Replica | undefined {
    const live = [...region.replicas.values()].filter((each) => this.#cluster.isLive(each));
    return live.length === 0 ? undefined : chance.pick(live);
  }

  #transfer(region: SimRegion, to: Replica, through: Replica): void {
    const { coverage } = this.#world;
    coverage.add("transfers asked for");
    const before = this.#cluster.leaderOf(region);
    const event = { type: "transfer-leader", to: to.peerId } as const;
    this.#cluster.hostOf(through).push(region.regionId, event);
    this.#later(100_000, () => {
      if (before !== to && this.#cluster.leaderOf(region) === to) {
        coverage.add("leadership passed to the transferee");
      }
    });
  }

  #crash(host: Host, writesSurvive: boolean, downUs: number): void {
    host.crash(writesSurvive);
    this.#restartLater(host, downUs);
  }

  #restartLater(host: Host, delayUs: number): void {
    this.#later(delayUs, () => host.start());
  }

  #cut(links: Links, durationUs: number): void {
    this.#later(durationUs, this.#cluster.network.sever(links));
  }

  #flap(links: Links, times: number, periodUs: number): void {
    if (times === 0) return;
    this.#cut(links, periodUs);
    this.#later(2 * periodUs, () => this.#flap(links, times - 1, periodUs));
  }

  /** Something that ends with the faults. */
  #later(delayUs: number, action: () => void): void {
    this.#world.schedule(delayUs, () => {
      if (!this.#isOver) action();
    });
  }
}

/** How long a fault lasts. */
function lasting(chance: Chance): number {
  return chance.between(30_000, 400_000);
}

function flipBit(host: Host, chance: Chance): void {
  const replica = chance.pick([...host.replicas.values()]);
  const { entries } = replica.durable;
  if (entries.length === 0 || chance.hits(200)) return void (replica.isIntact = false);
  const position = chance.below(entries.length);
  const entry = entries[position];
  const command = entry.command.length === 0 ? new Uint8Array(1) : entry.command.slice();
  command[chance.below(command.length)] ^= 1 << chance.below(8);
  entries[position] = { ...entry, command };
}
