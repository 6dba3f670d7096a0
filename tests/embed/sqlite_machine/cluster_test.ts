import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { json, type LogCommand, type Node, type RegionOptions } from "../../../src/node/mod.ts";
import { SqliteMachine, type SqlWriter } from "../../../src/embed/sqlite_machine/mod.ts";
import { ManualCluster } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { TestCluster } from "../../../src/embed/testing/mod.ts";
import { fullTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS, until } from "../../harness/wait.ts";

const IDS = [1, 2, 3];
const node = { compaction: { entriesMax: 20, keepEntries: 5, laggingEntriesMax: 30 } };

function member(cluster: ManualCluster, id: number): Node<string, number> {
  return cluster.node(id) as unknown as Node<string, number>;
}

/** Writes on member `id` until the running members have compacted all earlier entries. */
async function compact(cluster: ManualCluster, id: number): Promise<void> {
  const { lastIndex } = cluster.node(id).status();
  const writes = Array.from({ length: 40 }, (_, at) => member(cluster, id).propose(`${at}`));
  await cluster.complete(Promise.all(writes));
  await cluster.until(
    "the logs are compacted",
    () => [...cluster.nodes.values()].every((node) => node.status().firstIndex > lastIndex + 1),
  );
}

fullTest("rows, migrations and cached results reach a member by snapshot", async () => {
  const apply = (db: SqlWriter, name: string) =>
    db.run("INSERT INTO users (name) VALUES (?)", name);
  let upgrade = {};
  const opened = await TestCluster.open({
    ...node,
    electionTick: 150,
    requestTimeoutMs: TIMEOUT_MS,
    timeoutMs: TIMEOUT_MS,
    machine: ({ data }) =>
      new SqliteMachine({
        path: join(data, "app.db"),
        schema: "CREATE TABLE users (name UNIQUE)",
        apply,
        ...upgrade,
      }),
  });
  await withResource(opened, async (cluster) => {
    await assert.rejects(cluster.member(1).node.propose({} as never), { code: "APPLY" });
    upgrade = { migrations: ["ALTER TABLE users ADD age DEFAULT 7"], previous: { 0: apply } };
    for (const id of IDS) {
      await cluster.stop(id, { handoverMs: TIMEOUT_MS });
      await cluster.restart(id);
    }
    await until(
      "the members agree on the release",
      () => cluster.members.every(({ node }) => node.status().machineRelease.version === 1),
    );
    const leader = await cluster.leader();
    const [follower, behind] = cluster.members.filter(({ id }) => id !== leader.id);
    const id = await leader.node.openSessionId();
    const add = ({ node }: typeof leader, sequence: number) =>
      node.propose("ada", { session: { id, sequence, acknowledged: 0 } });
    await cluster.stop(behind.id);
    const first = await add(leader, 1);
    await assert.rejects(add(follower, 2), { code: "APPLY", message: /UNIQUE/ });
    assert.equal(await follower.machine.migrate(follower.node), 1);
    const { lastIndex } = leader.node.status();
    await Promise.all(Array.from({ length: 40 }, (_, at) => leader.node.propose(`${at}`)));
    await until(
      "the logs are compacted",
      () => cluster.members.every(({ node }) => node.status().firstIndex > lastIndex + 1),
    );
    const restarted = await cluster.restart(behind.id);
    await restarted.node.read();
    assert.deepEqual(await add(restarted, 1), first);
    await assert.rejects(add(restarted, 2), { code: "APPLY", message: /UNIQUE/ });
    assert.deepEqual(restarted.machine.db.get("SELECT * FROM users"), { name: "ada", age: 7 });
    await Promise.all(cluster.members.map(({ node }) => node.read()));
    assert.equal(new Set(cluster.members.map(({ machine }) => machine.digest())).size, 1);
  });
});

type Recorder = (entry: Pick<LogCommand, "index" | "timeMs">) => number;
type Create = (record: Recorder, path: string) => Omit<RegionOptions, "members">;

const MACHINES: Record<string, Create> = {
  "in-memory": (record) => ({
    machine: {
      apply: (_: unknown, entry: LogCommand) => record(entry),
      snapshot: () => new Uint8Array(),
      restore() {},
    },
    commands: json(),
  }),
  SQLite: (record, path) => ({
    machine: new SqliteMachine({ path, schema: "", apply: (_db, _, entry) => record(entry) }),
  }),
};

for (const [name, create] of Object.entries(MACHINES)) {
  test(`${name}: timeMs is agreed and never decreases, whatever the clocks do`, () =>
    withDirectory(async (directory) => {
      const seen: [index: number, timeMs: number][] = [];
      const record: Recorder = ({ index, timeMs }) => (seen.push([index, timeMs]), timeMs);
      const memory = (id: number) => create(record, join(directory, `${id}.db`));
      const options = { node, memory, directory, started: [] };
      await withResource(await ManualCluster.open(options), async (cluster) => {
        const wallMs = [0, 5_000, 9_000, 1_000];
        const start = (id: number) =>
          cluster.start(id, {
            clock: {
              now: () => cluster.clock.now(),
              every: (ms, run) => cluster.clock.every(ms, run),
              after: (ms, run) => cluster.clock.after(ms, run),
              wallMs: () => wallMs[id],
            },
          });
        const lead = async (id: number) => {
          const leader = await cluster.leader();
          if (leader !== id) await cluster.complete(cluster.node(leader).transferLeader(id));
        };
        const time = async (id: number) =>
          (await cluster.complete(member(cluster, id).propose(""))).result;
        for (const id of IDS) await start(id);
        await lead(1);
        await cluster.crash(3);
        assert.equal(await time(2), 5_000, "a follower's clock is ignored");
        wallMs[1] = wallMs[2] = 2_000;
        assert.equal(await time(1), 5_000, "after the leader's clock went back");
        await compact(cluster, 1);
        await start(3);
        await cluster.complete(cluster.node(3).read({ timeoutMs: 60_000 }));
        await lead(3);
        assert.equal(await time(3), 5_000, "on a new leader that installed a snapshot");
        for (const id of IDS) await cluster.crash(id);
        for (const id of IDS) await start(id);
        await cluster.leader();
        for (const id of IDS) assert.equal(await time(id), 5_000, "after a restart");
        wallMs.fill(6_000);
        assert.equal(await time(2), 6_000);
        const agreed = new Map(seen);
        for (const [index, timeMs] of seen) assert.equal(timeMs, agreed.get(index));
      });
    }));
}
