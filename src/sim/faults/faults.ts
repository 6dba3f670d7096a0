/**
 * Fault injection. The kind and time of each fault depend only on the seed. Each fault has its own
 * number and random stream, so omitting a fault does not change the others. Targets are chosen at
 * injection time.
 *
 * @module
 */

import { RandomStream } from "../world/random.ts";
import { type Cluster, type SimRegion, STREAMS } from "../cluster/cluster.ts";
import { FAULT_KINDS, type FaultKind } from "../world/environment.ts";
import type { CrashPoint, Host } from "../cluster/host.ts";
import { DiskCopy } from "../cluster/disk_copy.ts";
import { startClone } from "./clones.ts";
import { mayPutBack } from "./older_copies.ts";
import { type Membership, randomSignal } from "./membership.ts";
import { cutLinks, type Links, randomSplit } from "../cluster/network.ts";
import type { Replica } from "../cluster/replica.ts";
import { FaultContext } from "./targeted/context.ts";
import { SCRIPTS, type TargetedKind } from "./targeted/mod.ts";
import type { World } from "../world/world.ts";

/** A fault injected during a run. */
export interface InjectedFault {
  /** Sequence number of the fault within the run. */
  readonly number: number;
  /** Kind of fault. */
  readonly kind: FaultKind;
  /** Injection time, in microseconds of virtual time. */
  readonly timeUs: number;
}

/** The randomly chosen target of a fault. */
interface Target {
  readonly region: SimRegion;
  /** The target node. `ids` lists all node IDs, and `others` all except the target's. */
  readonly host: Host;
  readonly ids: readonly number[];
  readonly others: readonly number[];
  readonly random: RandomStream;
}

type UntargetedKind = Exclude<FaultKind, TargetedKind>;

type Injector = (target: Target) => void;

const CRASH_POINTS: readonly CrashPoint[] = [
  "before-sending",
  "while-sending",
  "before-writing",
  "after-writing",
];
const REPAIR_INTERVAL_US = 40_000;
const DAY_MS = 86_400_000;

/** Schedules and injects a run's faults. */
export class Faults {
  /** Faults injected so far. */
  readonly injected: InjectedFault[] = [];
  readonly #cluster: Cluster;
  readonly #membership: Membership;
  readonly #seed: number;
  readonly #only: ReadonlySet<number> | undefined;
  /** Targeted faults in progress, at most one per region. */
  readonly #scripts = new Map<SimRegion, FaultContext>();
  #isOver = false;

  /** Implementation of each untargeted fault kind. */
  readonly #kinds: Readonly<Record<UntargetedKind, Injector>> = {
    "partition": ({ ids, random }) => this.#cut(randomSplit(ids, random), randomDuration(random)),
    "isolate-leader": ({ ids, region, host, random }) => {
      const id = this.#cluster.leaderOf(region)?.nodeId ?? host.id;
      const others = ids.filter((other) => other !== id);
      this.#firewall(cutLinks([id], others, "both"), random);
    },
    "partial-partition": ({ host, others, random }) =>
      this.#firewall(cutLinks([host.id], [random.pick(others)], "both"), random),
    "asymmetric-partition": ({ host, others, random }) => {
      const targets = random.hits(500) ? others : [random.pick(others)];
      this.#cut(
        cutLinks([host.id], targets, random.hits(500) ? "out" : "in"),
        randomDuration(random),
      );
    },
    "flapping-link": ({ host, others, random }) => {
      const links = cutLinks([host.id], [random.pick(others)], "both");
      this.#flap(links, random.between(4, 12), random.between(5_000, 30_000));
    },
    "slow-link": (target) => this.#impair(target, "delayFactor", target.random.between(5, 40), 1),
    "low-bandwidth": ({ host, others, random }) => {
      const { network } = this.#cluster;
      const links = cutLinks([host.id], others, random.pick(["out", "in", "both"] as const));
      network.limit(links, random.hits(300) ? 0 : random.skewed(20, 2_000));
      this.#later(2 * randomDuration(random), () => network.limit(links, Infinity));
    },
    "loss-burst": (target) =>
      this.#impair(target, "lossPerMille", target.random.between(100, 600), 0),
    "replay": ({ random }) => this.#cluster.network.replay(random.between(1, 20)),
    "reset": ({ host, others, random }) => {
      const peers = random.hits(700) ? [random.pick(others)] : others;
      for (const id of peers) this.#cluster.network.reset(host.id, id);
      // A proxy may reset the next connection attempt too.
      if (random.hits(500)) this.#cluster.network.refuse(cutLinks([host.id], peers, "both"));
    },
    "cut-snapshots": () => this.#cluster.network.cutSnapshots(),
    "slow-snapshots": ({ host, random }) =>
      void (host.snapshotFaults.slowUntil = this.#world.now + randomDuration(random)),
    "failing-snapshots": ({ host, random }) =>
      void (host.snapshotFaults.failingUntil = this.#world.now + 2 * randomDuration(random)),
    "damaged-snapshots": ({ host, random }) => {
      if (!this.#membership.canLoseState(host.id)) return;
      host.snapshotFaults.damage(random.hits(500) ? 0 : randomDuration(random));
      if (random.hits(500)) this.#crash(host, false, random.skewed(1_000, 400_000));
    },
    "dead-snapshot-receiver": ({ host, random }) => {
      // The node lags, requests a snapshot, and dies again.
      const downUs = randomDuration(random);
      this.#cluster.network.hangSnapshots(host.id, downUs + 2 * randomDuration(random));
      this.#crash(host, true, downUs);
      this.#later(downUs + 50_000, () => this.#crash(host, true, downUs));
    },
    "disk-stall": ({ host, random }) =>
      host.disk.stallUntil(this.#world.now + random.between(50_000, 500_000)),
    "disk-slow": ({ host, random }) => {
      host.disk.slowness = random.between(3, 20);
      this.#later(random.between(50_000, 300_000), () => host.disk.slowness = 1);
    },
    "write-failure": ({ host, random }) => {
      host.disk.failNext();
      this.#restartLater(host, random.between(100_000, 200_000));
    },
    "disk-full": ({ host, random }) => {
      host.disk.fillUntil(this.#world.now + random.between(20_000, 150_000));
      this.#restartLater(host, random.between(50_000, 100_000));
      this.#restartLater(host, random.between(150_000, 250_000));
    },
    "bit-flip": ({ host, random }) => {
      if (!this.#mayLose(host)) return;
      host.crash(false);
      host.isCorrupted = true;
      flipBit(host, random);
      this.#restartLater(host, random.between(5_000, 50_000));
    },
    "wipe": ({ host, region, random }) => {
      if (!this.#mayLose(host)) return;
      const replica = host.replicas.get(region.regionId);
      if (this.#cluster.isMultiRegion && replica?.isCreated && random.hits(700)) {
        return this.#cluster.doom(replica);
      }
      this.#world.coverage.add("disks wiped");
      this.#cluster.lose(host);
    },
    "restart-wiped": ({ host, random }) => {
      // Bootstrap needs every initial member, but accepts a member with an empty disk.
      if (!this.#mayLose(host, this.#cluster.canBootstrapAgain)) return;
      this.#world.coverage.add("restarts with an empty disk");
      this.#cluster.forget(host);
      this.#restartLater(host, random.between(1_000, 50_000));
    },
    "older-copy": ({ host, random }) => {
      if (!host.isUp || host.snapshotFaults.mayLoseState) return;
      const copy = new DiskCopy(host);
      this.#later(random.skewed(10_000, 300_000), () => {
        this.#crash(host, random.hits(500), randomDuration(random));
        this.#putBack(copy);
      });
    },
    "clone": ({ host, random }) => {
      const stop = startClone(this.#cluster, host, random);
      this.#world.schedule(2 * randomDuration(random), stop);
    },
    "crash": ({ host, random }) =>
      this.#crash(host, random.hits(500), random.skewed(1_000, 400_000)),
    "crash-leader": ({ region, host, random }) => {
      const leader = this.#cluster.leaderOf(region);
      const victim = leader === undefined ? host : this.#cluster.hostOf(leader);
      this.#crash(victim, random.hits(500), random.skewed(1_000, 400_000));
    },
    "crash-mid-event": ({ host, random }) => {
      host.crashPoint = random.pick(CRASH_POINTS);
      this.#restartLater(host, random.between(20_000, 200_000));
    },
    "crash-all": ({ random }) => {
      this.#world.coverage.add("crashes of all nodes");
      const survive = random.hits(500);
      for (const each of this.#cluster.hosts.values()) {
        this.#crash(each, survive, random.between(1_000, 100_000));
      }
    },
    "rolling-restart": ({ random }) => {
      let wait = 0;
      for (const each of this.#cluster.hosts.values()) {
        const down = random.between(1_000, 30_000);
        this.#later(wait, () => this.#crash(each, true, down));
        wait += random.between(5_000, 80_000);
      }
    },
    "upgrade": ({ random }) => {
      // Completes a partial upgrade, or else starts the next one.
      const hosts = [...this.#cluster.hosts.values()].filter(({ isLost }) => !isLost);
      const newest = this.#cluster.newestVersion;
      const old = hosts.filter(({ release }) => release.version < newest || release.holdVersion);
      const version = old.length > 0 ? newest : newest + 1;
      let wait = 0;
      for (const each of old.length > 0 ? old : hosts) {
        const [holdVersion, downUs] = [random.hits(100), random.between(1_000, 30_000)];
        this.#later(wait, () => this.#deploy(each, { version, holdVersion }, downUs));
        wait += random.between(5_000, 80_000);
      }
      if (!random.hits(500)) return;
      // The operator reverts each node that allows it, at about the time of the upgrade's entries.
      for (const each of hosts) {
        const downUs = random.between(1_000, 30_000);
        this.#later(wait + random.between(0, 100_000), () => this.#rollBack(each, downUs));
      }
    },
    "rollback": ({ host, random }) => {
      if (random.hits(500)) return this.#rollBack(host, random.skewed(1_000, 200_000));
      const version = Math.max(0, host.release.version - 1);
      this.#deploy(host, { version, holdVersion: false }, random.skewed(1_000, 200_000));
    },
    "pause": ({ host, random }) => {
      const { electionTimeoutUs, coverage } = this.#world;
      const durationUs = random.between(20_000, 600_000);
      if (durationUs > electionTimeoutUs) coverage.add("pauses longer than an election timeout");
      host.pause(durationUs);
    },
    "slow-machine": ({ host, random }) => host.slowMachines(random.between(50_000, 500_000)),
    "clock-skew": ({ host, random }) => void (host.clock.rate = random.between(5, 20) / 10),
    "clock-jump": ({ host, random }) => {
      this.#world.coverage.add("clock jumps");
      host.clock.jump(random.between(100, 5_000));
      // Only one wall clock is ever wrong: two could outvote the third.
      const wrong = this.#cluster.hosts.get(1 + this.#seed % 3);
      if (wrong !== undefined) wrong.clock.wallErrorMs = random.pick([DAY_MS, DAY_MS, -DAY_MS, 0]);
    },
    "transfer": (target) => {
      const [to, through] = [this.#randomReplica(target), this.#randomReplica(target)];
      if (to !== undefined) this.#transfer(target, to, through!);
    },
    "campaign": (target) => {
      const replica = this.#randomReplica(target);
      if (replica === undefined) return;
      const { regionId } = replica;
      this.#cluster.hostOf(replica).call({
        name: "campaign",
        run: async (node) => await node.campaign(regionId),
      });
    },
    "add-learner": ({ region, random }) => this.#membership.change(region, "add-learner", random),
    "promote": ({ region, random }) => this.#membership.change(region, "promote", random),
    "demote": ({ region, random }) => this.#membership.change(region, "demote", random),
    "remove": ({ region, random }) => this.#membership.change(region, "remove", random),
    "replace": ({ region, random }) => this.#membership.change(region, "replace", random),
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
    this.#scheduleNext(0);
    this.#scheduleRepair();
    if (cluster.beganAlone && cluster.world.hasFaults && !cluster.pods) this.#grow();
    const random = new RandomStream(seed, STREAMS.earlyCrash);
    if (cluster.world.hasFaults && cluster.newestVersion > 0 && random.hits(300)) {
      this.#crashAfterBootstrap(random);
    }
    if (cluster.isMultiRegion) {
      this.#scheduleReconciliation(new RandomStream(seed, STREAMS.lifecycle));
    }
  }

  get #world(): World {
    return this.#cluster.world;
  }

  /** Stops injecting faults, heals active faults and restarts crashed nodes. */
  end(): void {
    this.#isOver = true;
    for (const context of this.#scripts.values()) context.clear();
    this.#cluster.heal();
  }

  #scheduleNext(number: number): void {
    const { faultIntervalUs, faultWeights } = this.#world.environment;
    if (faultIntervalUs === Infinity) return;
    const random = new RandomStream(this.#seed, STREAMS.faults + number);
    const wait = random.between(faultIntervalUs >> 2, faultIntervalUs + (faultIntervalUs >> 1));
    const kind = FAULT_KINDS[random.weighted(faultWeights)];
    this.#world.schedule(wait, () => {
      if (this.#isOver) return;
      const isWanted = this.#only === undefined || this.#only.has(number);
      if (kind !== undefined && isWanted) this.#inject(number, kind, random);
      this.#scheduleNext(number + 1);
    });
  }

  /** Schedules the simulated operator's periodic repairs, which continue after faults stop. */
  #scheduleRepair(): void {
    this.#world.schedule(REPAIR_INTERVAL_US, () => {
      for (const region of this.#cluster.regions) this.#membership.repair(region);
      this.#scheduleRepair();
    });
  }

  /** Schedules the operator's requests to create and destroy replicas. Some end in a crash. */
  #scheduleReconciliation(random: RandomStream): void {
    this.#world.schedule(random.below(REPAIR_INTERVAL_US), () => {
      for (const host of this.#cluster.hosts.values()) {
        if (random.hits(500)) continue;
        host.reconcile();
        const mayCrash = this.injected.some(({ kind }) => kind === "crash");
        if (!host.isChanging || !mayCrash || !random.hits(300)) continue;
        const downUs = random.between(1_000, 50_000);
        this.#later(
          random.below(this.#world.environment.diskMaxUs),
          () => this.#crash(host, false, downUs),
        );
      }
      this.#scheduleReconciliation(random);
    });
  }

  #inject(number: number, kind: FaultKind, random: RandomStream): void {
    const world = this.#world;
    this.injected.push({ number, kind, timeUs: world.now });
    world.trace.addEvent(kind, number);
    world.log?.(`fault ${number}: ${kind}`);
    const region = random.pick(this.#cluster.regions);
    const hosts = [...this.#cluster.hosts.values()].filter((host) => !host.isLost);
    if (hosts.length < 2) return;
    const host = random.pick(hosts);
    if (kind in SCRIPTS) return this.#startTargeted(kind as TargetedKind, region, random);
    const ids = [...this.#cluster.hosts.keys()];
    const others = ids.filter((id) => id !== host.id);
    this.#kinds[kind as UntargetedKind]({ region, host, ids, others, random });
  }

  #startTargeted(kind: TargetedKind, region: SimRegion, random: RandomStream): void {
    if (this.#scripts.has(region)) return;
    // The scripts need a follower that votes.
    if (region.oracle.configuration.voters.length < 2) return;
    // This script chooses IDs and promotes learners, which pods do themselves.
    if (kind === "split-majorities" && this.#cluster.pods !== undefined) return;
    const context = new FaultContext(this.#cluster, this.#membership, region, random);
    const script = SCRIPTS[kind](context);
    this.#scripts.set(region, context);
    // Resumes the script until its next wait or its end.
    const proceed = (held: boolean): void => {
      if (this.#isOver) return;
      const { done, value } = script.next(held);
      if (done !== true) return this.#world.watch(value.holds, value.timeoutUs, proceed);
      context.clear();
      this.#scripts.delete(region);
    };
    proceed(false);
  }

  /** Temporarily increases delay or loss on a node's outgoing links. */
  #impair(
    { host, others, random }: Target,
    field: "delayFactor" | "lossPerMille",
    impaired: number,
    normal: number,
  ): void {
    const links = others.map((to) => this.#cluster.network.link(host.id, to));
    for (const link of links) link[field] = impaired;
    this.#later(randomDuration(random), () => {
      for (const link of links) link[field] = normal;
    });
  }

  /**
   * Whether the cluster can survive losing a node's disk. `canBootstrapAgain` permits the loss even
   * if no other member has completed bootstrap.
   */
  #mayLose(host: Host, canBootstrapAgain = false): boolean {
    return !host.isLost && this.#membership.canLoseDisk(host.id) &&
      (this.#cluster.isBootstrappedWithout(host) || canBootstrapAgain);
  }

  #randomReplica({ region, random }: Target): Replica | undefined {
    const live = this.#cluster.liveReplicas(region);
    return live.length === 0 ? undefined : random.pick(live);
  }

  #transfer({ region, random }: Target, to: Replica, through: Replica): void {
    const { coverage } = this.#world;
    coverage.add("leadership transfers requested");
    const before = this.#cluster.leaderOf(region);
    this.#cluster.transfer(through, to.peerId, randomSignal(this.#cluster.hostOf(through), random));
    this.#later(100_000, () => {
      if (before !== to && this.#cluster.leaderOf(region) === to) {
        coverage.add("leadership passed to the transferee");
      }
    });
  }

  #crash(host: Host, writesSurvive: boolean, downUs: number): void {
    if (writesSurvive) this.#cluster.kill(host);
    else host.crash(false);
    this.#restartLater(host, downUs);
  }

  /** Puts back a copy as soon as the cluster can survive that, unless the node restarts first. */
  #putBack(copy: DiskCopy): void {
    const { host } = copy;
    if (host.isRunning || host.isLost || host.isCorrupted) return;
    if (!mayPutBack(this.#cluster, copy) || !this.#membership.canLoseState(host.id)) {
      return this.#later(this.#world.environment.tickUs, () => this.#putBack(copy));
    }
    this.#world.coverage.add("older copies put back among other faults");
    copy.putBack();
    host.start();
  }

  /** Grows a cluster that began with one member. */
  #grow(): void {
    this.#later(REPAIR_INTERVAL_US, () => this.#membership.grow() && this.#grow());
  }

  #deploy(host: Host, release: Host["release"], downUs: number): void {
    this.#crash(host, true, downUs);
    host.release = release;
  }

  /** Crashes a node right after bootstrap, so that the regions begin while a member is down. */
  #crashAfterBootstrap(random: RandomStream): void {
    const hosts = [...this.#cluster.hosts.values()];
    if (hosts.every(({ isUp }) => isUp)) {
      this.#crash(random.pick(hosts), true, randomDuration(random));
    } else this.#later(1_000, () => this.#crashAfterBootstrap(random));
  }

  /** Rolls a node back as far as the status of all its replicas allows. It must then not stop. */
  #rollBack(host: Host, downUs: number): void {
    const replicas = [...host.replicas.values()];
    const limits = replicas.map(({ peer }) => peer?.status().rollbackLimit.version ?? Infinity);
    const version = Math.max(0, ...limits);
    if (!host.isUp || version >= host.release.version) return;
    // An older copy may have forgotten the announcement of an upgrade.
    if (replicas.some(({ isBehind }) => isBehind)) return;
    this.#world.coverage.add("rollbacks that the status allowed");
    this.#deploy(host, { version, holdVersion: false }, downUs);
    for (const replica of replicas) replica.allowedRelease = host.release;
  }

  #restartLater(host: Host, delayUs: number): void {
    this.#later(delayUs, () => host.start());
  }

  #cut(links: Links, durationUs: number): void {
    this.#later(durationUs, this.#cluster.network.sever(links));
  }

  /** Cuts links with a firewall that either drops or rejects packets. */
  #firewall(links: Links, random: RandomStream): void {
    this.#cut(links, randomDuration(random));
    if (random.hits(500)) this.#cluster.network.refuse(links);
  }

  #flap(links: Links, times: number, periodUs: number): void {
    if (times === 0) return;
    this.#cut(links, periodUs);
    this.#later(2 * periodUs, () => this.#flap(links, times - 1, periodUs));
  }

  /** Schedules an action that is skipped if fault injection has stopped. */
  #later(delayUs: number, action: () => void): void {
    this.#world.schedule(delayUs, () => {
      if (!this.#isOver) action();
    });
  }
}

/** Returns a random fault duration in microseconds. */
function randomDuration(random: RandomStream): number {
  return random.between(30_000, 400_000);
}

function flipBit(host: Host, random: RandomStream): void {
  const replica = random.pick([...host.replicas.values()]);
  const { entries } = replica.durable;
  if (entries.length === 0 || random.hits(200)) return void (replica.isIntact = false);
  const position = random.below(entries.length);
  const entry = entries[position];
  const command = entry.command.length === 0 ? new Uint8Array(1) : entry.command.slice();
  command[random.below(command.length)] ^= 1 << random.below(8);
  entries[position] = { ...entry, command };
}
