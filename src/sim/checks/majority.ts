/**
 * The liveness check: a live majority always makes progress. While all other nodes stay down, a
 * bare majority of each region's voters must commit a write and serve a linearizable read.
 *
 * @module
 */

import type { Cluster, SimRegion } from "../cluster/cluster.ts";
import type { Host, Outcome } from "../cluster/host.ts";
import type { Replica } from "../cluster/replica.ts";
import { violated } from "../errors.ts";
import type { RandomStream } from "../world/random.ts";
import { convergenceDeadline } from "./convergence.ts";
import { isQuorum } from "./quorums.ts";
import type { Attempt } from "./region_oracle.ts";

const STEPS_BETWEEN_CHECKS = 16;
/** Election timeouts before a request is repeated on another member. */
const RETRY_ELECTION_TIMEOUTS = 2;

/**
 * Crashes as many nodes as every region tolerates, checks for progress, and restarts the nodes. The
 * members with the oldest configuration usually survive, and the leaders usually do not.
 */
export async function checkBareMajority(
  cluster: Cluster,
  command: Uint8Array,
  random: RandomStream,
): Promise<void> {
  const hosts = [...cluster.hosts.values()].filter(({ isRunning }) => isRunning);
  // Bootstrap needs every initial member, and a joining node needs a member that it knows.
  if (!hosts.every(({ hasBootstrapped }) => hasBootstrapped)) return;
  const rankOf = (host: Host): number =>
    [...host.replicas.values()].reduce(
      (rank, replica) => rank + (isStale(replica) ? 4 : replica.peer?.state === "leader" ? -2 : 0),
      random.below(6),
    );
  const ranked = hosts.map((host) => ({ host, rank: rankOf(host) }));
  const down: Host[] = [];
  for (const { host } of ranked.sort((a, b) => a.rank - b.rank)) {
    if (!cluster.regions.every((region) => hasMajority(cluster, region, host))) continue;
    host.crash(random.hits(500));
    down.push(host);
  }
  await expectProgress(cluster, down, command);
}

/**
 * Checks that every region makes progress without the crashed nodes `down`, then restarts them. One
 * is restarted early if a region loses its live majority, as through a membership change.
 */
export async function expectProgress(
  cluster: Cluster,
  down: Host[],
  command: Uint8Array,
): Promise<void> {
  const { world } = cluster;
  const retryUs = RETRY_ELECTION_TIMEOUTS * world.electionTimeoutUs;
  world.log?.(`nodes ${down.map(({ id }) => id)} stay down`);
  for (const region of cluster.regions) {
    const hasStaleVoter = runningVoters(cluster, region).some(isStale);
    const [writes, reads]: [Attempt[], Outcome<unknown>[]] = [[], []];
    let [end, retryAt] = [convergenceDeadline(cluster), 0];
    const isCommitted = (): boolean => writes.some(({ committedIndex }) => committedIndex > 0);
    while (down.length > 0 && !(isCommitted() && reads.some(({ value }) => value))) {
      const voters = runningVoters(cluster, region);
      if (!hasMajority(cluster, region)) {
        down.pop()!.start();
        end = convergenceDeadline(cluster);
        continue;
      }
      if (world.now > end) {
        const problem = isCommitted() ? "serves no read" : "commits no write";
        violated("availability", `the live majority ${voters.map(({ name }) => name)} ${problem}`);
      }
      const live = voters.filter((voter) => cluster.isLive(voter) && !voter.peer!.lacksState);
      if (world.now >= retryAt && live.length > 0) {
        const through = live[writes.length % live.length];
        writes.push(cluster.propose(through, command, retryUs / 1_000));
        reads.push(cluster.probe(through, retryUs / 1_000));
        retryAt = world.now + retryUs;
      }
      const next = world.steps + STEPS_BETWEEN_CHECKS;
      await world.run(() => world.steps >= next);
    }
    if (down.length === 0) return;
    world.coverage.add("writes committed by a bare majority");
    if (hasStaleVoter) world.coverage.add("majorities that needed a stale member");
  }
  for (const host of down) host.start();
}

/** Whether a replica has not stored the region's latest configuration. */
function isStale({ durable, oracle }: Replica): boolean {
  return durable.state.confStateIndex < oracle.configurationIndex;
}

/** Returns the replicas on running nodes that have their disks and all their entries. */
function running(cluster: Cluster, { replicas }: SimRegion, except?: Host): Replica[] {
  return [...replicas.values()].filter((replica) => {
    const host = cluster.hostOf(replica);
    return host !== except && host.isRunning && !host.isCorrupted && !replica.isRetired &&
      !replica.isBehind;
  });
}

/** Returns the running replicas that are voters in their own stored configuration. */
function runningVoters(cluster: Cluster, region: SimRegion, except?: Host): Replica[] {
  return running(cluster, region, except).filter(({ durable, peerId }) => {
    const { voters, votersOutgoing } = durable.state.confState;
    return voters.includes(peerId) || votersOutgoing.includes(peerId);
  });
}

/**
 * Whether the running nodes, apart from `except`, hold a quorum and can recover every lost state.
 * The quorum is that of the newest configuration known to a running voter: a change takes effect
 * when it is applied, so one that only crashed nodes have applied does not count yet.
 */
function hasMajority(cluster: Cluster, region: SimRegion, except?: Host): boolean {
  const voters = runningVoters(cluster, region, except);
  if (voters.length === 0) return false;
  const { confState, confStateIndex } = voters.map(({ durable }) => durable.state)
    .reduce((a, b) => b.confStateIndex > a.confStateIndex ? b : a);
  // A replica that has applied its own removal or demotion no longer campaigns.
  const replicas = running(cluster, region, except).filter((replica) =>
    voters.includes(replica) || replica.durable.state.confStateIndex <= confStateIndex
  );
  if (!isQuorum(confState, (id) => replicas.some(({ peerId }) => peerId === id))) return false;
  const isDamaged = (replica: Replica) => cluster.hostOf(replica).snapshotFaults.mayLoseState;
  // A log without its state helps only a voter whose own log reaches its start.
  return replicas.filter(isDamaged).every(({ written: { truncatedIndex } }) =>
    voters.some((voter) =>
      !isDamaged(voter) && confState.voters.includes(voter.peerId) &&
      (voter.durable.truncatedIndex >= truncatedIndex ||
        voter.durable.termAt(truncatedIndex) === region.oracle.committedTerm(truncatedIndex))
    )
  );
}
