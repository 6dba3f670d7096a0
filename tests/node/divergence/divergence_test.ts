/** Detection, quarantine and rebuild on real nodes. The simulator adds faults and restarts. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { Comparison } from "../../../src/node/divergence/comparison.ts";
import { json, type Node } from "../../../src/node/mod.ts";
import { SqliteMachine } from "../../../src/sqlite/mod.ts";
import { TestCluster, type TestClusterOptions } from "../../../src/testing/mod.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { withResource } from "../support/cluster.ts";

/** Adds numbers. A command can name the members on which it throws, or adds its own ID. */
class Sum {
  sum = 0;
  digestFormat: string | undefined;
  readonly #id: number;
  constructor(id: number) {
    this.#id = id;
  }
  apply({ throwsOn = [], driftsOn = [] }: { throwsOn?: number[]; driftsOn?: number[] }) {
    if (throwsOn.includes(this.#id)) throw new Error(`refused by ${this.#id}`);
    return this.sum += driftsOn.includes(this.#id) ? 1 + this.#id : 1;
  }
  digest = () => String(this.sum);
  snapshot = () => json().encode(this.sum);
  restore = (state: Uint8Array) => void (this.sum = json<number>().decode(state));
}

const QUIET = { debug() {}, info() {}, warn() {}, error() {} };

async function withSums(
  options: Partial<Omit<TestClusterOptions<Sum>, "machine">>,
  body: (cluster: TestCluster<Sum>) => Promise<void>,
): Promise<void> {
  const machine = ({ id }: { id: number }) => new Sum(id);
  const defaults = { machine, commands: json(), logger: QUIET };
  await withResource(await TestCluster.open({ ...defaults, ...options }), body);
}

function reported(members: readonly { node: Pick<Node, "status"> }[], count: number) {
  return until(
    `all members report ${count} divergences`,
    () => members.every(({ node }) => node.status().divergences.length === count),
  );
}

fullTest(
  "a leader on which one command has another outcome stops until it is rebuilt",
  () =>
    withSums({ quiesce: true }, async (cluster) => {
      const { id, node } = await cluster.leader();
      const other = cluster.member(id % 3 + 1);
      await assert.rejects(node.propose({ throwsOn: [1, 2, 3] }), { code: "APPLY" });
      const changes = node.changes();
      const { index } = await node.propose({ throwsOn: [1, 2, 3].filter((it) => it !== id) });
      await reported(cluster.members, 1);
      assert.deepEqual(other.node.status().divergences, [{ peerId: id, index, isStopped: true }]);
      const error = { code: "DIVERGED", message: new RegExp(`index ${index}:`) };
      await assert.rejects(node.propose({}), { ...error, mayHaveTakenEffect: false });
      await assert.rejects(node.backup({ stale: true }).next(), error);
      assert.throws(() => node.changes(), error);
      assert.equal((await changes.next()).value?.index, index);
      await assert.rejects(changes.next(), error);
      await until("it resigns", () => node.status().role !== "leader");

      await cluster.restart(id);
      await assert.rejects(cluster.member(id).node.read(), error);
      await other.node.rebuild(id, { timeoutMs: 60_000 });
      await cluster.member(id).node.read();
      assert.equal(cluster.member(id).machine.sum, 0);
      await cluster.member(id).node.changes().return!();
      await reported(cluster.members, 0);
      await cluster.restart(id);
      await cluster.member(id).node.read({ timeoutMs: 60_000 });
    }),
);

fullTest(
  "a periodic check finds a member whose state differs",
  () =>
    withSums({ checkIntervalMs: 50 }, async (cluster) => {
      await cluster.member(1).node.propose({ driftsOn: [2] });
      await reported(cluster.members, 1);
      await assert.rejects(cluster.member(2).node.read(), { code: "DIVERGED" });
      assert.equal(cluster.member(2).machine.sum, 3);
    }),
);

fullTest(
  "without a majority, all members report the difference and keep serving",
  () =>
    withSums({ electionTick: 100 }, async (cluster) => {
      await cluster.member(1).node.propose({ driftsOn: [1, 2] });
      await cluster.member(1).node.checkReplicas();
      await reported(cluster.members, 3);
      for (const { node } of cluster.members) {
        assert.match(node.status().problem!, /no majority/);
        await node.read();
      }
      await cluster.member(3).node.transferLeader(3, { timeoutMs: 60_000 });
      for (const id of [1, 2]) await cluster.member(3).node.rebuild(id, { timeoutMs: 60_000 });
      await reported(cluster.members, 0);
      assert.deepEqual(cluster.members.map(({ machine }) => machine.sum), [1, 1, 1]);
    }),
);

fullTest(
  "a member that receives the leader's snapshot does not decide a difference",
  () =>
    withSums(
      { compaction: { entriesMax: 4, keepEntries: 0, laggingEntriesMax: 1 } },
      async (cluster) => {
        const options = { timeoutMs: 60_000 };
        const { id, node } = await cluster.leader();
        const [right, down] = [cluster.member(id % 3 + 1), (id + 1) % 3 + 1];
        await cluster.stop(down);
        await node.propose({ driftsOn: [id] }, options);
        await node.checkReplicas(options);
        await reported([{ node }, right], 2);
        await until("the log is compacted", async () => {
          const { index } = await node.propose({}, options);
          return index > 50 && node.status().firstIndex > 20;
        });
        await cluster.restart(down);
        await cluster.member(down).node.read(options);
        assert.equal(cluster.member(down).machine.sum, cluster.member(id).machine.sum);
        const { divergences } = await node.checkReplicas(options);
        assert.deepEqual(divergences.map(({ isStopped }) => isStopped), [false, false]);

        await node.transferLeader(right.id, options);
        await right.node.rebuild(id, options);
        await until("the copy is outvoted", async () => {
          const { divergences } = await right.node.checkReplicas(options);
          return divergences.length === 1 && divergences[0].peerId === down &&
            divergences[0].isStopped;
        });
      },
    ),
);

fullTest(
  "digests of different application versions are not compared",
  () =>
    withSums({}, async (cluster) => {
      await cluster.restart(3, { version: 1 });
      cluster.member(3).machine.digest = () => "another format";
      const { node } = cluster.member(3);
      await node.propose({}, { timeoutMs: 60_000 });
      const { divergences, unchecked } = await node.checkReplicas();
      assert.deepEqual([divergences, unchecked], [[], [3]]);
    }),
);

fullTest("a check awaits a member that goes silent while it is hashing", async () => {
  let isHashing = true;
  const machine = ({ id }: { id: number }) =>
    Object.assign(new Sum(id), {
      *digestChunks() {
        while (id === 3 && isHashing) yield "";
      },
    });
  // Counts the polls of the check on member 1, and those that found member 3 hashing.
  const polls = { own: 0, hashing: 0 };
  const { report } = Comparison.prototype;
  Comparison.prototype.report = function (query) {
    const result = report.call(this, query);
    if (query.urgent && result.verdict!.peerId === 1) polls.own++;
    if (query.urgent && result.hashing) polls.hashing++;
    return result;
  };
  const options = { machine, commands: json(), logger: QUIET, electionTick: 100 };
  try {
    await withResource(await TestCluster.open(options), async (cluster) => {
      const { node } = cluster.member(1);
      await node.transferLeader(1, { timeoutMs: 60_000 });
      let hasEnded = false;
      const check = node.checkReplicas({ timeoutMs: 60_000 }).finally(() => hasEnded = true);
      await until("it is seen hashing", () => polls.hashing > 10);
      cluster.partition([1, 2], [3]);
      const { own } = polls;
      await until("it misses polls", () => hasEnded || polls.own > own + 1);
      cluster.heal();
      isHashing = false;
      assert.deepEqual((await check).unchecked, []);
    });
  } finally {
    isHashing = false;
    Comparison.prototype.report = report;
  }
});

fullTest("a check finds a row that was changed behind a SqliteMachine", async () => {
  const machine = ({ data }: { data: string }) =>
    new SqliteMachine({
      path: join(data, "app.db"),
      schema: "CREATE TABLE users (name)",
      apply: (db, name: string) => db.run("INSERT INTO users VALUES (?)", name),
    });
  await withResource(await TestCluster.open({ machine, logger: QUIET }), async (cluster) => {
    const [{ node }, victim] = [cluster.member(1), cluster.member(2)];
    await victim.node.propose("ada");
    assert.deepEqual((await node.checkReplicas()).divergences, []);
    const database = new DatabaseSync(join(victim.data, "app.db"));
    database.exec("UPDATE users SET name = 'eve'");
    database.close();
    const { index, divergences } = await node.checkReplicas();
    assert.deepEqual(divergences, [{ peerId: 2, index, isStopped: true }]);
    assert.deepEqual(victim.machine.db.all("SELECT * FROM users"), [{ name: "eve" }]);
    await victim.node.rebuild(2, { timeoutMs: 60_000 });
    assert.deepEqual(victim.machine.db.all("SELECT * FROM users"), [{ name: "ada" }]);
    const after = await node.checkReplicas();
    assert.deepEqual([after.divergences, after.unchecked], [[], []]);
  });
});
