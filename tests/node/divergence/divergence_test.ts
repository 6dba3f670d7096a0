/** Detection, quarantine and rebuild on real nodes. The simulator adds faults and restarts. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { inspectSurvivor, restoreBackup } from "../../../src/api/backup.ts";
import { open } from "../../../src/embed/open/mod.ts";
import { Comparison } from "../../../src/node/divergence/comparison.ts";
import { Provenance } from "../../../src/node/divergence/provenance.ts";
import { Replacement } from "../../../src/node/divergence/replacement.ts";
import { json, type Node, type ReplicaCheck } from "../../../src/node/mod.ts";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import { TestCluster, type TestClusterOptions } from "../../../src/embed/testing/mod.ts";
import { MemorySnapshotStore } from "../../../src/storage/memory_snapshots.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";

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

const PATIENT = { timeoutMs: 60_000 };

const QUIET = { debug() {}, info() {}, warn() {}, error() {} };

const SUMS = { machine: ({ id }: { id: number }) => new Sum(id), commands: json(), logger: QUIET };

async function withSums(
  options: Partial<Omit<TestClusterOptions<Sum>, "machine">>,
  body: (cluster: TestCluster<Sum>) => Promise<void>,
): Promise<void> {
  await withResource(await TestCluster.open({ ...SUMS, allowDivergence: true, ...options }), body);
}

/** Replaces a method or getter, and returns a function that puts it back. */
function override(prototype: object, name: string, value: unknown): () => void {
  const original = Object.getOwnPropertyDescriptor(prototype, name)!;
  Object.defineProperty(prototype, name, { value });
  return () => void Object.defineProperty(prototype, name, original);
}

/** Runs `body` while the in-memory snapshot store cannot keep a replaced state. */
async function withoutKept<Result>(body: () => Promise<Result>): Promise<Result> {
  const restore = override(MemorySnapshotStore.prototype, "kept", undefined);
  try {
    return await body();
  } finally {
    restore();
  }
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
      const [finding] = other.node.status().divergences;
      assert.deepEqual([finding.peerId, finding.index, finding.isStopped], [id, index, true]);
      assert.match(finding.cause, /^the command threw on peer (\d), .*: .*refused by \1$/);
      const error = { code: "DIVERGED", message: new RegExp(`index ${index}:`) };
      await assert.rejects(node.propose({}), { ...error, mayHaveTakenEffect: false });
      await assert.rejects(node.backup({ stale: true }).next(), error);
      assert.throws(() => node.changes(), error);
      assert.equal((await changes.next()).value?.index, index);
      await assert.rejects(changes.next(), error);
      await until("it resigns", () => node.status().role !== "leader");

      await cluster.restart(id);
      await assert.rejects(cluster.member(id).node.read(), error);
      // The leader rejects a rebuild until it has heard from the restarted member.
      await until("the rebuild", () =>
        other.node.rebuild(id, { timeoutMs: 60_000 }).catch((error) => {
          assert.match(error.message, /none of that majority is available/);
          return false;
        }));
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
    withSums({ checkIntervalMs: 50, electionTick: 100 }, async (cluster) => {
      await cluster.member(1).node.propose({ driftsOn: [2] }, PATIENT);
      await reported(cluster.members, 1);
      // The difference is only a dispute until both other members have responded.
      await until("it stops", () => cluster.member(2).node.status().divergences[0].isStopped);
      await assert.rejects(cluster.member(2).node.read(), { code: "DIVERGED" });
      assert.equal(cluster.member(2).machine.sum, 3);
    }),
);

fullTest(
  "a leader finds that it differs even if a new check starts before each round",
  () =>
    withSums({ checkIntervalMs: 1, electionTick: 100 }, async (cluster) => {
      const { id, node } = await cluster.leader();
      const { report } = Comparison.prototype;
      const asked = new Map<Comparison, number>();
      // A member has a digest only when it is asked for the second time, as if it lagged.
      function lagging(this: Comparison, query: Parameters<typeof report>[0]) {
        const isFirst = (asked.get(this) ?? 0) < query.digestIndex;
        if (isFirst) asked.set(this, query.digestIndex);
        return { ...report.call(this, query), ...isFirst && { digest: "", hashing: true } };
      }
      const restores = [
        override(Comparison.prototype, "digestMs", 0),
        override(Comparison.prototype, "report", lagging),
      ];
      try {
        await node.propose({ driftsOn: [id] }, PATIENT);
        await reported(cluster.members, 1);
        assert.equal(node.status().divergences[0].peerId, id);
      } finally {
        for (const restore of restores) restore();
      }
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
        assert.match(node.status().problem!, /no independent majority/);
        await node.read();
      }
      const { node } = cluster.member(1);
      await assert.rejects(node.rebuild(1), { code: "CANNOT_REBUILD", message: /name it/ });
      await node.transferLeader(1, PATIENT);
      for (const id of [1, 2]) await node.rebuild(id, { ...PATIENT, source: 3 });
      await reported(cluster.members, 0);
      assert.deepEqual(cluster.members.map(({ machine }) => machine.sum), [1, 1, 1]);
    }),
);

const SHORT_LOG = {
  compaction: { entriesMax: 4, keepEntries: 0, laggingEntriesMax: 1 },
  // A slow sync must not change the leader: a running member could then need a snapshot too.
  electionTick: 30,
};

/** Proposes until a member that is down needs a snapshot. */
async function compactLog({ node }: TestCluster<Sum>["members"][number]): Promise<void> {
  const { lastIndex } = node.status();
  await until("the log is compacted", async () => {
    await node.propose({}, PATIENT);
    return node.status().firstIndex > lastIndex + 20;
  });
}

/** Restores a backup as a cluster of its own, and returns its sum. */
async function sumInBackup(file: string, replay = {}): Promise<number> {
  const [data, machine] = [mkdtempSync(`${file}.`), new Sum(1)];
  await restoreBackup({ from: file, data, id: 1, cluster: "copy", voters: [1], ...replay });
  const options = { id: 1, data, cluster: "copy", machine, commands: json(), logger: QUIET };
  const members = { 1: `127.0.0.1:${(await reservePorts(1))[0]}` };
  await withResource(
    await open({ ...options, members }),
    async (it) => void await it.read(PATIENT),
  );
  return machine.sum;
}

const stoppedIn = ({ divergences }: Pick<ReplicaCheck, "divergences">) =>
  divergences.filter(({ isStopped }) => isStopped).map(({ peerId }) => peerId);

fullTest(
  "a member that was seeded by a wrong leader does not outvote the correct one, even after restarts",
  () =>
    withSums(SHORT_LOG, async (cluster) => {
      const wrong = await cluster.leader();
      const [right, copy] = [wrong.id % 3 + 1, (wrong.id + 1) % 3 + 1];
      await cluster.stop(copy);
      await wrong.node.propose({ driftsOn: [wrong.id] }, PATIENT);
      await compactLog(wrong);
      await cluster.restart(copy);
      await cluster.member(copy).node.read(PATIENT);
      assert.equal(cluster.member(copy).machine.sum, wrong.machine.sum);
      await cluster.restart(copy);
      const { node, machine } = cluster.member(right);
      await node.checkReplicas(PATIENT);
      await reported(cluster.members, 3);
      assert.deepEqual(stoppedIn(await node.checkReplicas(PATIENT)), []);

      const { sum } = machine;
      for (const id of [wrong.id, copy]) await node.rebuild(id, { ...PATIENT, source: right });
      await reported(cluster.members, 0);
      assert.deepEqual(cluster.members.map(({ machine }) => machine.sum), [sum, sum, sum]);
    }),
);

fullTest(
  "a copy votes on its own once an independent member has confirmed its state",
  () =>
    withSums(SHORT_LOG, async (cluster) => {
      const leader = await cluster.leader();
      const [other, copy] = [leader.id % 3 + 1, (leader.id + 1) % 3 + 1];
      await cluster.stop(copy);
      await compactLog(leader);
      await cluster.restart(copy);
      await cluster.member(copy).node.read(PATIENT);
      await leader.node.checkReplicas(PATIENT);
      await leader.node.propose({ driftsOn: [other] }, PATIENT);
      assert.deepEqual(stoppedIn(await leader.node.checkReplicas(PATIENT)), [other]);
    }),
);

fullTest(
  "the snapshot of a disputed leader replaces a state only for the quorum, and after it is kept",
  () =>
    withSums(SHORT_LOG, async (cluster) => {
      const leader = await cluster.leader();
      const [other, down] = [leader.id % 3 + 1, (leader.id + 1) % 3 + 1];
      await cluster.member(down).node.propose({}, PATIENT);
      await cluster.stop(down);
      await leader.node.propose({ driftsOn: [leader.id] }, PATIENT);
      await leader.node.checkReplicas(PATIENT);
      await reported([leader], 2);
      await compactLog(leader);
      await cluster.restart(down);
      const { node, machine, data } = cluster.member(down);
      await until("it refuses", () => /state is disputed/.test(node.status().problem ?? ""));
      assert.equal(machine.sum, 1);

      await cluster.stop(other);
      await node.read(PATIENT);
      assert.equal(machine.sum, leader.machine.sum);
      assert.equal(readdirSync(join(data, "replaced")).length, 1);
    }),
);

fullTest(
  "a disputed member that has taken the leader's state cannot be a source, even after a restart",
  () =>
    withSums(SHORT_LOG, async (cluster) => {
      const leader = await cluster.leader();
      const [other, displaced] = [leader.id % 3 + 1, (leader.id + 1) % 3 + 1];
      await leader.node.propose({ driftsOn: [leader.id, other] }, PATIENT);
      await leader.node.checkReplicas(PATIENT);
      await reported(cluster.members, 3);
      await cluster.stop(displaced);
      await compactLog(leader);
      await cluster.stop(other);
      // A transfer that fails after the backup has replaced nothing.
      let isKept = false;
      const fail = () => (isKept = true, Promise.reject(new Error("full")));
      const undo = override(Provenance.prototype, "add", fail);
      try {
        const { node } = await cluster.restart(displaced);
        await until("the state is kept", () => isKept);
        await assert.rejects(
          node.rebuild(leader.id, { source: displaced, timeoutMs: 1 }),
          ({ message }) => !/cannot be the source/.test(message),
        );
      } finally {
        undo();
      }
      const refusal = { code: "CANNOT_REBUILD", message: /cannot be the source.*`replaced`/ };
      for (let start = 0; start < 2; start++) {
        if (start > 0) await cluster.restart(displaced);
        const { node, machine } = cluster.member(displaced);
        await node.read(PATIENT);
        assert.equal(machine.sum, leader.machine.sum);
        await assert.rejects(node.rebuild(leader.id, { source: displaced }), refusal);
        await assert.rejects(leader.node.rebuild(leader.id, { source: displaced }), refusal);
      }
    }),
);

fullTest(
  "a stopped member that is far behind keeps its state, and then completes a quorum",
  () =>
    withSums(SHORT_LOG, async (cluster) => {
      const leader = await cluster.leader();
      const [other, wrong] = [leader.id % 3 + 1, (leader.id + 1) % 3 + 1];
      await leader.node.propose({ throwsOn: [wrong] }, PATIENT);
      await reported(cluster.members, 1);
      await cluster.stop(wrong);
      await compactLog(leader);
      await cluster.stop(other);
      await cluster.restart(wrong);
      await until("a write commits", () => leader.node.propose({}).then(() => true, () => false));
      const { node, data } = cluster.member(wrong);
      assert.equal(readdirSync(join(data, "replaced")).length, 1);
      await assert.rejects(node.read(PATIENT), { code: "DIVERGED" });

      // It would now copy the majority's state, which the operator means to replace.
      const refusal = { code: "CANNOT_REBUILD", message: /cannot be the source.*`replaced`/ };
      await assert.rejects(node.rebuild(leader.id, { source: wrong }), refusal);
      await cluster.restart(wrong);
      await until("a write commits", () => leader.node.propose({}).then(() => true, () => false));
      await assert.rejects(leader.node.rebuild(leader.id, { source: wrong }), refusal);
    }),
);

fullTest(
  "two members that run a newer release do not outvote the one that runs the cluster's version",
  () =>
    withSums({}, async (cluster) => {
      for (const id of [1, 2]) await cluster.restart(id, { version: 1 });
      const { node } = cluster.member(3);
      await node.propose({ throwsOn: [1, 2] }, PATIENT);
      await reported(cluster.members, 3);
      assert.deepEqual(stoppedIn(node.status()), []);
      assert.equal((await node.propose({}, PATIENT)).result, 2);
    }),
);

fullTest(
  "a finding survives a restart of all members, and the rebuild keeps the replaced state",
  () =>
    withSums({}, async (cluster) => {
      await cluster.member(2).node.propose({ driftsOn: [2] }, PATIENT);
      assert.deepEqual(stoppedIn(await cluster.member(1).node.checkReplicas(PATIENT)), [2]);
      await reported(cluster.members, 1);
      const directories = cluster.members.map(({ data }) => data);
      for (const id of [1, 2, 3]) await cluster.stop(id);
      const warned = directories.map((data) =>
        /has diverged/.test(`${inspectSurvivor(data).notes}`)
      );
      assert.deepEqual(warned, [false, true, false]);
      await Promise.all([1, 2, 3].map((id) => cluster.restart(id)));
      await reported(cluster.members, 1);
      await assert.rejects(cluster.member(2).node.read(), { code: "DIVERGED" });

      const { node } = cluster.member(3);
      const [{ keptAt }] = await Promise.all([node.rebuild(2, PATIENT), node.rebuild(2, PATIENT)]);
      assert.equal(cluster.member(2).machine.sum, 1);
      assert.equal(dirname(keptAt), join(cluster.member(2).data, "replaced"));
      await assert.rejects(node.rebuild(2, PATIENT), { code: "CANNOT_REBUILD" });
      assert.equal(await sumInBackup(keptAt), 3);
      const { index: toIndex } = await node.propose({}, PATIENT);
      await node.propose({}, PATIENT);
      const { data: survivor } = cluster.member(3);
      await cluster.stop(3);
      assert.equal(await sumInBackup(keptAt, { from: { url: keptAt, survivor }, toIndex }), 4);
    }),
);

fullTest(
  "the operator can overrule a majority by naming the stopped member as the source",
  () =>
    withSums({}, async (cluster) => {
      const { node } = cluster.member(1);
      await node.propose({ throwsOn: [1, 2] }, PATIENT).catch(() => {});
      await reported(cluster.members, 1);
      await node.propose({}, PATIENT);
      for (const id of [1, 2]) await node.rebuild(id, { ...PATIENT, source: 3 });
      await reported(cluster.members, 0);
      assert.deepEqual(cluster.members.map(({ machine }) => machine.sum), [2, 2, 2]);
    }),
);

fullTest(
  "a rebuild fails, and replaces nothing, if the member cannot keep its state",
  () =>
    withSums({}, async (cluster) => {
      const [{ node }, victim] = [cluster.member(1), cluster.member(2)];
      await victim.node.propose({ driftsOn: [2] }, PATIENT);
      await node.checkReplicas(PATIENT);
      const obstacle = join(victim.data, "replaced");
      writeFileSync(obstacle, "");
      await assert.rejects(node.rebuild(2, PATIENT), {
        code: "CANNOT_REBUILD",
        message: /replaced/,
      });
      assert.equal(victim.machine.sum, 3);
      assert.deepEqual(stoppedIn(node.status()), [2]);
      rmSync(obstacle);
      await node.rebuild(2, PATIENT);
      assert.equal(victim.machine.sum, 1);
    }),
);

test("a stopped member stores entries again after each failed rebuild", async () => {
  const memory = (id: number) => ({ machine: new Sum(id), commands: json() });
  await withResource(await ManualCluster.open({ memory }), async (cluster) => {
    const node = cluster.node(1) as Node<unknown>;
    await cluster.complete(node.propose({ throwsOn: [2] }));
    await cluster.until("it stops", () => stoppedIn(node.status()).includes(2));
    for (let attempt = 0; attempt < 5; attempt++) {
      await assert.rejects(
        withoutKept(() => cluster.complete(node.rebuild(2, PATIENT))),
        /implement `keep`/,
      );
      const { index } = await cluster.complete(node.propose({}, PATIENT));
      await cluster.until("it catches up", () => cluster.node(2).status().commitIndex >= index);
    }
  });
});

fullTest(
  "a member that was rebuilt receives another snapshot when it loses its state",
  () =>
    withSums({}, async (cluster) => {
      const [{ node }, { data }] = [cluster.member(1), cluster.member(2)];
      await node.propose({}, PATIENT);
      await node.rebuild(2, { ...PATIENT, source: 1 });
      await cluster.stop(2);
      rmSync(join(data, "snapshots"), { recursive: true });
      const restarted = await cluster.restart(2);
      await until("it has the state", () => restarted.machine.sum === 1);
    }),
);

fullTest(
  "a repeated rebuild saves the state again if the earlier copy was deleted",
  () =>
    withSums({}, async (cluster) => {
      const [{ node }, victim] = [cluster.member(1), cluster.member(2)];
      await victim.node.propose({ driftsOn: [2] }, PATIENT);
      await node.checkReplicas(PATIENT);
      const undo = override(Provenance.prototype, "add", () => Promise.reject(new Error("full")));
      await assert.rejects(node.rebuild(2, PATIENT).finally(undo), /full/);
      rmSync(join(victim.data, "replaced"), { recursive: true });
      assert.equal(await sumInBackup((await node.rebuild(2, PATIENT)).keptAt), 3);
    }),
);

for (const [name, sum, files] of [["the same state once", 3, 1], ["both states", 7, 2]] as const) {
  fullTest(
    `a member that restarts between attempts to rebuild it keeps ${name}`,
    () =>
      withSums({}, async (cluster) => {
        const [{ node }, victim] = [cluster.member(1), cluster.member(2)];
        await victim.node.propose({ driftsOn: [2] }, PATIENT);
        await node.checkReplicas(PATIENT);
        const undo = override(Provenance.prototype, "add", () => Promise.reject(new Error("full")));
        await assert.rejects(node.rebuild(2, PATIENT).finally(undo), /full/);
        const { machine } = await cluster.restart(2);
        await until("the replay", () => machine.sum === 3);
        // Another release may replay the same entries to another state.
        machine.sum = sum;
        let keptAt = "";
        // The leader rejects a rebuild until it has heard from the restarted member.
        await until("the rebuild", () =>
          node.rebuild(2, PATIENT).then((it) => keptAt = it.keptAt, () => false));
        assert.equal(readdirSync(join(victim.data, "replaced")).length, files);
        assert.equal(await sumInBackup(keptAt), sum);
      }),
  );
}

fullTest(
  "a rebuild names the original state if its target restarts before it has reported success",
  () =>
    withSums({}, async (cluster) => {
      const [{ node }, victim] = [cluster.member(1), cluster.member(2)];
      await victim.node.propose({ driftsOn: [2] }, PATIENT);
      await node.checkReplicas(PATIENT);
      const undo = override(Replacement.prototype, "outcome", undefined);
      const rebuild = node.rebuild(2, PATIENT);
      await until("it is restored", () => victim.machine.sum === 1);
      await cluster.stop(2).finally(undo);
      await cluster.restart(2);
      assert.equal(await sumInBackup((await rebuild).keptAt), 3);
    }),
);

test("a stopped member stays stopped after a restart on a storage without a directory", async () => {
  const memory = (id: number) => ({ machine: new Sum(id), commands: json() });
  await withResource(await ManualCluster.open({ memory }), async (cluster) => {
    const node = cluster.node(1) as Node<unknown>;
    await cluster.complete(node.propose({ throwsOn: [2] }));
    await cluster.until("it stops", () => stoppedIn(cluster.node(2).status()).includes(2));
    await cluster.crash(2);
    cluster.isolate(2);
    const restarted = await cluster.start(2);
    await assert.rejects(restarted.backup({ stale: true }).next(), { code: "DIVERGED" });
    cluster.network.heal();
    await cluster.complete(node.read());
    await assert.rejects(withoutKept(() => cluster.complete(restarted.rebuild(2))), {
      message: /implement `keep`/,
    });
    await assert.rejects(restarted.read(), { code: "DIVERGED" });
  });
});

fullTest("a removed member leaves no finding", () =>
  withSums({}, async (cluster) => {
    const { node } = cluster.member(1);
    await node.propose({ driftsOn: [2] }, PATIENT);
    assert.deepEqual(stoppedIn(await node.checkReplicas(PATIENT)), [2]);
    await node.remove(2, PATIENT);
    await reported([cluster.member(1), cluster.member(3)], 0);
  }));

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
    if (query.urgent && result.peerId === 1) polls.own++;
    if (query.urgent && result.hashing) polls.hashing++;
    return result;
  };
  const options = { machine, commands: json(), logger: QUIET, electionTick: 100 };
  try {
    await withResource(
      await TestCluster.open({ ...options, allowDivergence: true }),
      async (cluster) => {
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
      },
    );
  } finally {
    isHashing = false;
    Comparison.prototype.report = report;
  }
});

fullTest("a check finds a row that was changed behind a SqliteMachine", async () => {
  const machine = ({ data }: { data: string }) => new SqliteMachine({ path: join(data, "app.db") });
  await withResource(
    await TestCluster.open({ machine, logger: QUIET, allowDivergence: true }),
    async (cluster) => {
      const [{ node }, { data }] = [cluster.member(1), cluster.member(2)];
      await Database.of(node).migrate([
        "CREATE TABLE users (name); INSERT INTO users VALUES ('ada')",
      ]);
      await cluster.member(2).node.read();
      assert.deepEqual((await node.checkReplicas()).divergences, []);
      await cluster.stop(2, { handoverMs: 1_000 });
      const database = new DatabaseSync(join(data, "app.db"));
      database.exec("UPDATE users SET name = 'eve'");
      database.close();
      const victim = Database.of((await cluster.restart(2)).node);
      assert.deepEqual(await victim.all("SELECT * FROM users"), [{ name: "eve" }]);
      const { index, divergences } = await node.checkReplicas();
      assert.deepEqual(divergences.map(({ recordedAt: _, ...finding }) => finding), [
        {
          peerId: 2,
          index,
          isStopped: true,
          differsFrom: [1, 3],
          cause: 'the rows differ in table "users"',
        },
      ]);
      await assert.rejects(victim.all("SELECT * FROM users"), { code: "DIVERGED" });
      await victim.node.rebuild(2, { timeoutMs: 60_000 });
      assert.deepEqual(await victim.all("SELECT * FROM users"), [{ name: "ada" }]);
      const after = await node.checkReplicas();
      assert.deepEqual([after.divergences, after.unchecked], [[], []]);
    },
  );
});

test("a preferred member that has diverged leads again only after its rebuild", async () => {
  const opened = ManualCluster.open({
    started: [1, 2],
    memory: (id) => ({ machine: new Sum(id), commands: json() }) as never,
  });
  await withResource(await opened, async (cluster) => {
    const preferred = await cluster.start(3, { leaderPriority: 1 });
    const leads = () => preferred.status().role === "leader";
    await cluster.until("it leads", leads);
    await cluster.complete(cluster.node(1).propose({ throwsOn: [3] } as never));
    await cluster.until("it resigns", () => !leads());
    const leader = cluster.node(await cluster.leader());
    const { term } = leader.status();
    await cluster.ticks(80);
    assert.deepEqual([leader.status().term, leader.status().preferredLeader?.reason], [
      term,
      "unhealthy",
    ]);
    const source = 3 - leader.status().peerId;
    await cluster.complete(leader.rebuild(3, { source, ...PATIENT }));
    await cluster.until("it leads again", leads);
  });
});
