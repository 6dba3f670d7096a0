/** The guide's upgrade procedure, from schema version 0 to 2 of drizzle-kit's output. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { users } from "../../../examples/query_builders/schema.ts";
import { createOrm, readMigrations } from "../../../src/embed/drizzle/mod.ts";
import {
  sqlHandlers,
  SqliteMachine,
  type SqlWriter,
} from "../../../src/embed/sqlite_machine/mod.ts";
import { type MemberContext, TestCluster } from "../../../src/embed/testing/mod.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { fullTest } from "../../harness/tiers.ts";
import { TIMEOUT_MS } from "../../harness/wait.ts";
import { withResource } from "../../harness/with_resource.ts";

const FOLDER = new URL("../../../examples/query_builders/drizzle/", import.meta.url);
const SCRIPTS = readMigrations(FOLDER);
const OPTIONS = { electionTick: 25, requestTimeoutMs: TIMEOUT_MS, timeoutMs: TIMEOUT_MS };
const orm = createOrm();

const usersV0 = sqliteTable("users", {
  id: integer().primaryKey({ autoIncrement: true }),
  name: text().unique(),
  invitedBy: integer(),
});

const applyV0 = (db: SqlWriter, name: string) =>
  orm(db).insert(usersV0).values({ name }).returning().get().id;

const apply = (db: SqlWriter, name: string) =>
  orm(db).insert(users).values({ name, avatar: Buffer.of(1) }).returning().get().id;

const oldRelease = ({ data }: MemberContext) =>
  new SqliteMachine({ path: join(data, "app.db"), schema: SCRIPTS.schema, apply: applyV0 });

const newRelease = (previous: Record<number, typeof apply>) => ({ data }: MemberContext) =>
  new SqliteMachine({ path: join(data, "app.db"), ...SCRIPTS, apply, previous });

type Cluster = TestCluster<ReturnType<typeof oldRelease>>;

async function withOldCluster(body: (cluster: Cluster) => Promise<void>): Promise<void> {
  await withResource(await TestCluster.open({ ...OPTIONS, machine: oldRelease }), body);
}

function rehearse(cluster: Cluster, previous: Record<number, typeof apply>) {
  return cluster.upgrade(
    { machine: newRelease(previous) },
    ({ node }, step) => node.propose(`user ${step}`),
  );
}

fullTest(
  "an upgrade keeps the members equal, including one that joins later",
  () =>
    withOldCluster(async (old) => {
      const cluster = await rehearse(old, { 0: applyV0 });
      const { node, machine } = await cluster.add();
      await node.propose("last", { requires: { schemaVersion: 2 } });
      const rows = orm(machine.db).select().from(users).all();
      assert.deepEqual(rows.map(({ avatar }) => avatar?.[0] ?? 0), [0, 0, 0, 0, 1, 1]);
      const { divergences, unchecked } = await node.checkReplicas();
      assert.deepEqual([divergences, unchecked], [[], []]);
    }),
);

const MISTAKES: Record<string, [previous: Record<number, typeof apply>, error: RegExp]> = {
  "a missing previous apply": [{}, /pass the earlier release's apply as previous\[0\]/],
  "the new tables at the old schema": [{ 0: apply }, /previous\[0\] does not fit .* avatar/],
  "a change to the old behavior": [
    { 0: (db, name) => applyV0(db, name.toUpperCase()) },
    /differ/,
  ],
};

for (const [name, [previous, error]] of Object.entries(MISTAKES)) {
  fullTest(
    `a rehearsal catches ${name}`,
    () => withOldCluster((cluster) => assert.rejects(rehearse(cluster, previous), error)),
  );
}

fullTest(
  "a command that requires a schema version has no effect before the migration",
  () =>
    withOldCluster(async (cluster) => {
      const { node } = await cluster.leader();
      const session = await node.openSession();
      for (const proposer of [node, session]) {
        await assert.rejects(proposer.propose("ada", { requires: { schemaVersion: 2 } }), {
          code: "VERSION_UNSUPPORTED",
          message: /requires schema version 2, but the cluster is at 0/,
        });
      }
      await assert.rejects(node.propose("ada", { requires: { version: 1 } }), /requires version 1/);
      await assert.rejects(node.propose("ada", { requires: { schema: 1 } as never }), /schema/);
      assert.equal((await node.propose("ada")).result, 1);
    }),
);

fullTest("a new cluster starts at the latest schema, without migrate or previous", async () => {
  const opened = await TestCluster.open({ ...OPTIONS, machine: newRelease({}) });
  await withResource(opened, async (cluster) => {
    const { node, machine } = cluster.member(1);
    assert.deepEqual(orm(machine.db).select().from(users).all(), []);
    await node.propose("ada", { requires: { schemaVersion: 2 } });
    const restarted = await cluster.restart(2);
    await restarted.node.read();
    assert.equal(orm(restarted.machine.db).select().from(users).get()?.avatar?.[0], 1);
  });
});

fullTest("a release may replace a command type that only its previous apply handles", async () => {
  const v0 = sqlHandlers({ add: (db, { name }: { name: string }) => applyV0(db, name) });
  const v2 = sqlHandlers({ invite: (db, { name }: { name: string }) => apply(db, name) });
  const opened = await TestCluster.open({
    ...OPTIONS,
    machine: ({ data }) =>
      new SqliteMachine({ path: join(data, "app.db"), schema: SCRIPTS.schema, apply: v0 }),
  });
  await withResource(opened, async (old) => {
    const cluster = await old.upgrade(
      {
        machine: ({ data }) =>
          new SqliteMachine({
            path: join(data, "app.db"),
            ...SCRIPTS,
            apply: v2,
            previous: { 0: v0 },
          }),
      },
      ({ node, machine }, step) =>
        machine.schemaVersion === 0 && node.propose({ type: "add", name: `user ${step}` }),
    );
    const { node } = await cluster.leader();
    const id: number = (await node.propose({ type: "invite", name: "ada" })).result;
    assert.equal(id, 5);
    const late = node.propose({ type: "add", name: "late" } as never);
    await assert.rejects(late, { code: "APPLY", message: /no handler/ });
    await Promise.all(cluster.members.map(({ node }) => node.read()));
  });
});

test("a release that removes a handler without a migration stops instead of diverging", () =>
  withDirectory((directory) => {
    const add = (db: SqlWriter, { name }: { name: string }) => apply(db, name);
    const common = { ...SCRIPTS, previous: { 0: sqlHandlers({ add }) } };
    const before = new SqliteMachine({
      ...common,
      path: join(directory, "before.db"),
      apply: sqlHandlers({ add }),
    });
    const after = new SqliteMachine({
      ...common,
      path: join(directory, "after.db"),
      apply: sqlHandlers({ invite: add }),
    });
    try {
      const command = { type: "add", name: "ada" } as const;
      const bytes = before.commandCodec.encode(command);
      const commands = [{ index: 1, term: 1, timeMs: 0, version: 0, bytes }];
      assert.deepEqual(before.apply({ commands, lastApplied: 1 }), [1]);
      assert.throws(() => after.apply({ commands, lastApplied: 1 }), /restore the handler/);
    } finally {
      before.close();
      after.close();
    }
  }));

test("readMigrations() follows the journal and ignores line endings", () =>
  withDirectory((directory) => {
    assert.throws(() => readMigrations(directory), /run drizzle-kit generate/);
    cpSync(fileURLToPath(FOLDER), directory, { recursive: true });
    const first = join(directory, "0000_create.sql");
    writeFileSync(first, readFileSync(first, "utf8").replaceAll("\n", "\r\n"));
    writeFileSync(join(directory, "0003_unlisted.sql"), "DROP TABLE users");
    assert.deepEqual(readMigrations(directory), SCRIPTS);
    assert.equal(SCRIPTS.migrations.length, 2);
  }));
