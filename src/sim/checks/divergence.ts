/**
 * Injects divergence into one member of a converged region. It must be reported at the right index,
 * stop that member only if a majority outvotes it, survive a restart, and end with a rebuild.
 *
 * @module
 */

import type { Cluster } from "../cluster/cluster.ts";
import type { Replica } from "../cluster/replica.ts";
import type { Membership } from "../faults/membership.ts";
import type { RandomStream } from "../world/random.ts";
import { divergence, membersOf } from "./convergence.ts";
import { Drill } from "./drill.ts";

/** Runs the drill, unless the region has a single voter or has lost a member. */
export async function runDivergenceDrill(
  cluster: Cluster,
  membership: Membership,
  command: Uint8Array,
  random: RandomStream,
): Promise<void> {
  const region = random.pick(cluster.regions);
  const { voters, learners } = region.oracle.configuration;
  if (voters.length < 2 || ![...voters, ...learners].every((id) => region.replicas.has(id))) return;
  if (divergence(cluster, region) !== undefined) return;
  const members = membersOf(region);
  // A damaged snapshot would add a second member without state.
  if (members.some((it) => cluster.hostOf(it).snapshotFaults.mayLoseState)) return;
  // Digests of different application versions are not compared.
  const isMixed = new Set(members.map(({ peer }) => peer!.versions.version)).size > 1;
  const kind = isMixed ? "outcome" : random.pick(["outcome", "state"] as const);
  const victim = random.pick(members);
  const name = `the ${kind} of ${victim.name} diverges`;
  if (cluster.world.trace.verbose) cluster.world.line(`drill: ${name}`);
  const drill = new Drill({ cluster, membership, region, command, random, name });
  const healthy = members.filter((replica) => replica !== victim);
  const isOutvoted = voters.length > 2 || !voters.includes(victim.peerId);
  // Copies of one snapshot share a vote until a check has confirmed them.
  await drill.succeeds("a check", drill.call(victim, (node, it) => node.checkReplicas(it)));
  cluster.world.coverage.add("divergences injected");
  for (const replica of members) replica.mayDispute = true;
  victim.injected = { kind, index: 0 };

  const reportOf = (replica: Replica) =>
    cluster.hostOf(replica).status(region.regionId)?.divergences
      .find(({ peerId, isStopped }) => peerId === victim.peerId && isStopped === isOutvoted);
  await repeat(drill, "no command is applied", () => victim.injected!.index > 0, () => {
    cluster.propose(random.pick(members), command, RETRY_MS);
  });
  const injectedAt = victim.injected.index;
  const isReported = () => members.every(reportOf);
  // A different outcome must be found without any further entry.
  if (kind === "outcome") await drill.until("it is not reported", isReported);
  else {
    await repeat(drill, "it is not reported", isReported, () => {
      drill.call(random.pick(healthy), (node, it) => node.checkReplicas(it), {
        timeoutMs: RETRY_MS,
      });
    });
  }
  const { index } = reportOf(victim)!;
  if (kind === "outcome" ? index !== injectedAt : index < injectedAt) {
    drill.fail(`it is reported at index ${index}, but began at ${injectedAt}`);
  }
  if (isOutvoted) await checkStopped(drill, victim, healthy, index);
  else if (victim.peer!.lacksState) drill.fail("it is stopped without a majority");

  victim.isRebuilding = true;
  const source = isOutvoted ? undefined : healthy.find((it) => voters.includes(it.peerId))!.peerId;
  const rebuild = drill.call(
    random.pick(members),
    (node, it) => node.rebuild(victim.peerId, { ...it, source }),
  );
  await drill.succeeds("the rebuild", rebuild);
  if (victim.injected !== undefined) drill.fail("the rebuild does not replace its state");
  await drill.until(
    "it is still reported after the rebuild",
    () => members.every((it) => !cluster.hostOf(it).status(region.regionId)?.divergences.length),
  );
}

/** Timeout of a request that a drill repeats. */
const RETRY_MS = 500;

async function checkStopped(
  drill: Drill,
  victim: Replica,
  healthy: readonly Replica[],
  index: number,
): Promise<void> {
  const { cluster, random, command } = drill;
  const host = cluster.hostOf(victim);
  cluster.world.coverage.add("diverged members stopped");
  if (random.hits(500)) {
    host.crash(random.hits(500));
    host.start();
    await repeat(
      drill,
      "it does not restart",
      // A replica that the operator opens has a peer before the node serves its region.
      () => cluster.isLive(victim) && !host.isChanging,
      () => host.reconcile(),
    );
    if (victim.peer!.divergedIndex !== index) drill.fail("a restart forgets it");
  }
  const { code } = await drill.fails("a read", drill.call(victim, (node, it) => node.read(it)), 10);
  if (code !== "DIVERGED") drill.fail(`a read fails with ${code}`);
  await drill.until("it keeps leading", () => victim.peer!.state !== "leader");
  // With one voter down, the quorum of three needs the diverged member's acknowledgement.
  const { voters } = drill.region.oracle.configuration;
  const others = healthy.filter(({ peerId }) => voters.includes(peerId));
  const isNeeded = others.length === 2 && voters.includes(victim.peerId);
  const paused = isNeeded ? others.find(({ peer }) => peer!.state !== "leader") : undefined;
  if (paused !== undefined) {
    drill.sever([paused], [
      victim,
      ...healthy.filter((it) => it !== paused),
    ]);
  }
  const attempts: { committedIndex: number }[] = [];
  await repeat(
    drill,
    "no write is committed",
    () => attempts.some((it) => it.committedIndex > 0),
    () => {
      attempts.push(cluster.propose(others.find((it) => it !== paused)!, command, RETRY_MS));
    },
  );
  cluster.network.heal();
}

/** Runs `attempt` every few election timeouts until `holds`. */
function repeat(drill: Drill, problem: string, holds: () => boolean, attempt: () => void) {
  const { world } = drill.cluster;
  let nextAt = 0;
  return drill.until(problem, () => {
    if (holds()) return true;
    if (world.now < nextAt) return false;
    nextAt = world.now + RETRY_MS * 1_000;
    attempt();
    return false;
  });
}
