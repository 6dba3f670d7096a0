import assert from "node:assert/strict";
import { test } from "node:test";
import { SESSION_LIMITS } from "../../../src/node/mod.ts";
import { createConfState, createEntry } from "../../../src/raft/mod.ts";
import { RandomStream } from "../../../src/sim/world/random.ts";
import { Cluster } from "../../../src/sim/cluster/cluster.ts";
import { converge } from "../../../src/sim/checks/convergence.ts";
import { drawEnvironment } from "../../../src/sim/world/random_environment.ts";
import { Faults } from "../../../src/sim/faults/faults.ts";
import { KvMachine } from "../../../src/sim/workload/kv_machine.ts";
import { KvWorkload } from "../../../src/sim/workload/kv_workload.ts";
import type { Workload } from "../../../src/sim/workload/machine.ts";
import { Membership } from "../../../src/sim/faults/membership.ts";
import { RegionOracle } from "../../../src/sim/checks/region_oracle.ts";
import { SessionOracle } from "../../../src/sim/checks/session_oracle.ts";
import { Coverage } from "../../../src/sim/world/coverage.ts";
import { cutLinks } from "../../../src/sim/cluster/network.ts";
import { World } from "../../../src/sim/world/world.ts";

const SEED = 1;
const STEPS_MAX = 20_000;

const createWorkload = (): Workload => new KvWorkload() as unknown as Workload;

const WRITE = new KvWorkload().encode({
  compare: [],
  then: [{ type: "put", key: 1, value: 1 }],
  else: [],
});

/** Returns a three-node cluster with an operator but no clients or faults. */
function quietCluster(): Cluster {
  const drawn = drawEnvironment(new RandomStream(SEED, 0), {
    intervalUs: Infinity,
    lossPerMille: 0,
  });
  const world = new World({
    ...drawn,
    tickUs: 10_000,
    electionTick: 8,
    heartbeatTick: 1,
    usesSessions: false,
    limits: {},
    delayMinUs: 300,
    delayMaxUs: 1_500,
    duplicatePerMille: 0,
    diskMinUs: 200,
    diskMaxUs: 1_500,
    turnMaxUs: 0,
    compaction: {},
  });
  const createMachine = (): KvMachine => new KvMachine();
  const parts = { world, seed: SEED, nodes: 3, regions: 1, clients: 0 };
  const cluster = new Cluster({ ...parts, createMachine, createWorkload });
  new Faults(cluster, new Membership(cluster), SEED, undefined);
  return cluster;
}

async function find<T>({ world }: Cluster, probe: () => T | undefined | false): Promise<T> {
  const end = world.steps + STEPS_MAX;
  let found: T | undefined | false;
  await world.run(() => (found = probe()) !== undefined && found !== false || world.steps >= end);
  return found || assert.fail(`condition not met within ${STEPS_MAX} steps: ${probe}`);
}

test("a replaced voter keeps running until its vote is no longer needed", async () => {
  const cluster = quietCluster();
  const membership = new Membership(cluster);
  const region = cluster.region(1);
  const { oracle } = region;
  const leader = await find(cluster, () => cluster.leaderOf(region));
  await find(cluster, () => leader.peer!.lastApplied > 1);
  membership.addLearner(cluster.leaderOf(region)!, membership.fresh(region).peerId);
  const [learner] = await find(cluster, () => {
    const { learners } = oracle.configuration;
    return learners.length > 0 && region.replicas.get(learners[0])!.durable.lastIndex > 0 &&
      learners;
  });
  const leaving = [...region.replicas.values()].find(({ peerId }) =>
    oracle.configuration.voters.includes(peerId) && peerId !== leader.peerId
  )!;
  membership.swap(region, leader, leaving.peerId, learner);
  await find(cluster, () => leaving.peer!.isRemoved(leaving.peerId));
  assert.equal(leaving.peer!.hasLeft(leaving.peerId), false);
  // Keep the nodes partitioned for a long time.
  const { hosts, network, world } = cluster;
  const ids = [...hosts.keys()];
  const links = ids.flatMap((id) => cutLinks([id], ids.filter((other) => other > id), "both"));
  for (const [from, to] of links) network.link(from, to).cuts++;
  const end = world.now + 10 * world.environment.electionTick * world.environment.tickUs;
  await world.run(() => world.now >= end);
  assert.equal(cluster.isLive(leaving), true);
  for (const [from, to] of links) network.link(from, to).cuts--;
  await converge(cluster, WRITE);
  await find(cluster, () => !cluster.isLive(leaving));
  assert.equal(oracle.configuration.votersOutgoing.length, 0);
});

test("a member that was down while all others were replaced catches up without a restart", async () => {
  const cluster = quietCluster();
  const membership = new Membership(cluster);
  const region = cluster.region(1);
  const { oracle } = region;
  const first = await find(cluster, () => cluster.leaderOf(region));
  await find(cluster, () => first.peer!.lastApplied > 1);
  const [away, other] = [...region.replicas.values()].filter((replica) => replica !== first);
  const cutOff = cluster.hostOf(away);
  const cuts: (readonly [number, number])[] = [];
  const cutFrom = (ids: readonly number[]): void => {
    const links = cutLinks([cutOff.id], ids, "both");
    for (const [from, to] of links) cluster.network.link(from, to).cuts++;
    cuts.push(...links);
  };
  cutFrom([first.nodeId, other.nodeId]);
  for (const leaving of [other, first]) {
    membership.addLearner(cluster.leaderOf(region)!, membership.fresh(region).peerId);
    cutFrom([cluster.hosts.size]);
    const learner = await find(cluster, () => {
      const [id] = oracle.configuration.learners;
      return id !== undefined && region.replicas.get(id)!.durable.lastIndex > 0 && id;
    });
    // The leader drops a change until it has applied the previous one, such as a record update.
    await find(
      cluster,
      () => first.peer!.isSettled && first.peer!.lastApplied === first.durable.lastIndex,
    );
    membership.swap(region, cluster.leaderOf(region)!, leaving.peerId, learner);
    await find(cluster, () => cluster.hostOf(leaving).isLost);
  }
  const { incarnation } = cutOff;
  for (const [from, to] of cuts) cluster.network.link(from, to).cuts--;
  await converge(cluster, WRITE);
  assert.equal(oracle.configuration.voters.includes(away.peerId), true);
  assert.equal(cutOff.incarnation, incarnation);
});

test("a change is open until it is applied, replaced, or a later term has committed anything", () => {
  const voters = createConfState({ voters: [1, 2, 3] });
  const oracle = new RegionOracle(1, voters, new SessionOracle(new Coverage(), SESSION_LIMITS));
  const writeChange = (index: number, term: number) =>
    oracle.written(createEntry({ index, term, type: "conf-change-v2" }), term);
  const commit = (index: number, term: number): void => {
    oracle.written(createEntry({ index, term }), term);
    oracle.commits(index, term);
  };
  assert.equal(oracle.hasOpenChange, false);
  writeChange(4, 2);
  assert.equal(oracle.hasOpenChange, true);
  commit(2, 1);
  assert.equal(oracle.hasOpenChange, true);
  commit(3, 2);
  assert.equal(oracle.hasOpenChange, true, "its own leader may commit it next");
  oracle.commits(4, 2);
  assert.equal(oracle.hasOpenChange, true, "it is not applied yet");
  oracle.configured(4, voters);
  assert.equal(oracle.hasOpenChange, false);
  writeChange(7, 2);
  writeChange(6, 3);
  commit(5, 3);
  assert.equal(oracle.hasOpenChange, true, "a change from the later term is pending");
  commit(6, 4);
  assert.equal(oracle.hasOpenChange, false);
});
