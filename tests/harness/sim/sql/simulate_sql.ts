/**
 * Simulates the production SQL database under all faults, and checks its history for strict
 * serializability. A run is determined by its seed and the runtime's SQLite build.
 *
 * @module
 */

import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { GROUP_CODEC } from "../../../../src/embed/sqlite_machine/entries.ts";
import { type Rows, SqliteMachine } from "../../../../src/embed/sqlite_machine/mod.ts";
import { converge, membersOf, waitFor } from "../../../../src/sim/checks/convergence.ts";
import { checkBareMajority } from "../../../../src/sim/checks/majority.ts";
import { STREAMS } from "../../../../src/sim/cluster/cluster.ts";
import type { Replica } from "../../../../src/sim/cluster/replica.ts";
import { asViolation, type InvariantViolation, violated } from "../../../../src/sim/errors.ts";
import { Faults } from "../../../../src/sim/faults/faults.ts";
import { Membership } from "../../../../src/sim/faults/membership.ts";
import { commandWorkload } from "../../../../src/sim/workload/machine_adapter.ts";
import { RandomStream } from "../../../../src/sim/world/random.ts";
import { drawEnvironment, withChurn } from "../../../../src/sim/world/random_environment.ts";
import { hashBytes } from "../../../../src/sim/world/trace.ts";
import { World } from "../../../../src/sim/world/world.ts";
import { CONTENTS_SQL } from "../../sql/history.ts";
import { SCHEMA } from "../../sql/model.ts";
import { OPERATION_WEIGHTS } from "../../sql/workload.ts";
import type { ServiceRunOptions, ServiceRunResult } from "../service_run.ts";
import { entryOf, schemaEntry } from "./entries.ts";
import { machineOf, SqlCluster } from "./sql_cluster.ts";
import { SqlMachine } from "./sql_machine.ts";
import { inlineThread } from "./sql_process.ts";
import type { SqlWorld } from "./sql_world.ts";

/** Faults stop after this many commits and faults, or else after `STEPS_MAX` events. */
const [COMMITS, FAULTS] = [15, 5];
const STEPS_MAX = 1_000;
/** Limit on the wait for the first commit. */
const STARTUP_STEPS_MAX = 3_000;
/** Per-mille probability that faults start before the first commit. Such runs commit little. */
const EARLY_FAULTS_PER_MILLE = 50;
/** Per-mille probability that a run ends with the costly checks of Raft's own liveness. */
const RAFT_LIVENESS_PER_MILLE = 50;

let initialFile: Uint8Array | undefined;

/** Runs a simulation to completion. Violations are returned, not thrown. */
export async function simulateSql(options: ServiceRunOptions): Promise<ServiceRunResult> {
  const parent = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
  const directory = mkdtempSync(join(parent, "flaredb-sim-"));
  try {
    initialFile ??= await createInitialFile(join(directory, "initial.db"));
    return await simulateIn(directory, initialFile, options);
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Applies the schema once, so that no run spends its faults on waiting for the first migration. */
async function createInitialFile(path: string): Promise<Uint8Array> {
  const machine = new SqliteMachine({ path });
  machine.writeThreads = { acquire: () => Promise.resolve(inlineThread()) };
  const bytes = GROUP_CODEC.encode([schemaEntry(SCHEMA)]);
  const commands = [{ index: 0, term: 0, timeMs: 0, version: 0, bytes }];
  const [result] = await machine.apply({ commands, lastApplied: 0 });
  await machine.close();
  if (result instanceof Error) throw result;
  return readFileSync(path);
}

async function simulateIn(
  directory: string,
  initialFile: Uint8Array,
  { seed, only, trace }: ServiceRunOptions,
): Promise<ServiceRunResult> {
  const random = new RandomStream(seed, STREAMS.environment);
  const drawn = drawEnvironment(random, {});
  const autoJoin = random.hits(30);
  const world = new World({
    ...autoJoin ? withChurn(drawn) : drawn,
    inMemory: false,
    checkpointPerMille: Math.ceil(drawn.checkpointPerMille / 10),
  }, trace);
  const counts: Record<string, number> = {};
  const sql: SqlWorld = {
    world,
    random: new RandomStream(seed, STREAMS.clients),
    directory,
    initialFile,
    images: [],
    pace: random.hits(150) ? 1 : 10,
    slowPerMille: random.pick([0, 0, 20]),
    upgradingPerMille: random.hits(150) ? random.pick([300, 1_000]) : 0,
    count: (event) => counts[event] = (counts[event] ?? 0) + 1,
  };
  const machines: SqlMachine[] = [];
  const cluster = new SqlCluster({
    world,
    seed,
    nodes: random.hits(50) ? 5 : 3,
    regions: 1,
    clients: 0,
    autoJoin,
    createMachine: () => machines[machines.length] = new SqlMachine(sql),
    createWorkload: () => commandWorkload(() => [entryOf()], GROUP_CODEC),
  }, sql);
  // A run that favors a few kinds of operations has more conflicts between them.
  const weights = Object.values(OPERATION_WEIGHTS).map((it) => random.hits(250) ? 8 * it : it);
  for (let left = random.between(4, 12); left > 0; left--) cluster.startClient(weights);
  let violation: InvariantViolation | undefined;
  let faults: Faults | undefined;
  const commits = () => counts["operations committed"] ?? 0;
  try {
    const membership = new Membership(cluster);
    if (!random.hits(EARLY_FAULTS_PER_MILLE)) {
      await world.run(() => commits() > 0 || world.steps >= STARTUP_STEPS_MAX);
    }
    const end = world.steps + STEPS_MAX;
    const { injected } = faults = new Faults(cluster, membership, seed, only);
    await world.run(() =>
      (commits() >= COMMITS && injected.length >= FAULTS) || world.steps >= end
    );
    faults.end();
    cluster.isOver = true;
    world.speedUp();
    if (random.hits(RAFT_LIVENESS_PER_MILLE)) {
      const command = GROUP_CODEC.encode([entryOf()]);
      await checkBareMajority(cluster, command, random);
      await converge(cluster, command);
    }
    await commitOnEveryMember(cluster);
    await waitFor(cluster, () => cluster.unanswered);
    await checkContents(cluster);
  } catch (error) {
    violation = asViolation(error);
    world.log?.(violation.message);
  }
  const result = { traceHash: world.trace.digest(), steps: world.steps, counts: { ...counts } };
  for (const host of cluster.hosts.values()) host.crash(false);
  await world.external(() => Promise.all(machines.map((machine) => machine.dispose())));
  return { ...result, violation, faults: faults?.injected ?? [] };
}

/** Checks that the faults have left no member's scheduler, session or writer stuck. */
async function commitOnEveryMember(cluster: SqlCluster): Promise<void> {
  const [running, committed] = [new Set<Replica>(), new Set<Replica>()];
  await waitFor(cluster, () => {
    const left = membersOf(cluster.region(1)).filter((replica) => !committed.has(replica));
    for (const replica of left) {
      if (running.has(replica) || !cluster.isLive(replica)) continue;
      running.add(replica);
      cluster.perform(replica, "write skews", (response) => {
        running.delete(replica);
        if (response?.type === "committed") committed.add(replica);
      });
    }
    return left[0] && `${left[0].name} commits no transaction`;
  });
}

/** Checks that the members' files agree with each other, and with the history. */
async function checkContents(cluster: SqlCluster): Promise<void> {
  const region = cluster.region(1);
  const { commitIndex } = region.oracle;
  await waitFor(cluster, () => {
    const members = membersOf(region);
    const behind = members.find((replica) =>
      !cluster.isLive(replica) || machineOf(replica).isApplying ||
      replica.state.lastApplied() < commitIndex ||
      machineOf(replica).digest() !== machineOf(members[0]).digest()
    );
    return behind && `${behind.name} has not applied all writes`;
  });
  const textOf = (rows: ReadonlyMap<string, Uint8Array>) =>
    [...rows].map(([key, value]) => `${key} ${hashBytes(value)}`).sort().join();
  const contents = membersOf(region).map((replica) => {
    const { sqlite } = machineOf(replica);
    if (textOf(sqlite.sessionRows()) !== textOf(replica.state.sessionRows)) {
      violated("equal-state", `the file of ${replica.name} has other sessions than its node`);
    }
    const outcomes = sqlite.read(CONTENTS_SQL.map((sql) => ({ sql, args: [] })));
    return outcomes.map((outcome) => (outcome as Rows).values);
  });
  if (new Set(contents.map(String)).size > 1) violated("equal-state", "the members' rows differ");
  cluster.history.check(contents[0]);
}
