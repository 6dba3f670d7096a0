/**
 * Drills for leader priorities. All nodes of a converged cluster restart, which clears their
 * setbacks and holds, and one voter gets the highest priority. It must be offered the leadership
 * once it is fit, and not before. The drills watch for offers instead of terms, because any member
 * may win an ordinary election.
 *
 * @module
 */

import type { Replica } from "../cluster/replica.ts";
import { divergence, lostMember, membersOf, waitFor } from "./convergence.ts";
import { Drill, type DrillOptions, type Drills } from "./drill.ts";

/** Election timeouts that cover a first probation and a trial. */
const WATCHED_TIMEOUTS = 8;

/** Runs one drill, in which `Drill.follower` is the preferred member. */
export async function runLeadershipDrill(options: DrillOptions): Promise<void> {
  const { cluster, membership, random } = options;
  const { world } = cluster;
  const region = random.pick(cluster.regions);
  const hosts = () => [...cluster.hosts.values()];
  const isComplete = (): boolean =>
    region.oracle.configuration.voters.length >= 3 && membership.isIdle &&
    cluster.regions.every((each) => lostMember(each) === undefined) &&
    !hosts().some((host) =>
      host.snapshotFaults.mayLoseState || (host.isRunning && host.isCorrupted)
    );
  if (!isComplete()) return;
  world.speedUp();
  // Let slow messages, writes and pauses end.
  const calmAt = world.now + 2 * world.electionTimeoutUs;
  await waitFor(cluster, () => {
    const isCalm = world.now >= calmAt && hosts().every((host) => host.isCalm);
    return isCalm ? divergence(cluster, region) : "a node is paused";
  });
  if (!isComplete()) return;
  const [name, run] = random.pick(Object.entries(DRILLS));
  const drill = new Drill(options, region, name);
  world.coverage.add("leadership drills");
  const preferred = drill.hostOf(drill.follower);
  cluster.leaderPriorityOf = (nodeId) => nodeId === preferred.id ? 2 : 1;
  const members = membersOf(region).map((replica) => drill.hostOf(replica));
  for (const host of members) host.crash(true);
  for (const host of members) if (host !== preferred) host.start();
  // A replica may fail to open at first, and a leader does not probe the links of a silent member.
  await drill.until("the other members have no common leader", () => {
    const leader = othersOf(drill).find(leads);
    return leader !== undefined &&
      othersOf(drill).every(({ peer }) => peer?.leader === leader.peerId);
  });
  preferred.start();
  await run(drill);
  cluster.heal();
}

const DRILLS: Drills = {
  async "the preferred member returns during writes"(drill) {
    await waitFor(drill.cluster, () => divergence(drill.cluster, drill.region));
    // A third member could need a snapshot of these short logs, after which it retries no write.
    const through = drill.random.pick([drill.follower, ...othersOf(drill).filter(leads)]);
    let isCommitted = drill.write(through);
    const { world } = drill.cluster;
    let writtenAt = world.now;
    await drill.until("it does not lead", () => {
      if (isCommitted() && world.now >= writtenAt + world.environment.tickUs) {
        [isCommitted, writtenAt] = [drill.write(through), world.now];
      }
      return leads(drill.follower);
    });
    await drill.until("a write is lost", isCommitted);
  },
  async "the preferred member keeps crashing"(drill) {
    const host = drill.hostOf(drill.follower);
    await getsNoOffer(drill, async () => {
      for (let timeouts = 0; timeouts < WATCHED_TIMEOUTS; timeouts += 2) {
        await drill.ticks(2 * drill.electionTick);
        host.crash(true);
        host.start();
      }
    });
    await takesOver(drill);
  },
  async "the preferred member reaches only the leader"(drill) {
    await getsNoOffer(drill, async () => {
      const cutOff = othersOf(drill).filter((replica) => !leads(replica));
      drill.filter([drill.follower], cutOff, () => false);
      await drill.ticks(WATCHED_TIMEOUTS * drill.electionTick);
    });
    await takesOver(drill);
  },
  async "the operator moves the leadership away from the preferred member"(drill) {
    await takesOver(drill);
    await waitFor(drill.cluster, () => divergence(drill.cluster, drill.region));
    const { leader: chosen } = drill;
    if (!leads(drill.follower)) return;
    const outcome = drill.call(
      drill.follower,
      (node, options) => node.transferLeader(chosen.peerId, options),
    );
    await drill.until("the transfer does not end", () => outcome.isSettled);
    if (outcome.error !== undefined) return;
    await getsNoOffer(drill, () => drill.ticks(WATCHED_TIMEOUTS * drill.electionTick));
  },
};

function leads({ peer }: Replica): boolean {
  return peer?.state === "leader";
}

function othersOf({ region, follower }: Drill): Replica[] {
  return membersOf(region).filter((replica) => replica !== follower);
}

function takesOver(drill: Drill): Promise<void> {
  return drill.until("it does not lead", () => leads(drill.follower));
}

/** Fails if the current leader transfers leadership to the preferred member during `run`. */
async function getsNoOffer(drill: Drill, run: () => Promise<void>): Promise<void> {
  const { follower, cluster } = drill;
  const current = othersOf(drill).find(leads)?.peer?.term;
  let isOffered = false;
  drill.filter(othersOf(drill), [follower], ({ type, to, term }) => {
    isOffered ||= type === "timeout-now" && to === follower.peerId && term === current;
    return true;
  });
  await run();
  if (isOffered) drill.fail("leadership is transferred to it");
  cluster.network.heal();
}
