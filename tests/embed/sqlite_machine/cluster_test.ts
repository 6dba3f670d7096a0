import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { json, type LogCommand, type Node, type RegionOptions } from "../../../src/node/mod.ts";
import { Database } from "../../../src/embed/database/mod.ts";
import { SqliteMachine } from "../../../src/embed/sqlite_machine/mod.ts";
import { ManualCluster, settle } from "../../harness/manual_cluster.ts";
import { withResource } from "../../harness/with_resource.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { sqlCluster } from "../database/support.ts";

const IDS = [1, 2, 3];
const node = { compaction: { entriesMax: 20, keepEntries: 5, laggingEntriesMax: 30 } };

/** Makes a write, and returns its time. */
async function write(cluster: ManualCluster, id: number): Promise<number> {
  const node = cluster.node(id) as unknown as Node<string, number>;
  if (!(node.localReplica().machine instanceof SqliteMachine)) {
    return (await node.propose("")).result;
  }
  const sql = "INSERT INTO t VALUES (round(unixepoch('subsec') * 1000)) RETURNING ms";
  return Number((await Database.of(node).get(sql))!.ms);
}

/** Writes on member `id` until the running members have compacted all earlier entries. */
async function compact(cluster: ManualCluster, id: number): Promise<void> {
  const { lastIndex } = cluster.node(id).status();
  for (let count = 0; count < 40; count++) await cluster.complete(write(cluster, id));
  await cluster.until(
    "the logs are compacted",
    () => [...cluster.nodes.values()].every((node) => node.status().firstIndex > lastIndex + 1),
  );
}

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
  SQLite: (_, path) => ({ machine: new SqliteMachine({ path }) }),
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
        const time = async (id: number) => await cluster.complete(write(cluster, id));
        for (const id of IDS) await start(id);
        await lead(1);
        const databases = () =>
          name === "SQLite" ? IDS.map((id) => Database.of(cluster.node(id))) : [];
        await cluster.ticks(10);
        for (const db of databases()) await db.migrate(["CREATE TABLE t (ms)"]);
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
        // The leader learns the other clocks from heartbeat responses, not from proposals.
        await cluster.ticks(1);
        assert.equal(await time(2), 6_000);
        const copies = await cluster.complete(
          Promise.all(databases().map((db) => db.all("SELECT * FROM t"))),
        );
        for (const rows of copies) assert.deepEqual(rows, copies[0]);
        const agreed = new Map(seen);
        for (const [index, timeMs] of seen) assert.equal(timeMs, agreed.get(index));
      });
    }));
}

test("a write that reaches its member by snapshot commits once, without its result", () =>
  withDirectory(async (directory) =>
    withResource(
      await sqlCluster({ node, directory }),
      async ({ cluster, db, column, machines }) => {
        const behind = db(3).with({ timeoutMs: Infinity });
        await behind.run("INSERT INTO notes (text) VALUES ('taken')");
        // The proposals get through, but their entries do not come back.
        cluster.delayMs = 100;
        let attempts = 0;
        const pending = Promise.all([
          behind.run("UPDATE accounts SET cents = cents + 1 WHERE id = 1 RETURNING cents"),
          behind.transaction(async (tx) => {
            attempts++;
            return await tx.get(
              "UPDATE accounts SET cents = cents + 2 WHERE id = 2 RETURNING cents",
            );
          }, { consistency: "local" }),
          assert.rejects(behind.run("INSERT INTO notes (text) VALUES ('taken')"), {
            code: "SQLITE_CONSTRAINT_UNIQUE",
            message: /snapshot/,
          }),
        ]);
        await settle();
        await cluster.ticks(1);
        cluster.isolate(3);
        cluster.delayMs = 0;
        assert.deepEqual(
          await cluster.complete(cluster.ticks(3).then(() => column("SELECT cents FROM accounts"))),
          [101, 102],
        );
        await db().migrate([{ name: "age", sql: "ALTER TABLE notes ADD age DEFAULT 7" }]);
        const { lastIndex } = cluster.node(1).status();
        for (let count = 0; count < 60; count++) await db().run("DELETE FROM notes WHERE 0");
        await cluster.until("the log is compacted", () =>
          cluster.node(1).status().firstIndex > lastIndex);
        cluster.network.heal();
        const [result, row] = await cluster.complete(pending);
        assert.throws(() =>
          result.rows, { code: "RESULT_FORGOTTEN", mayHaveTakenEffect: true });
        assert.deepEqual([row, attempts], [{ cents: 102 }, 1]);
        assert.deepEqual(await column("SELECT age FROM notes", 3), [7]);
        for (const id of IDS) {
          assert.deepEqual(await column("SELECT cents FROM accounts", id), [101, 102]);
        }
        assert.equal(new Set([...machines.values()].map((machine) => machine.digest())).size, 1);
      },
    )
  ));
