import assert from "node:assert/strict";
import { test } from "node:test";
import { GROUP_ENTRIES_MAX } from "../../../src/embed/database/grouping.ts";
import { CONFLICT, isFailure } from "../../../src/embed/sqlite_machine/engine/model.ts";
import { GROUP_CODEC, sizeBound } from "../../../src/embed/sqlite_machine/entries.ts";
import { RESULT_CODEC, resultOf, verdictIn } from "../../../src/embed/sqlite_machine/results.ts";
import { SYSTEM_CLOCK } from "../../../src/node/contract/clock.ts";
import { OutcomeLog } from "../../../src/node/divergence/outcome_log.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlEntry } from "../../harness/sql_entry.ts";
import { Replica } from "../sqlite_machine/support.ts";
import { sqlCluster } from "./support.ts";

const INSERT = "INSERT INTO notes (text) VALUES (?)";
const COMMITTED = { outcomes: [], tables: [] };

test("concurrent writes share a log index, and each has its own result or error", async () => {
  await withResource(await sqlCluster(), async ({ db, column }) => {
    const before = db().node.status().lastIndex;
    const changes = db(2).changes();
    const change = changes.next();
    const outcomes = await Promise.all([
      db().run(INSERT, "a"),
      db().run("INSERT OR ROLLBACK INTO notes (text) VALUES ('a')"),
      db().run("UPDATE accounts SET cents = 1"),
      db().batch([{ sql: INSERT, args: ["undone"] }, "UPDATE accounts SET cents = -1"]).then((
        [it],
      ) => it),
      db().run(INSERT, "b"),
    ].map((write) => write.then((it) => it.lastInsertRowid, (error) => error.code)));
    assert.deepEqual(outcomes, [1, "SQLITE_CONSTRAINT_UNIQUE", 0, "SQLITE_CONSTRAINT_CHECK", 2]);
    assert.deepEqual(await column("SELECT text FROM notes", 2), ["a", "b"]);
    assert.deepEqual((await change).value, {
      type: "write",
      index: before + 1,
      tables: ["accounts", "notes"],
    });
    await changes.return!();

    await Promise.all(Array.from({ length: GROUP_ENTRIES_MAX + 1 }, (_, n) => db().run(INSERT, n)));
    assert.equal(db().node.status().lastIndex, before + 3);
  });
});

test("a write does not fail with an oversized, cancelled or expired neighbor", async () => {
  await withResource(await sqlCluster(), async ({ cluster, db, column }) => {
    const abort = new AbortController();
    const writes = [
      db().run(INSERT, "a"),
      assert.rejects(db().run(INSERT, "".padEnd(9 << 20)), { code: "SQLITE_TOOBIG" }),
      assert.rejects(db().with({ signal: abort.signal }).run("DELETE FROM accounts"), {
        code: "CANCELLED",
      }),
      db().run(INSERT, "b"),
      db().run("ALTER TABLE notes ADD extra"),
      db().run("INSERT INTO notes (text, extra) VALUES ('c', 1)"),
    ];
    abort.abort();
    await Promise.all(writes);
    assert.deepEqual(await column("SELECT text FROM notes"), ["a", "b", "c"]);

    cluster.isolate(1);
    const patient = db().run(INSERT, "d");
    const expired = db().with({ timeoutMs: 200 }).run("DELETE FROM accounts");
    await assert.rejects(cluster.complete(expired), { name: "TimedOutError" });
    cluster.network.heal();
    assert.equal((await cluster.complete(patient)).changes, 1);
  });
});

test("a session keeps the verdict of each entry of a group", () => {
  for (const verdicts of [[COMMITTED, CONFLICT, COMMITTED], [CONFLICT], [COMMITTED, COMMITTED]]) {
    const stored = RESULT_CODEC.decode(RESULT_CODEC.encode(resultOf(verdicts)));
    const codeOf = (verdict: object) => isFailure(verdict) ? verdict.errcode : 0;
    assert.deepEqual(verdicts.map((_, at) => codeOf(verdictIn(stored, at))), verdicts.map(codeOf));
  }
});

test("members compare whether an entry of a group has failed", () => {
  const log = new OutcomeLog(0);
  const commands = [1, 2].map((index) => ({
    index,
    term: 1,
    timeMs: 0,
    version: 0,
    bytes: new Uint8Array(),
  }));
  log.add(
    { commands, lastApplied: 2 },
    [[COMMITTED, COMMITTED], [COMMITTED, CONFLICT]].map(resultOf),
  );
  assert.deepEqual(log.range(1, 2).failures, [2]);
});

test("sizeBound() covers the largest encoding of each field", () => {
  const max = Number.MAX_SAFE_INTEGER;
  const statement = {
    sql: "€",
    args: [-1n, 0.1, "€", new Uint8Array(9)],
    digest: "€",
    changes: max,
    rowid: -1n,
  };
  for (const length of [0, 1, 200]) {
    const entry = {
      ...sqlEntry(),
      kind: "transaction" as const,
      statements: Array.from({ length }, () => statement),
      timeMs: max,
      term: max,
      allowsRecursion: true,
      follows: crypto.randomUUID(),
      turn: { member: max, ends: true, requestMs: 2 ** 32 - 1, isExclusive: true },
    };
    assert.ok(GROUP_CODEC.encode([entry]).length <= sizeBound(entry));
  }
});

test("a group of slow entries lets the event loop run, and stays invisible until it commits", async () => {
  const replica = new Replica({});
  try {
    replica.initialize("CREATE TABLE notes (text)");
    let nowMs = 0;
    const idle = () => () => {};
    const after = (ms: number, run: () => void) => ms === 0 ? SYSTEM_CLOCK.after(0, run) : idle();
    const clock = { now: () => nowMs += 30, wallMs: () => 0, after, every: idle };
    replica.machine.attach({ clock, logger: SILENT_LOGGER, fail: assert.ifError });
    const applied = replica.start(
      GROUP_CODEC.encode([..."abc"].map((text) => sqlEntry([INSERT, text]))),
    );
    assert.ok(applied instanceof Promise);
    assert.deepEqual(replica.read("SELECT * FROM notes").values, []);
    replica.machine.flush();
    assert.equal(replica.machine.durableIndex(), 0);
    await (await replica.machine.speculate(false)).end();
    assert.deepEqual(replica.read("SELECT * FROM notes").values.flat(), [..."abc"]);
    assert.equal((await applied).length, 3);
  } finally {
    await replica.remove();
  }
});
