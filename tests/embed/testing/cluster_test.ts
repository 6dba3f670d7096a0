/** Tests the in-process cluster. A slow machine may change the leader at any time. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { json, TimedOutError } from "../../../mod.ts";
import { Database, SqliteMachine } from "../../../src/api/sqlite.ts";
import {
  TestCluster,
  type TestClusterOptions,
  type TestMachine,
  type TestMember,
} from "../../../src/embed/testing/mod.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS, until } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";
import { FileNames, MemoryNames } from "./machines.ts";

const OPTIONS = { requestTimeoutMs: TIMEOUT_MS, timeoutMs: TIMEOUT_MS };
const MEMORY = { ...OPTIONS, machine: () => new MemoryNames(), commands: json<string>() };
const SQL = {
  ...OPTIONS,
  machine: ({ data }: { data: string }) => new SqliteMachine({ path: `${data}/app.db` }),
};
const NAMES = "CREATE TABLE names (name TEXT UNIQUE)";

async function survivesFaults<Machine extends TestMachine>(
  options: TestClusterOptions<Machine>,
  namesOf: (member: TestMember<Machine>) => unknown[] | Promise<unknown[]>,
  add = ({ node }: TestMember<Machine>, name: string): Promise<unknown> =>
    node.propose(name as never),
): Promise<void> {
  await withResource(await TestCluster.open(options), async (cluster) => {
    const write = async (name: string) => {
      const leader = await cluster.leader();
      await add(leader, name);
      return leader;
    };
    const stopped = await write("a");
    await cluster.stop(stopped.id);
    assert.equal(cluster.members.length, 2);
    await write("b");
    assert.notEqual((await cluster.restart(stopped.id)).machine, stopped.machine);
    const isolated = await cluster.leader();
    cluster.partition([isolated.id]);
    assert.notEqual((await write("c")).id, isolated.id);
    assert.deepEqual(await namesOf(isolated), ["a", "b"]);
    cluster.heal();
    assert.equal((await cluster.add()).id, 4);
    for (const { id } of cluster.members) await cluster.stop(id);
    for (const id of [1, 2, 3, 4]) await cluster.restart(id);
    for (const member of cluster.members) {
      await member.node.read();
      assert.deepEqual(await namesOf(member), ["a", "b", "c"]);
    }
  });
}

fullTest(
  "an in-memory state machine survives stops, restarts and partitions",
  () => survivesFaults(MEMORY, ({ machine }) => machine.names),
);

fullTest(
  "a durable state machine survives stops, restarts and partitions",
  () =>
    survivesFaults(
      { ...OPTIONS, machine: (at) => new FileNames(at) },
      ({ machine }) => machine.names,
    ),
);

fullTest("a SQLite state machine survives stops, restarts and partitions", () =>
  survivesFaults(
    SQL,
    async ({ node }) => {
      const db = Database.of(node).with({ consistency: "local" });
      return (await db.run("SELECT name FROM names ORDER BY rowid")).values.flat();
    },
    async ({ node }, name) => {
      await Database.of(node).migrate([NAMES]);
      await Database.of(node).run("INSERT INTO names VALUES (?)", name);
    },
  ));

fullTest("upgrade runs the old release's statements on the next release's schema", async () => {
  await withResource(await TestCluster.open(SQL), async (cluster) => {
    const migrations = [NAMES];
    const onStart = ({ node }: TestMember<SqliteMachine>) => Database.of(node).migrate(migrations);
    const upgrade = () =>
      cluster.upgrade(
        { machine: SQL.machine, onStart },
        ({ node }) => Database.of(node).run("INSERT INTO names (name) VALUES (random())"),
      );
    await onStart(cluster.member(1));
    migrations.push("ALTER TABLE names ADD note");
    await upgrade();
    const rows = await Database.of(cluster.member(1).node).all("SELECT note FROM names");
    assert.equal(rows.length, 5);
    migrations.push("ALTER TABLE names RENAME name TO title");
    await assert.rejects(upgrade(), /no column named name/);
  });
});

fullTest("upgrade fails if the next release applies a command differently", async () => {
  const release = (suffix: string) => () => {
    const machine = new MemoryNames();
    machine.apply = (name) => machine.names.push(name + suffix);
    return Object.assign(machine, { digest: () => machine.names.join() });
  };
  const cluster = await TestCluster.open({ ...MEMORY, machine: release("") });
  const upgrade = async () => {
    await cluster.upgrade({ machine: release("!") }, ({ node }) => node.propose("a"));
  };
  await assert.rejects(withResource(cluster, upgrade), /differ/);
});

integrationTest(
  "production options are accepted, onStart runs at every start, and close cleans up",
  async () => {
    const production = { id: 7, data: "/", members: { 7: "db:1" }, listen: "0.0.0.0:1", admin: {} };
    const terms: number[] = [];
    const cluster = await TestCluster.open({
      ...OPTIONS,
      ...production,
      size: 1,
      limits: { commandBytesMax: 8 },
      machine: () => new MemoryNames(),
      commands: json(),
      onStart: ({ node }) => node.whileLeader(({ term }) => terms.push(term)),
    });
    const { data, node } = cluster.member(1);
    await withResource(cluster, async () => {
      const length: number = (await node.propose("a")).result;
      assert.equal(length, 1);
      await assert.rejects(node.propose("a long name"), { name: "CommandTooLargeError" });
      await cluster.restart(1);
      await until("the second run", () => terms.length >= 2);
      assert.ok(terms[1] > terms[0]);
    });
    assert.equal(existsSync(data), false);
    await assert.rejects(cluster.restart(1), { code: "STOPPED" });
  },
);

integrationTest("the machine's type is inferred when onStart is a named function", async () => {
  const ids: number[] = [];
  const onStart = ({ id }: TestMember<FileNames>) => ids.push(id);
  const opened = await TestCluster.open({ size: 1, machine: (at) => new FileNames(at), onStart });
  await withResource(opened, async (cluster) => {
    assert.deepEqual([ids, (await cluster.leader()).machine.names], [[1], []]);
  });
});

integrationTest("leader times out without a quorum, and invalid members are rejected", async () => {
  await withResource(await TestCluster.open(MEMORY), async (cluster) => {
    cluster.partition([1], [2]);
    await assert.rejects(cluster.leader(50), TimedOutError);
    assert.throws(() => cluster.partition([4]), /member 4 does not exist/);
    assert.throws(() => cluster.partition([1], [1]), /listed twice/);
    await cluster.stop(2);
    assert.throws(() => cluster.member(2), /member 2 has stopped/);
  });
});

integrationTest("open reports why the cluster does not start, and cleans up", async () => {
  const directories: string[] = [];
  const differing = TestCluster.open({
    timeoutMs: 50,
    machine({ id, data }) {
      directories.push(data);
      return Object.assign(new MemoryNames(), { names: [`${id}`] });
    },
  });
  await assert.rejects(differing, { code: "TIMED_OUT", message: /bootstrap \(.+\)/ });
  assert.deepEqual(directories.map(existsSync), [false, false, false]);
  const failing = TestCluster.open({
    ...OPTIONS,
    size: 1,
    machine: (member) => Object.assign(new FileNames(member), { apply: () => assert.fail("full") }),
  });
  await assert.rejects(failing, { name: "StateMachineError", message: /full/ });
  await assert.rejects(TestCluster.open({ machine: new MemoryNames() as never }), /a function/);
});

fullTest("a member added during a partition cannot reach the isolated member", async () => {
  await withResource(await TestCluster.open(MEMORY), async (cluster) => {
    cluster.partition([1], [2, 3]);
    const { node } = await cluster.add();
    await assert.rejects(node.request(1, Uint8Array.of(1), TIMEOUT_MS), /partitioned/);
    assert.deepEqual(node.status().learners, [4]);
    cluster.heal();
    await until("it is promoted", () => node.status().voters.includes(4));
  });
});

fullTest("a member can be added after all initial members are gone", async () => {
  await withResource(await TestCluster.open({ ...MEMORY, size: 1 }), async (cluster) => {
    const second = await cluster.add();
    await second.node.remove(1);
    await cluster.stop(1);
    assert.deepEqual((await cluster.add()).node.status().voters, [2, 3]);
  });
});

integrationTest(
  "close stops a member that is still starting, and rejects pending calls",
  async () => {
    let closing: Promise<void> | undefined;
    let starts = 0;
    let stops = 0;
    const cluster: TestCluster<MemoryNames> = await TestCluster.open({
      ...MEMORY,
      size: 1,
      onStop: () => void stops++,
      machine() {
        if (++starts === 2) queueMicrotask(() => closing = cluster.close());
        return new MemoryNames();
      },
    });
    await cluster.stop(1);
    await Promise.all([
      assert.rejects(cluster.leader(), { code: "STOPPED" }),
      assert.rejects(cluster.restart(1), { code: "STOPPED" }),
    ]);
    await closing;
    assert.equal(stops, 2);
  },
);

integrationTest("member and leader report the error that stopped a member", async () => {
  const options = { ...OPTIONS, size: 1 };
  const opened = await TestCluster.open({ ...options, machine: (at) => new FileNames(at) });
  await withResource(opened, async (cluster) => {
    const { node, machine } = cluster.member(1);
    machine.apply = () => assert.fail("disk full");
    await assert.rejects(node.propose("a"));
    await node.stopped;
    assert.throws(() => cluster.member(1), /disk full/);
    await assert.rejects(cluster.leader(1), /member 1 failed: .*disk full/);
  });
});

integrationTest("leaderPriority is set for each member", async () => {
  const opened = TestCluster.open({ ...MEMORY, leaderPriority: ({ id }) => 10 * id });
  await withResource(await opened, async (cluster) => {
    await cluster.restart(2);
    assert.deepEqual(cluster.members.map(({ node }) => node.status().leaderPriority), [10, 20, 30]);
  });
});
