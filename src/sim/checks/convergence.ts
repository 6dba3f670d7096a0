/**
 * Liveness check at the end of a run. After faults stop, each region must converge to one leader
 * with equal logs and state on all surviving members, and must commit a new write.
 *
 * @module
 */

import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import { violated } from "../errors.ts";
import type { Attempt } from "./region_oracle.ts";
import type { Replica } from "../cluster/replica.ts";

/** Time limit for convergence, in election timeouts. */
const ELECTION_TIMEOUTS_MAX = 60;
const STEPS_BETWEEN_CHECKS = 16;
/** Election timeouts before retrying the final write, which a leader change may have lost. */
const RETRY_ELECTION_TIMEOUTS = 5;

/** Runs the cluster without faults until every region has converged and committed `command`. */
export async function converge(cluster: Cluster, command: Uint8Array): Promise<void> {
  const { world } = cluster;
  const end = convergenceDeadline(cluster);
  const retryUs = RETRY_ELECTION_TIMEOUTS * world.electionTimeoutUs;
  const pending = [...cluster.hosts.values()].flatMap((host) =>
    [...host.calls].filter(({ timeoutMs }) => timeoutMs !== Infinity)
      .map((call) => ({ host, call }))
  );
  for (const region of cluster.regions) {
    const attempts: Attempt[] = [];
    let nextAttempt = 0;
    await waitFor(cluster, () => {
      const isCommitted = attempts.some(({ committedIndex }) => committedIndex > 0);
      const reason = isCommitted ? divergence(cluster, region) : "no write is committed";
      if (reason !== undefined && world.now >= nextAttempt) {
        const members = membersOf(region);
        const through = members[world.steps % members.length];
        // A proposal dropped by an overloaded leader stays pending until the term ends. Set a
        // deadline so that it does not block the retries.
        attempts.push(cluster.propose(through, command, retryUs / 1_000));
        nextAttempt = world.now + retryUs;
      }
      return reason;
    }, end);
    await serveReads(cluster, region, end);
  }
  for (const { host, call } of pending) {
    const reason = `node ${host.id} does not answer ${call.name}`;
    await waitFor(cluster, () => host.calls.has(call) ? reason : undefined, end);
  }
}

/** Returns the virtual time by which a cluster without faults must have converged. */
export function convergenceDeadline({ world }: Cluster): number {
  return world.now + 2 * world.electionTimeoutUs * ELECTION_TIMEOUTS_MAX;
}

/** Checks that every member serves a linearizable read, even if a ReadIndex request is lost. */
async function serveReads(cluster: Cluster, region: SimRegion, end: number): Promise<void> {
  const members = membersOf(region);
  const leader = members.find(({ peer }) => peer!.state === "leader")!;
  const follower = members.find((replica) => replica !== leader);
  if (follower !== undefined && cluster.world.environment.lossPerMille > 0) {
    let requests = 0;
    cluster.network.link(follower.nodeId, leader.nodeId).allows = ({ type }) =>
      type !== "read-index" || requests++ > 0;
  }
  for (const replica of members) {
    let read = cluster.probe(replica, Infinity);
    await waitFor(cluster, () => {
      if (region.oracle.removed.has(replica.peerId)) return undefined;
      // The pending-read limit may stay exhausted until earlier client reads time out.
      if (read.error) read = cluster.probe(replica, Infinity);
      return read.value ? undefined : `${replica.name} does not serve reads`;
    }, end);
  }
}

/** Runs the world until `pendingReason` returns undefined. Fails the run after time `end`. */
export async function waitFor(
  cluster: Cluster,
  pendingReason: () => string | undefined,
  end = convergenceDeadline(cluster),
): Promise<void> {
  const { world } = cluster;
  for (;;) {
    const reason = pendingReason();
    if (reason === undefined) return;
    if (world.now > end) violated("convergence", `timed out after faults stopped: ${reason}`);
    const next = world.steps + STEPS_BETWEEN_CHECKS;
    await world.run(() => world.steps >= next);
  }
}

/** Returns the reason a region has not converged, or undefined if it has. */
export function divergence(cluster: Cluster, region: SimRegion): string | undefined {
  const pods = cluster.pods?.divergence();
  if (pods !== undefined) return pods;
  const members = membersOf(region);
  const down = members.find((replica) => !cluster.isLive(replica));
  if (down !== undefined) return `${down.name} is not running`;
  const leaders = members.filter((replica) => replica.peer!.state === "leader");
  if (leaders.length !== 1) return `there are ${leaders.length} leaders`;
  if (region.oracle.configuration.votersOutgoing.length > 0) return "the configuration is joint";
  const leader = leaders[0].peer!;
  const waiting = region.oracle.configuration.learners.find((id) => leader.recordOf(id)?.replaces);
  if (waiting !== undefined) return `the replacement by peer ${waiting} is incomplete`;
  const releases = members.map(({ peer }) => peer!.versions);
  const common = Math.min(...releases.map(({ version }) => version));
  if (common > leader.agreedVersions.version && !releases.some(({ isHeld }) => isHeld)) {
    return `the version has not risen to ${common}`;
  }
  return members.map((replica) => difference(leaders[0], replica)).find(Boolean);
}

function difference(leader: Replica, replica: Replica): string | undefined {
  const { peer, durable, state } = replica;
  if (peer!.leader !== leader.peerId) return `${replica.name} follows ${peer!.leader}`;
  const lastIndex = leader.durable.lastIndex;
  if (durable.lastIndex !== lastIndex || leader.written.lastIndex !== lastIndex) {
    return `${replica.name} has ${durable.lastIndex} of ${leader.written.lastIndex} entries`;
  }
  if (durable.termAt(lastIndex) !== leader.durable.termAt(lastIndex)) {
    return `the last entry of ${replica.name} differs from that of ${leader.name}`;
  }
  if (peer!.commitIndex !== lastIndex || state.lastApplied() !== lastIndex) {
    return `${replica.name} has committed ${peer!.commitIndex} and applied ` +
      `${state.lastApplied()} of ${lastIndex}`;
  }
  if (state.digest() !== leader.state.digest()) {
    return `state of ${replica.name} differs from the leader's`;
  }
  return replica.reader?.lag;
}

/** Returns a voter or learner that has lost its disk, if any. */
export function lostMember({ oracle, replicas }: SimRegion): number | undefined {
  const { voters, learners } = oracle.configuration;
  return [...voters, ...learners].find((id) => !replicas.has(id));
}

/** Returns the members that still have their disks. */
export function membersOf({ oracle, replicas }: SimRegion): Replica[] {
  const { voters, learners, votersOutgoing } = oracle.configuration;
  const ids = new Set([...voters, ...learners, ...votersOutgoing]);
  const members = [...ids].map((id) => replicas.get(id));
  return members.filter((replica) => replica !== undefined);
}
