/**
 * Injects divergence into a converged region. It must be reported at the right index, and stop a
 * member only if a majority outvotes it. A careless operator then rebuilds, restarts, rolls back and
 * removes members under the checks of `DivergenceOracle`, and a careful one must end all findings.
 *
 * @module
 */

import type { Rebuild } from "../../base/members.ts";
import type { Host, Outcome } from "../cluster/host.ts";
import type { Replica } from "../cluster/replica.ts";
import { divergence, lostMember, membersOf } from "./convergence.ts";
import { DivergenceOracle } from "./divergence_oracle.ts";
import { Drill, type DrillOptions } from "./drill.ts";

/** Timeout of a request that a drill repeats or abandons. */
const RETRY_MS = 500;

/** Runs the drill, unless the region has a single voter or has lost a member. */
export async function runDivergenceDrill(options: DrillOptions): Promise<void> {
  const { cluster, command, random } = options;
  const region = random.pick(cluster.regions);
  if (region.oracle.configuration.voters.length < 2 || lostMember(region) !== undefined) return;
  if (divergence(cluster, region) !== undefined) return;
  const members = membersOf(region);
  const hosts = members.map((it) => cluster.hostOf(it));
  // A restart with a damaged file would add a second member without state.
  if (hosts.some((it) => it.snapshotFaults.mayLoseState || it.isCorrupted)) return;
  const drill = new Drill(options, region, "divergence");
  const cause = random.pick(["member", "member", "leader", "release"]);
  const version = cluster.newestVersion;
  const victim = cause === "leader" ? drill.leader : random.pick(members);
  // A faulty release runs on any number of members, but not on all.
  const faulty = cause === "release"
    ? members.filter((it) => it !== victim && (it === drill.follower || random.hits(800)))
    : [victim];
  if (faulty.length === 0) return;
  // Copies of one snapshot share a vote until a check has confirmed them.
  await drill.succeeds("a check", drill.call(victim, (node, it) => node.checkReplicas(it)));
  if (cause === "release") await restart(drill, faulty, version + 1);
  // Digests of different application versions are not compared.
  const isMixed = new Set(hosts.map(({ release }) => release.version)).size > 1;
  const kind = isMixed ? "outcome" : random.pick(["outcome", "state"] as const);
  const oracle = new DivergenceOracle(kind, faulty, () => membersOf(region));
  region.oracle.divergence = oracle;
  cluster.world.coverage.add("divergences injected");
  cluster.world.log?.(`drill: the ${kind} of ${faulty.map(({ name }) => name)} diverges`);
  // The leader seeds a member before the difference is detected.
  if (cause === "leader") await lag(drill, drill.follower);
  await repeat(drill, "no command is applied", () => oracle.index > 0, () => {
    cluster.propose(random.pick(members), command, RETRY_MS);
  });
  if (cause === "member") await checkReported(drill, oracle, victim);
  for (let steps = random.below(12); steps > 0; steps--) {
    await actCarelessly(drill, oracle, version, cause === "release");
    await drill.ticks(random.skewed(0, 3 * drill.electionTick));
  }
  await repair(drill, oracle);
}

/** Checks the finding about the only faulty member. */
async function checkReported(drill: Drill, oracle: DivergenceOracle, victim: Replica) {
  const { cluster, region, random } = drill;
  const members = membersOf(region);
  const healthy = members.filter((replica) => replica !== victim);
  const { voters } = region.oracle.configuration;
  const hasMajority = voters.length > 2 || !voters.includes(victim.peerId);
  const mustStop = () =>
    hasMajority && healthy.every(({ written }) => written.state.facts.sources.length === 0);
  const reportOf = (replica: Replica) =>
    cluster.hostOf(replica).status(region.regionId)?.divergences
      .find(({ peerId, isStopped }) => peerId === victim.peerId && (isStopped || !mustStop()));
  // A snapshot from or to the victim replaces the evidence.
  const isCopied = () => members.some((it) => oracle.isCorrect(it) === (it === victim));
  await repeat(drill, "it is not reported", () => isCopied() || members.every(reportOf), () => {
    // A different outcome must be found without any further entry.
    if (oracle.kind === "state") check(drill, random.pick(healthy));
  });
  if (isCopied()) return;
  const { index, isStopped } = reportOf(victim)!;
  if (oracle.kind === "outcome" ? index !== oracle.index : index < oracle.index) {
    drill.fail(`it is reported at index ${index}, but began at ${oracle.index}`);
  }
  if (isStopped && !hasMajority) drill.fail("it is stopped without a majority");
  if (isStopped) await checkStopped(drill, victim, healthy, index);
}

/** Takes one random step, without regard to the findings or to the steps in progress. */
async function actCarelessly(
  drill: Drill,
  oracle: DivergenceOracle,
  version: number,
  isReleaseFaulty: boolean,
): Promise<void> {
  const { cluster, region, random } = drill;
  const members = membersOf(region);
  const [subject, through] = [random.pick(members), random.pick(members)];
  const some = random.hits(300) ? members : [subject];
  switch (random.pick(["rebuild", "rebuild", "restart", "deploy", "lag", "check", "remove"])) {
    case "rebuild":
      if (random.hits(150)) {
        cluster.hostOf(subject).snapshotFaults.fullUntil = cluster.world.now + RETRY_MS * 1_000;
      }
      rebuild(drill, subject, random.hits(250) ? undefined : random.pick(members), through);
      if (random.hits(300)) rebuild(drill, random.pick(members), random.pick(members), subject);
      return;
    case "restart":
      return await restart(drill, some);
    case "deploy": {
      const isRollback = random.hits(600);
      for (const it of isRollback && isReleaseFaulty ? some : []) oracle.faulty.delete(it);
      return await restart(drill, some, isRollback ? version : version + 1);
    }
    case "lag":
      return await lag(drill, subject);
    case "check":
      return void check(drill, through);
    default: {
      // The removal of a member deletes its state, as the operator has asked.
      const isSpare = members.some((it) => it !== subject && oracle.isCorrect(it));
      if (!isSpare || region.oracle.configuration.voters.length < 3) return;
      if (drill.membership.isIdle) drill.membership.remove(through, subject.peerId, false);
    }
  }
}

/** Deploys one release, and rebuilds from a correct voter, if one is left, until all agree. */
async function repair(drill: Drill, oracle: DivergenceOracle): Promise<void> {
  const { cluster, region } = drill;
  cluster.heal();
  const hosts = [...cluster.hosts.values()];
  const hasCalls = ({ calls }: Host) => [...calls].some(({ timeoutMs }) => timeoutMs === RETRY_MS);
  await drill.until("a call does not return", () => !hosts.some(hasCalls));
  const version = cluster.newestVersion;
  const old = membersOf(region).filter((it) => cluster.hostOf(it).release.version < version);
  await restart(drill, old, version);
  const isIdle = () => !oracle.repairs.rebuilds.some(({ isRunning }) => isRunning);
  /** Sources that only a recovery of the cluster could use. */
  const unusable = new Set<Replica>();
  for (let attempts = 4 * hosts.length, problem = ""; attempts >= 0; attempts--) {
    await drill.until("a rebuild does not end", isIdle);
    const members = membersOf(region);
    const rank = (it: Replica) => (oracle.isCorrect(it) ? 0 : 2) + (oracle.findingOf(it) ? 1 : 0);
    const [source] = members.toSorted((a, b) => rank(a) - rank(b))
      .filter((it) => region.oracle.configuration.voters.includes(it.peerId) && !unusable.has(it));
    const others = members.filter((it) => it !== source);
    const target = others.find((it) => oracle.isCorrect(it) !== oracle.isCorrect(source)) ??
      others.find((it) => oracle.findingOf(it)?.differsFrom.includes(source.peerId)) ??
      others.find((it) => oracle.findingOf(source)?.differsFrom.includes(it.peerId)) ??
      others.find((it) => oracle.findingOf(it));
    if (attempts === 0) drill.fail(`${JSON.stringify(oracle.repairs)} remains: ${problem}`);
    const through = cluster.leaderOf(region) ?? source;
    const outcome = target
      ? rebuild(drill, target, source, through, 4 * RETRY_MS)
      : check(drill, through, 4 * RETRY_MS);
    const hasEnded = () => outcome.isSettled || !cluster.isLive(through);
    await drill.until("a repair does not return", hasEnded);
    problem = outcome.isSettled ? outcome.error?.message ?? "" : `${through.name} was removed`;
    if (/too far behind|cannot be the source/.test(problem)) unusable.add(source);
    if (problem !== "") await drill.ticks(2 * drill.electionTick);
    else if (!target && oracle.repairs.findings.length === 0 && isIdle()) return;
  }
}

function rebuild(
  drill: Drill,
  target: Replica,
  from: Replica | undefined,
  through: Replica,
  timeoutMs = RETRY_MS,
): Outcome<Rebuild> {
  target.world.log?.(`drill: rebuilds ${target.name} from ${from?.name} through ${through.name}`);
  return drill.call(through, async (node, options) => {
    const result = await node.rebuild(target.peerId, { ...options, source: from?.peerId });
    target.oracle.divergence!.rebuilt(target, { ...result, source: from?.peerId ?? result.source });
    return result;
  }, { timeoutMs });
}

function check(drill: Drill, through: Replica, timeoutMs = RETRY_MS): Outcome<unknown> {
  return drill.call(through, (node, options) => node.checkReplicas(options), { timeoutMs });
}

/** Crashes and starts the nodes of replicas, optionally with another release. */
async function restart(drill: Drill, replicas: readonly Replica[], version?: number) {
  const { cluster, random } = drill;
  cluster.world.log?.(
    `drill: restarts ${replicas.map(({ name }) => name)} with release ${version}`,
  );
  for (const host of replicas.map((it) => cluster.hostOf(it))) {
    host.crash(random.hits(500));
    if (version !== undefined) host.release = { version, holdVersion: false };
    host.start();
  }
  const hosts = [...cluster.hosts.values()];
  // A replica that the operator opens has a peer before the node serves its region.
  await drill.until("a member does not restart", () => {
    for (const host of hosts) host.reconcile();
    return membersOf(drill.region).every((it) => cluster.isLive(it)) &&
      !hosts.some(({ isChanging }) => isChanging);
  });
}

/** Isolates a member while the others write, so that it may need a snapshot. */
async function lag(drill: Drill, member: Replica): Promise<void> {
  const { cluster, region, random, command } = drill;
  const others = membersOf(region).filter((it) => it !== member);
  cluster.world.log?.(`drill: isolates ${member.name}`);
  drill.sever(others, [member], "out");
  for (let ticks = 2 * drill.electionTick; ticks > 0; ticks--) {
    cluster.propose(random.pick(others), command, RETRY_MS);
    await drill.ticks(1);
  }
  cluster.network.heal();
}

async function checkStopped(
  drill: Drill,
  victim: Replica,
  healthy: readonly Replica[],
  index: number,
): Promise<void> {
  const { cluster, random, command } = drill;
  cluster.world.coverage.add("diverged members stopped");
  if (random.hits(500)) {
    // Until the finding is durable, the replica learns of it again before it can serve a read.
    const isDurable = victim.durable.state.members.repairs?.findings
      .some(({ peerId, isStopped }) => peerId === victim.peerId && isStopped);
    await restart(drill, [victim]);
    if (isDurable && victim.peer!.divergedIndex !== index) drill.fail("a restart forgets it");
  }
  const ticks = victim.peer!.lacksState ? 10 : 20 * drill.electionTick;
  const read = drill.call(victim, (node, it) => node.read(it));
  const { code } = await drill.fails("a read", read, ticks);
  if (code !== "DIVERGED") drill.fail(`a read fails with ${code}`);
  await drill.until("it keeps leading", () => victim.peer!.state !== "leader");
  // With one voter down, the quorum of three needs the diverged member, even if it is far behind.
  if (random.hits(300)) await lag(drill, victim);
  const { voters } = drill.region.oracle.configuration;
  const others = healthy.filter(({ peerId }) => voters.includes(peerId));
  const isNeeded = others.length === 2 && voters.includes(victim.peerId);
  const paused = isNeeded ? others.find(({ peer }) => peer!.state !== "leader") : undefined;
  const rest = healthy.filter((it) => it !== paused);
  if (paused !== undefined) drill.sever([paused], [victim, ...rest], "out");
  const attempts: { committedIndex: number }[] = [];
  const isCommitted = () => attempts.some((it) => it.committedIndex > 0);
  await repeat(drill, "no write is committed", isCommitted, () => {
    attempts.push(cluster.propose(others.find((it) => it !== paused)!, command, RETRY_MS));
  });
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
