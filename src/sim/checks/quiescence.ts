/**
 * Liveness check for quiescence. After faults stop, every region must converge and quiesce without
 * any request. A drill then disturbs a quiesced region in a way that only one wake rule repairs.
 *
 * @module
 */

import type { Message } from "../../raft/mod.ts";
import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import { convergenceDeadline, divergence, lostMember, membersOf, waitFor } from "./convergence.ts";
import { Drill, type DrillOptions, type Drills } from "./drill.ts";

/** Time for the clients' longest session timeout to pass on the session clock. */
const SESSION_US_MAX = 5_000_000;

/** Runs the liveness check and one drill. */
export async function checkQuiescence(options: DrillOptions): Promise<void> {
  const { cluster, random } = options;
  await quiesce(cluster);
  const region = random.pick(cluster.regions);
  const { voters } = region.oracle.configuration;
  if (voters.length < 3 || !voters.every((id) => region.replicas.has(id))) return;
  const [name, run] = random.pick(Object.entries(DRILLS));
  cluster.world.coverage.add("quiescence drills");
  await run(new Drill(options, region, name));
  cluster.network.heal();
  await quiesce(cluster);
}

/** Waits until all sessions have expired, and all regions have converged and quiesced. */
async function quiesce(cluster: Cluster): Promise<void> {
  const reason = () => cluster.regions.map((region) => activity(cluster, region)).find(Boolean);
  await waitFor(cluster, reason, convergenceDeadline(cluster) + SESSION_US_MAX);
}

/** Returns the reason why a region has not converged and quiesced, or undefined if it has. */
function activity(cluster: Cluster, region: SimRegion): string | undefined {
  const lost = lostMember(region);
  if (lost !== undefined) return `lost peer ${lost} has not been replaced`;
  const reason = divergence(cluster, region);
  if (reason !== undefined) return `without requests, ${reason}`;
  const { regionId } = region;
  if (membersOf(region).some((replica) => cluster.hostOf(replica).status(regionId)?.sessions)) {
    return `the client sessions of region ${regionId} do not expire`;
  }
  const awake = membersOf(region).find(({ peer }) => !peer!.isQuiesced);
  return awake && `${awake.name} does not quiesce`;
}

const isNodeHeartbeat = ({ type, term }: Message): boolean => type === "heartbeat" && term === 0;
const isQuiesce = ({ type, term, index }: Message): boolean =>
  type === "heartbeat" && term > 0 && index > 0;
const isPreVote = ({ type }: Message): boolean => type === "pre-vote";

/** Fault scenarios (drills) for a quiesced region, keyed by description. */
const DRILLS: Drills = {
  async "the leader's node crashes"(drill) {
    const host = drill.hostOf(drill.leader);
    host.crash(true);
    await drill.forgetsLeader();
    await drill.newLeader();
    host.start();
  },
  async "the leader's process is killed"(drill) {
    const host = drill.hostOf(drill.leader);
    drill.cluster.kill(host);
    await drill.newLeader();
    host.start();
  },
  async "a follower wrongly finds the leader's node gone"(drill) {
    drill.refuse([drill.follower]);
    await drill.ticks(drill.electionTick);
  },
  async "all nodes restart, and the other region has no quorum"(drill) {
    const { cluster, region } = drill;
    const members = membersOf(region);
    drill.filter(
      members,
      members,
      (message) => isNodeHeartbeat(message) || region.allReplicas.has(message.from),
    );
    // The other region's replicas may take the election slots, and must give them up.
    const hosts = members.map((replica) => cluster.hostOf(replica));
    for (const host of hosts) host.crash(true);
    for (const host of hosts) host.start();
    await drill.newLeader();
  },
  async "the leader's node restarts, and its replica cannot reach the others"(drill) {
    const host = drill.hostOf(drill.leader);
    drill.filter([drill.leader], drill.followers, isNodeHeartbeat);
    host.crash(true);
    host.start();
    await drill.newLeader();
  },
  async "the leader receives no messages"(drill) {
    drill.sever(drill.followers, [drill.leader], "out");
    await drill.stepsDown();
  },
  async "the leader is replaced without noticing"(drill) {
    const { leader, followers } = drill;
    drill.filter(
      followers,
      [leader],
      (message) => isNodeHeartbeat(message) || message.type === "append-response",
    );
    // Unlike a cut link, a filter does not report the followers as unreachable.
    drill.filter([leader], followers, () => false);
    await drill.newLeader();
    // Let the leader's first heartbeats after it wakes be lost too.
    await drill.ticks(drill.electionTick);
    drill.filter([leader], followers, () => true);
    await drill.stepsDown();
  },
  async "the leader's replica is destroyed"(drill) {
    if (!drill.membership.canLoseDisk(drill.leader.nodeId)) return;
    drill.cluster.doom(drill.leader);
    await drill.newLeader();
  },
  async "a write's first messages are lost"(drill) {
    const { leader, followers } = drill;
    drill.filter([leader], followers, isNodeHeartbeat);
    const isCommitted = drill.write();
    await drill.ticks(1);
    drill.cluster.network.heal();
    await drill.until("the write is not committed", isCommitted);
  },
  async "a follower misses the quiesce message, and cannot campaign"(drill) {
    const { leader, follower, followers } = drill;
    let missed = 0;
    drill.filter([leader], [follower], (message) => !isQuiesce(message) || missed++ > 0);
    drill.filter([follower], [leader, ...followers], (message) => !isPreVote(message));
    drill.write();
    await drill.until("the follower stays awake", () => missed > 0 && follower.peer!.isQuiesced);
  },
  async "a read's first messages are lost"(drill) {
    const { leader, followers, cluster } = drill;
    drill.filter([leader], followers, isNodeHeartbeat);
    const read = cluster.probe(leader, Infinity);
    await drill.ticks(1);
    cluster.network.heal();
    await drill.until("the read is not served", () => read.value !== undefined);
  },
  async "a follower misses a write, but no node heartbeat"(drill) {
    drill.filter([drill.leader], [drill.follower], isNodeHeartbeat);
    drill.write();
    await drill.ticks(3 * drill.electionTick);
  },
  async "a learner restarts, and misses the leader's heartbeats"(drill) {
    const { cluster, region } = drill;
    drill.membership.change(region, "add-learner", drill.random);
    await drill.ticks(1);
    await quiesce(cluster);
    const learner = region.replicas.get(region.oracle.configuration.learners[0]);
    if (learner === undefined) return;
    drill.filter(membersOf(region), [learner], isNodeHeartbeat);
    cluster.hostOf(learner).crash(true);
    cluster.hostOf(learner).start();
    await drill.ticks(3 * drill.electionTick);
  },
  async "a paused follower misses a write"(drill) {
    const { leader } = drill;
    drill.pauseAndIsolate(4 * drill.electionTick);
    // The follower must stay silent, because a slow apply can outlast the pause.
    drill.sever([drill.follower], [leader], "out");
    const isCommitted = drill.write();
    await drill.until(
      "a dead follower keeps the leader awake",
      () => leader.peer!.term > drill.term || (isCommitted() && leader.peer!.isQuiesced),
    );
  },
  async "a paused follower misses its removal"(drill) {
    const { follower, region, cluster } = drill;
    drill.pauseAndIsolate(2 * drill.electionTick);
    drill.membership.remove(drill.leader, follower.peerId, true);
    await drill.ticks(2 * drill.electionTick - 1);
    cluster.network.heal();
    if (!region.oracle.removed.has(follower.peerId)) return;
    await drill.until("the removed replica is not destroyed", () => follower.isDestroyed);
  },
};
