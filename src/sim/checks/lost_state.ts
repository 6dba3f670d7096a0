/**
 * Drills in which the operator wipes a disk, puts back older copies or restores a single member.
 *
 * They stay within the limit of `docs/contributing/lost-state.md` by waiting as long as that page
 * says, never by reading the nodes' marks. Every Raft invariant therefore stays in force, and a lost
 * write violates leader completeness.
 *
 * @module
 */

import { MemoryDisk } from "../../storage/mod.ts";
import { DiskCopy } from "../cluster/disk_copy.ts";
import type { Host } from "../cluster/host.ts";
import { cutLinks } from "../cluster/network.ts";
import type { Replica } from "../cluster/replica.ts";
import { violated } from "../errors.ts";
import { restoreBackup, Stray, type StraySetup } from "../faults/stray.ts";
import { divergence, lostMember, membersOf, waitFor } from "./convergence.ts";
import { Drill, type DrillOptions, type Drills } from "./drill.ts";

/** Election timeouts in which an election or a bootstrap would succeed if nothing prevented it. */
const WATCH_TIMEOUTS = 4;

const COPY_DRILLS: Drills = {
  async "an older copy forms a majority with voters that missed a write"(drill) {
    const victim = drill.random.pick([drill.leader, drill.follower]);
    const copy = new DiskCopy(drill.hostOf(victim));
    await writeEverywhere(drill);
    const { stale, holders } = await writeOnBareMajority(drill, victim);
    copy.putBack();
    copy.host.start();
    await watchElections(drill, [victim, ...stale]);
    drill.reached("older copies needed for a majority");
    for (const replica of holders) drill.hostOf(replica).start();
  },

  async "the disks are copies from different moments"(drill) {
    const { cluster, random } = drill;
    // A write that no disk has any more is beyond the limit.
    const latest = cluster.regions.map(({ oracle, regionId }) =>
      cluster.nodeOf(regionId, random.pick(oracle.configuration.voters))
    );
    const hosts = [...drill.otherVoters(drill.leader), drill.leader].map((it) => drill.hostOf(it));
    const copies: DiskCopy[] = [];
    for (const host of hosts.filter(({ id }) => !latest.includes(id))) {
      drill.write();
      await drill.ticks(random.below(30) / 100);
      copies.push(new DiskCopy(host));
      await writeEverywhere(drill);
    }
    for (const host of hosts) host.crash(false);
    for (const copy of copies) if (copy.isOfCurrentDisk) copy.putBack();
    for (const { host } of copies) host.start();
    await drill.ticks(random.below(WATCH_TIMEOUTS * drill.electionTick));
    for (const host of hosts) host.start();
    drill.reached("clusters started from copies of different ages");
  },
};

/** Pods obtain a new ID with a new disk, which `healing.ts` checks. */
const NEW_DISK_DRILLS: Drills = {
  async "a member is wiped"(drill) {
    const victim = drill.random.pick([drill.leader, ...drill.followers]);
    const host = drill.hostOf(victim);
    await expectRefusal(drill, host, setupOf(drill, host, new MemoryDisk()), false);
    drill.reached(victim.joins ? "wiped added members refused" : "wiped initial members refused");
  },

  async "a wiped voter forms a majority with voters that missed a write"(drill) {
    const voters = [drill.leader, ...drill.otherVoters(drill.leader)];
    // A simulated host awaits no claims, so a sole first member would bootstrap again.
    const victim = voters.find(({ joins, nodeId }) => joins && nodeId !== 1) ?? drill.follower;
    const host = drill.hostOf(victim);
    const { stale, holders } = await writeOnBareMajority(drill, victim);
    drill.cluster.forget(host);
    host.start();
    await watchElections(drill, stale);
    drill.reached("wiped voters beside stale voters");
    for (const replica of holders) drill.hostOf(replica).start();
  },

  async "one member is restored as a cluster of its own"(drill) {
    const { random, cluster } = drill;
    const host = drill.hostOf(random.pick([drill.leader, ...drill.followers]));
    const index = random.between(2, cluster.region(1).oracle.commitIndex);
    const setup = await restoreBackup(host.id, [host.id], index, random);
    await expectRefusal(drill, host, setup, random.hits(400));
    drill.reached("restored members refused");
  },

  async "one member is restored with the full member list"(drill) {
    const { random, cluster } = drill;
    const ids = membersOf(drill.region).map(({ nodeId }) => nodeId).sort((a, b) => a - b);
    const host = cluster.hosts.get(random.pick(ids))!;
    const setup = await restoreBackup(host.id, ids, cluster.region(1).oracle.commitIndex, random);
    cluster.kill(host);
    const stray = new Stray(cluster, host, setup, random);
    await expectNoService(drill, stray, WATCH_TIMEOUTS);
    stray.crash();
    cluster.lose(host);
    drill.reached("restored members left waiting");
  },
};

const FIRST_MEMBER_DRILLS: Drills = {
  async "the sole first member is wiped"(drill) {
    const { host } = drill.membership.firstCopy!;
    const setup = setupOf(drill, host, new MemoryDisk());
    await expectRefusal(drill, host, setup, drill.random.hits(400));
    drill.reached("wiped sole first members refused");
  },

  async "the first member gets a copy from when it was the only voter"(drill) {
    const copy = drill.membership.firstCopy!;
    await expectRefusal(drill, copy.host, setupOf(drill, copy.host, copy.toMemoryDisk()), true);
    drill.reached("copies of a sole voter refused");
  },
};

/** Runs one drill on a converged cluster, and waits until any refused member is replaced. */
export async function runLostStateDrill(options: DrillOptions): Promise<void> {
  const { cluster, membership, random } = options;
  const { regions, hosts, pods, world } = cluster;
  world.speedUp();
  await waitFor(cluster, () => {
    if (![...hosts.values()].every(({ isCalm }) => isCalm)) return "a node is still paused";
    return unsettled(options) ??
      (!pods && membership.grow() ? "a region does not grow" : undefined);
  });
  if (regions.some(({ oracle }) => oracle.configuration.voters.length < 3)) return;
  // A damaged snapshot would be a second loss on top of the drill's.
  if ([...hosts.values()].some(({ snapshotFaults }) => snapshotFaults.mayLoseState)) return;
  const first = [...membership.firstCopy?.replicas.keys() ?? []];
  const hasFirst = first.length > 0 &&
    first.every((replica) => membersOf(cluster.region(replica.regionId)).includes(replica));
  const drills = hasFirst && random.hits(400)
    ? FIRST_MEMBER_DRILLS
    : pods || random.hits(500)
    ? COPY_DRILLS
    : NEW_DISK_DRILLS;
  const [name, run] = random.pick(Object.entries(drills));
  await writeEverywhere(options);
  await run(new Drill(options, random.pick(regions), name));
  await waitFor(cluster, () => {
    const lost = regions.map(lostMember).find(Boolean);
    return lost ? `${name}: peer ${lost} is not replaced` : undefined;
  });
}

/** Returns why some region has not converged with all its members, if that is so. */
function unsettled({ cluster }: DrillOptions): string | undefined {
  return cluster.regions.map((region) =>
    lostMember(region) ? "a lost member is not replaced" : divergence(cluster, region)
  ).find(Boolean);
}

/** Commits a write in every region, through the members that are running. */
async function commitWrites({ cluster, command, random }: DrillOptions): Promise<void> {
  const { world } = cluster;
  for (const region of cluster.regions) {
    let [attempt, retryAt] = [{ committedIndex: 0 }, 0];
    await waitFor(cluster, () => {
      if (attempt.committedIndex > 0) return undefined;
      if (world.now >= retryAt) {
        const through = random.pick(membersOf(region).filter((it) => cluster.isLive(it)));
        attempt = cluster.propose(through, command, world.electionTimeoutUs / 1_000);
        retryAt = world.now + world.electionTimeoutUs;
      }
      return `region ${region.regionId} commits no write`;
    });
  }
}

/** Replicates a write to all members, and waits until they must have stored each other's marks. */
async function writeEverywhere(options: DrillOptions): Promise<void> {
  const { cluster } = options;
  const { heartbeatTick, tickUs } = cluster.world.environment;
  await commitWrites(options);
  await waitFor(cluster, () => unsettled(options));
  // A heartbeat interval and three ticks, plus a tick for the messages and the write.
  await cluster.world.runFor((heartbeatTick + 4) * tickUs);
  await waitFor(cluster, () => unsettled(options));
}

/**
 * Commits a write that the `stale` voters miss, and crashes its `holders`, among them `victim`. Some
 * stale voters restart, so that they have only their stored marks.
 */
async function writeOnBareMajority(
  drill: Drill,
  victim: Replica,
): Promise<Record<"stale" | "holders", Replica[]>> {
  const others = drill.otherVoters(victim);
  const stale = others.filter((it) => it !== drill.leader)
    .slice(0, others.length + 1 - drill.majority);
  const holders = membersOf(drill.region).filter((replica) => !stale.includes(replica));
  const heal = drill.sever(holders, stale);
  await drill.until("a bare majority commits no write", drill.write());
  for (const replica of holders) drill.hostOf(replica).crash(false);
  for (const replica of stale) if (drill.random.hits(500)) drill.crash(replica, 0);
  // A late append could bring an older copy up to its mark, which is beyond the limit.
  await drill.ticks(1);
  heal();
  return { stale, holders };
}

/** Gives replicas the time to elect a leader and serve a stale read, which the oracle would report. */
async function watchElections(drill: Drill, replicas: readonly Replica[]): Promise<void> {
  for (let round = 0; round < WATCH_TIMEOUTS; round++) {
    await drill.ticks(drill.electionTick);
    const replica = drill.random.pick(replicas);
    if (drill.isLive(replica)) drill.cluster.probe(replica, drill.electionTimeoutUs / 1_000);
  }
}

/** Returns a member's own configuration with another disk. */
function setupOf({ cluster }: Drill, host: Host, disk: MemoryDisk): StraySetup {
  const regions = cluster.regions.flatMap((region) => {
    const own = membersOf(region).find(({ nodeId }) => nodeId === host.id);
    if (own === undefined) return [];
    const others = membersOf(region).filter((replica) => replica !== own)
      .map(({ peerId, nodeId }) => ({ peerId, nodeId }));
    const { regionId, peerId, joins } = own;
    return { regionId, peerId, join: joins, members: joins ? others : own.members };
  });
  return { disk, regions };
}

/**
 * Starts a stray in a member's place, checks that it is refused, and has the member replaced.
 *
 * @param isUnreachable Whether the stray first serves alone behind a partition, as the limit allows.
 * Otherwise it must never serve.
 */
async function expectRefusal(
  drill: Drill,
  host: Host,
  setup: StraySetup,
  isUnreachable: boolean,
): Promise<void> {
  const { cluster, random, command } = drill;
  const others = [...cluster.hosts.keys()].filter((id) => id !== host.id);
  const isolate = () => cluster.network.sever(cutLinks([host.id], others, "both"));
  if (random.hits(500)) cluster.kill(host);
  else host.crash(false);
  // Any member's claim stops an empty node, but only a leader's stops one that has data.
  if (isUnreachable || setup.disk.regions.size > 0 || random.hits(300)) await commitWrites(drill);
  let stray = new Stray(cluster, host, setup, random);
  if (isUnreachable) {
    const heal = isolate();
    await drill.ticks(3 * drill.electionTick);
    stray.request(command);
    await drill.until("a sole voter does not serve", () => stray.served > 0 || stray.isRefused);
    if (stray.served > 0) drill.reached("second clusters behind a partition");
    heal();
    await drill.ticks(WATCH_TIMEOUTS * drill.electionTick);
    stray.served = 0;
  }
  // A node that knows only removed members gets no response, so it waits and says why.
  const knowsMembers = setup.regions.some(({ regionId, peerId: own, members }) =>
    members.some(({ peerId }) =>
      peerId !== own && !cluster.region(regionId).oracle.removed.has(peerId)
    )
  );
  const isKeptOut = () => stray.isRefused || (!knowsMembers && stray.reportsClaim);
  for (let round = 0; round === 0 || !isKeptOut(); round++) {
    if (round > WATCH_TIMEOUTS) violated("lost-state", `node ${host.id} is not refused`);
    await expectNoService(drill, stray, 1);
    // A quiesced leader has no reason to contact a replica that neither votes nor serves.
    await commitWrites(drill);
  }
  stray.crash();
  if (isUnreachable && JSON.parse(setup.disk.bootstrapRecord ?? "{}").isBootstrapped) {
    // The refusal must survive a restart at which no other member can repeat it.
    const heal = isolate();
    stray = new Stray(cluster, host, setup, random);
    await expectNoService(drill, stray, 2);
    stray.crash();
    heal();
  }
  cluster.lose(host);
}

async function expectNoService(drill: Drill, stray: Stray, timeouts: number): Promise<void> {
  for (let round = 0; round < timeouts; round++) {
    stray.request(drill.command);
    await drill.ticks(drill.electionTick);
    if (stray.served > 0) violated("lost-state", "a member that has lost its past serves requests");
  }
}
