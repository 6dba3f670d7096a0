/** Tests `Node.whileLeader` on a manual clock. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { type ApplyBatch, type Leadership, StoppedError } from "../../../src/node/mod.ts";
import { ConfigError } from "../../../src/raft/mod.ts";
import { type ClusterOptions, ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { command, ListMachine } from "../../harness/list_machine.ts";

function withCluster(
  body: (cluster: ManualCluster) => Promise<void>,
  options: ClusterOptions = {},
): () => Promise<void> {
  return async () => withResource(await ManualCluster.open(options), body);
}

const untilAborted = ({ signal }: Leadership): Promise<unknown> => once(signal, "abort");

/** Registers a task on every node and returns its runs. */
function record(cluster: ManualCluster, task: (run: Leadership) => unknown = untilAborted) {
  const runs: (Leadership & { nodeId: number })[] = [];
  for (const [nodeId, node] of cluster.nodes) {
    node.whileLeader((run) => {
      runs.push({ ...run, nodeId });
      return task(run);
    });
  }
  return runs;
}

async function transfer(cluster: ManualCluster, from: number, to: number): Promise<void> {
  await cluster.complete(cluster.node(from).transferLeader(to));
  await cluster.ticks(1);
}

const errorsOf = ({ logger }: ManualCluster) => logger.lines.filter((line) => /^error/.test(line));

test(
  "a task runs only on the leader, and an isolated leader's run is aborted",
  withCluster(async (cluster) => {
    const runs = record(cluster);
    const first = await cluster.leader();
    await cluster.ticks(3);
    const { term } = cluster.node(first).status();
    assert.deepEqual(runs.map((run) => [run.nodeId, run.term]), [[first, term]]);
    assert.equal(runs[0].signal.aborted, false);
    cluster.isolate(first);
    const second = await cluster.leader(cluster.others(first));
    await cluster.until("the first run is aborted", () => runs[0].signal.aborted);
    assert.deepEqual(runs.map((run) => run.nodeId), [first, second]);
    assert.ok(runs[1].term > term);
  }),
);

test("a task waits until the entries of earlier terms are applied", () => {
  const gate = Promise.withResolvers<void>();
  let slowId = 0;
  const machine: ClusterOptions["machine"] = (state, nodeId) =>
    new class extends ListMachine {
      override async apply(batch: ApplyBatch) {
        if (nodeId === slowId) await gate.promise;
        return await super.apply(batch);
      }
    }(state);
  return withCluster(async (cluster) => {
    try {
      const first = await cluster.leader();
      [slowId] = cluster.others(first);
      const seen: number[] = [];
      cluster.node(slowId).whileLeader(() => seen.push(cluster.machine(slowId).lastApplied()));
      const { index } = await cluster.complete(cluster.node(first).propose(command("a")));
      await transfer(cluster, first, slowId);
      assert.equal(cluster.node(slowId).status().role, "leader");
      assert.deepEqual(seen, []);
      gate.resolve();
      await cluster.ticks(1);
      assert.deepEqual(seen, [index + 1]);
    } finally {
      gate.resolve();
    }
  }, { machine })();
});

test(
  "a re-elected leader waits for its previous run, and skips the terms that ended meanwhile",
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [other] = cluster.others(leader);
    const gate = Promise.withResolvers<void>();
    const runs = record(cluster, () => gate.promise);
    const terms = () => runs.filter(({ nodeId }) => nodeId === leader).map(({ term }) => term);
    const { term } = cluster.node(leader).status();
    await cluster.ticks(1);
    for (let round = 0; round < 2; round++) {
      await transfer(cluster, leader, other);
      await transfer(cluster, other, leader);
    }
    const before = terms();
    gate.resolve();
    await cluster.ticks(15);
    assert.deepEqual(before, [term]);
    assert.deepEqual(terms(), [term, term + 4]);
    assert.deepEqual(runs.map(({ signal }) => signal.aborted), [true, true, false]);
  }),
);

test(
  "a task that throws is reported, aborted and retried until leadership ends",
  withCluster(async (cluster) => {
    const leader = await cluster.leader();
    const runs = record(cluster, ({ term }) => {
      if (term === runs[0].term) throw new Error("no mail server");
    });
    await cluster.ticks(5);
    assert.equal(runs.length, 1);
    assert.equal(runs[0].signal.aborted, true);
    assert.match(errorsOf(cluster).join(), /leader task .* term \d+: no mail server/);
    await cluster.ticks(8);
    assert.deepEqual(runs.map(({ term }) => term), [runs[0].term, runs[0].term]);
    await transfer(cluster, leader, cluster.others(leader)[0]);
    await cluster.ticks(15);
    assert.equal(runs.filter(({ nodeId }) => nodeId === leader).length, 2);
  }),
);

test(
  "a task that throws a value without a string form is reported and retried",
  withCluster(async (cluster) => {
    await cluster.leader();
    const runs = record(cluster, () => Promise.reject(Object.create(null)));
    await cluster.until("the task is retried", () => runs.length === 2);
    assert.match(errorsOf(cluster).join(), /leader task .* a thrown object/);
  }),
);

test(
  "after an abort, cancellation errors are ignored and other errors are reported",
  withCluster(async (cluster) => {
    const node = cluster.node(await cluster.leader());
    const errors: unknown[] = [];
    const failure = new Error("cleanup failed");
    const endings = [
      ({ signal }: Leadership) => signal.throwIfAborted(),
      ({ signal }: Leadership) => node.read({ signal }),
      () => Promise.reject(failure),
    ];
    for (const end of endings) {
      const task = node.whileLeader((run) => untilAborted(run).then((): unknown => end(run)), {
        onError(error) {
          errors.push(error);
          throw new Error("no pager");
        },
      });
      await cluster.ticks(1);
      await task.stop();
    }
    await cluster.ticks(15);
    assert.deepEqual(errors, [failure]);
    assert.match(errorsOf(cluster).join(), /onError threw: no pager/);
  }),
);

test(
  "a stopping leader lets its task finish before the successor's starts",
  withCluster(async (cluster) => {
    const node = cluster.node(await cluster.leader());
    const gate = Promise.withResolvers<void>();
    const runs = record(cluster, () => gate.promise);
    await cluster.ticks(1);
    const stopped = node.stop();
    assert.equal(runs[0].signal.aborted, true);
    node.whileLeader(() => assert.fail("started during shutdown"));
    await cluster.ticks(3);
    const before = runs.length;
    gate.resolve();
    await stopped;
    await settle();
    assert.deepEqual([before, runs.length, errorsOf(cluster)], [1, 2, []]);
    assert.throws(() => node.whileLeader(() => {}), StoppedError);
  }),
);

test(
  "a task that awaits the node's shutdown delays it by the request timeout only",
  withCluster(async (cluster) => {
    const node = cluster.node(await cluster.leader());
    const start = cluster.clock.now();
    node.whileLeader(() => node.stop({ handoverMs: 0 }));
    await cluster.complete(node.stopped);
    assert.ok(cluster.clock.now() - start >= 500);
    assert.match(cluster.logger.lines.join(), /leader task is still running/);
  }, { node: { requestTimeoutMs: 500 } }),
);

test(
  "a state machine failure aborts the task",
  withCluster(async (cluster) => {
    const node = cluster.node(await cluster.leader());
    const runs = record(cluster);
    await cluster.ticks(1);
    cluster.machine(node.nodeId).apply = () => assert.fail("disk full");
    await assert.rejects(cluster.complete(node.propose(command("a"))), StoppedError);
    await node.stopped;
    assert.equal(runs[0].signal.aborted, true);
  }),
);

test(
  "a task follows the leadership of its own region, and ends when the member is removed from it",
  withCluster(async (cluster) => {
    const leader = await cluster.leader(undefined, 2);
    const node = cluster.node(leader);
    const [other] = cluster.others(leader);
    await cluster.leader();
    await cluster.complete(node.transferLeader(other, { regionId: 1 }));
    const signals: AbortSignal[][] = [[], []];
    for (const regionId of [1, 2]) {
      node.whileLeader(({ signal }) => signals[regionId - 1].push(signal), { regionId });
    }
    const aborted = () => signals.map((list) => list.map((signal) => signal.aborted));
    await cluster.ticks(1);
    assert.deepEqual(aborted(), [[], [false]]);
    await cluster.complete(cluster.node(other).remove(leader, { regionId: 2 }));
    await cluster.ticks(1);
    assert.deepEqual(aborted(), [[], [true]]);
  }, { regionIds: [1, 2] }),
);

test(
  "invalid arguments are rejected",
  withCluster(async (cluster) => {
    const node = cluster.node(await cluster.leader());
    assert.throws(() => node.whileLeader(undefined as never), ConfigError);
    assert.throws(() => node.whileLeader(() => {}, { retryMs: 0 }), ConfigError);
    assert.throws(() => node.whileLeader(() => {}, { regionId: 9 }), {
      name: "UnknownRegionError",
    });
  }),
);
