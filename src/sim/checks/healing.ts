/**
 * Drills for automatic membership on a healthy network: one wiped voter returns within three
 * election timeouts, and wiped majorities neither bootstrap nor join.
 *
 * @module
 */

import type { Cluster } from "../cluster/cluster.ts";
import { violated } from "../errors.ts";
import type { RandomStream } from "../world/random.ts";

/** Election timeouts within which a wiped voter must be a voter again. */
const HEALING_TIMEOUTS = 3;

/** Election timeouts for which replicas without a quorum are watched. */
const WAITING_TIMEOUTS = 6;

/** Wipes and restarts one voter of a converged cluster. */
export async function checkHealing(cluster: Cluster, random: RandomStream): Promise<void> {
  const { world } = cluster;
  const region = cluster.region(1);
  const { oracle } = region;
  const hosts = cluster.pods!.hosts.filter(({ id }) => oracle.configuration.voters.includes(id));
  // With fewer ticks, the steps of a replacement alone take longer.
  if (hosts.length < 3 || world.environment.electionTick < 7) return;
  world.speedUp();
  await world.runFor(world.electionTimeoutUs);
  const leader = cluster.leaderOf(region);
  if (leader === undefined || hosts.some(({ isCalm }) => !isCalm)) return;
  const { term } = leader.peer!;
  const host = random.hits(400) ? cluster.hostOf(leader) : random.pick(hosts);
  if (!cluster.pods!.mayLose(host.pod!.name)) return;
  const end = world.now + HEALING_TIMEOUTS * world.electionTimeoutUs;
  cluster.forget(host);
  host.start();
  await world.run(() => oracle.removed.has(host.id) || world.now > end);
  if (oracle.removed.has(host.id)) {
    return world.coverage.add(
      host.id === leader.nodeId ? "wiped leaders back in time" : "wiped followers back in time",
    );
  }
  // A split vote may cost another election timeout.
  if (cluster.pods!.hosts.some((each) => (each.status(1)?.term ?? 0) > term + 1)) return;
  if (host.id === leader.nodeId && !oracle.leaders.has(term + 1)) return;
  violated(
    "availability",
    `${host.pod!.name} is no voter ${HEALING_TIMEOUTS} election timeouts after its start`,
  );
}

/**
 * Wipes and restarts a majority of a converged cluster's voters, initial members first, but never
 * all. In half of the runs the survivors are down, so that nothing shows that a cluster exists.
 * The cluster does not recover from this.
 */
export async function checkLostMajority(cluster: Cluster, random: RandomStream): Promise<void> {
  const { world } = cluster;
  const { voters } = cluster.region(1).oracle.configuration;
  const hosts = cluster.pods!.hosts.filter(({ id }) => voters.includes(id))
    .sort((a, b) => a.pod!.name < b.pod!.name ? -1 : 1);
  if (hosts.length < 2 || hosts.some(({ isCalm }) => !isCalm)) return;
  world.speedUp();
  const wiped = hosts.slice(0, Math.ceil(hosts.length / 2));
  const initial = hosts.filter(({ pod }) => pod!.members.some(({ name }) => name === pod!.name));
  if (initial.length < hosts.length) wiped.push(...initial.slice(wiped.length));
  for (const host of wiped) cluster.forget(host);
  const areSurvivorsDown = random.hits(500);
  if (areSurvivorsDown) { for (const host of cluster.pods!.hosts) host.crash(false); }
  for (const host of wiped) host.start();
  cluster.pods!.init(random);
  const end = world.now + WAITING_TIMEOUTS * world.electionTimeoutUs;
  await world.run(() => world.now > end);
  const isAllInitial = hosts[0].pod!.members.every(({ name }) =>
    wiped.some(({ pod }) => pod!.name === name)
  );
  world.coverage.add(isAllInitial ? "all initial members wiped" : "majorities wiped");
  if (isAllInitial && areSurvivorsDown) {
    world.coverage.add("initial members waiting with all survivors down");
  }
  const moved = wiped.find(({ isLost, isUp, contents }) => isLost || isUp || contents.bootstrap);
  if (moved !== undefined) violated("one-bootstrap", `${moved.pod!.name} started without a quorum`);
}
