import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { test } from "node:test";
import { encodeMemberList } from "../../../../src/base/members.ts";
import { serve } from "../../../../src/server/assembly/serve.ts";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { KvStore } from "../../../../src/server/kv/mod.ts";
import { FileSnapshotStore } from "../../../../src/storage/directory/file_store.ts";
import { createConfState, createEntry } from "../../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { FakeTerminal } from "../fake_terminal.ts";

async function run(...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(["storage", ...args], terminal);
  return { code, output: terminal.output, errors: terminal.errors };
}

/** Runs `work` on a data directory with two log entries and the given applied index. */
async function withData(
  applied: number,
  work: (data: string) => Promise<void>,
  text = 'set "a"',
): Promise<void> {
  const parent = mkdtempSync(join(tmpdir(), "flaredb-cli-"));
  try {
    const directory = join(parent, "data");
    const identity = { cluster: "tests", id: 3 };
    const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
    const region = await storage.createRegion({ regionId: 1, peerId: 3 });
    const command = new TextEncoder().encode(text);
    const entries = [1, 2].map((index) => createEntry({ index, term: 1, command }));
    await region.append({ entries, hardState: { currentTerm: 4, votedFor: 3, commitIndex: 2 } });
    await storage.close();
    const store = KvStore.open({ directory });
    store.apply({ commands: [], lastApplied: applied });
    store.close();
    await work(directory);
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
}

test("storage verify reports valid data as text and JSON", () =>
  withData(2, async (data) => {
    const { code, output, errors } = await run("verify", data);
    assert.equal(code, 0, output + errors);
    assert.match(output, /node 3 of cluster "tests", format 5/);
    assert.match(output, /REGION +PEER +TERM +VOTE +LOG .*APPLIED/);
    assert.match(output, /1 +3 +4 +3 +1\.\.2 +1 +2 +2 /);
    assert.match(output, /\nOK: no problems found\n$/);
    const report = JSON.parse((await run("verify", data, "--json")).output);
    assert.equal(report.valid, true);
    assert.deepEqual(report.problems, []);
    assert.equal(report.regions[0].appliedIndex, 2);
  }));

test("storage verify lists problems and exits with 1", () =>
  withData(9, async (data) => {
    const database = new DatabaseSync(join(data, "raft.db"));
    database.prepare("UPDATE raft_log SET term = 7 WHERE key & 255 = 1").run();
    database.close();
    const { code, output } = await run("verify", data);
    assert.equal(code, 1);
    assert.match(output, /^! .*region 1, index 1 in raft_log fails its checksum$/m);
    assert.match(output, /^! .*has applied index 9, but its log ends at 2$/m);
    assert.match(output, /FAILED: 2 problems\n$/);
    const dumped = await run("dump", data);
    assert.equal(dumped.code, 1);
    assert.match(dumped.output, /CORRUPTED row in raft_log: 1 7 0/);
    assert.match(dumped.errors, /^! .*region 1, index 1 in raft_log fails its checksum$/m);
    assert.match(dumped.errors, /^! .*has applied index 9, but its log ends at 2$/m);
  }));

/** Records a snapshot at `index` in the Raft log only, simulating an interrupted installation. */
async function installInLog(data: string, index: number): Promise<void> {
  const database = new DatabaseSync(join(data, "raft.db"));
  const { conf_state: confState } = database.prepare("SELECT conf_state FROM raft_state").get()!;
  database.close();
  const storage = await SqliteNodeStorage.open({
    data,
    cluster: "tests",
    id: 3,
  });
  const metadata = { index, term: 1, confState: JSON.parse(confState as string) };
  await storage.region(1)!.append({ snapshot: { metadata, data: new Uint8Array(0) } });
  await storage.close();
}

/** Starts a server that is expected to fail, and returns the error message. */
async function startOf(data: string): Promise<string> {
  const members = [{ nodeId: 3, address: "127.0.0.1:0", clientAddress: "127.0.0.1:0" }];
  return await serve({ nodeId: 3, clusterId: "tests", data, members }).then(
    (server) => server.stop().then(() => "started"),
    (error) => error.message,
  );
}

test("storage verify accepts an interrupted snapshot installation that a restart can finish", () =>
  withData(2, async (data) => {
    await installInLog(data, 9);
    const snapshots = new FileSnapshotStore(join(data, "snapshots"));
    const sealed = async (index: number, term: number): Promise<string> => {
      const writer = await snapshots.create(1, { index, term, confState: createConfState() });
      await writer.write(new Uint8Array(5000).fill(7));
      return (await writer.seal()).location;
    };
    const verified = async () => (await run("verify", data)).output;
    const gone = /^! .*applied index 2, but .* begins at 10/m;
    assert.match(await verified(), gone);
    // Snapshot files with a different index or term do not fill the gap.
    await sealed(8, 1);
    assert.match(await verified(), gone);
    rmSync(await sealed(9, 2));
    const path = await sealed(9, 1);
    const { code, output } = await run("verify", data);
    assert.equal(code, 0, output);
    const bytes = readFileSync(path);
    const corruptions = [
      ["", /its footer is corrupt/],
      ["garbage", /its footer is corrupt/],
      [bytes.subarray(0, -1), /its footer is corrupt/],
      [Buffer.from(bytes).fill(8, 4000, 4001), /its checksum does not match/],
    ] as const;
    for (const [content, found] of corruptions) {
      writeFileSync(path, content);
      const report = await verified();
      assert.match(report, gone);
      assert.match(report, found);
      assert.ok(report.includes(path), report);
    }
    const startError = await startOf(data);
    assert.ok(startError.includes(`index 9 (${path}): `), startError);
    assert.match(startError, /if that also fails, replace this member with a new one/);
  }));

test("storage verify detects a gap between a missing or empty store and the log", () =>
  withData(2, async (data) => {
    assert.equal((await run("verify", data)).code, 0);
    for (const suffix of ["", "-wal", "-shm"]) {
      rmSync(join(data, `kv.db${suffix}`), { force: true });
    }
    // The log is not compacted, so the store can be rebuilt from it.
    const { code, output } = await run("verify", data);
    assert.equal(code, 0, output);
    assert.match(output, /key-value store +not found/);
    await installInLog(data, 100);
    const gone = /^! .*applied index 0, but .* begins at 101: the entries in between are missing$/m;
    assert.match((await run("verify", data)).output, gone);
    assert.match((await run("dump", data)).errors, gone);
    for (const args of [["verify", data, "--log-only"], ["dump", data, "--log-only"]]) {
      assert.equal((await run(...args)).code, 0);
    }
    writeFileSync(join(data, "kv.db"), "");
    const empty = await run("verify", data);
    assert.match(empty.output, gone);
    assert.match(empty.output, /key-value store +has no tables yet/);
    assert.match(await startOf(data), /the log begins at 101: the entries in between are missing/);
  }));

test("storage verify detects a store without a Raft log", async () => {
  const data = mkdtempSync(join(tmpdir(), "flaredb-cli-"));
  try {
    const identity = { cluster: "tests", id: 3 };
    await (await SqliteNodeStorage.open({ data, ...identity })).close();
    assert.equal((await run("verify", data)).code, 0, "an interrupted first start is valid");
    const store = KvStore.open({ directory: data });
    store.apply({ commands: [], lastApplied: 7 });
    store.close();
    const { code, output } = await run("verify", data);
    assert.equal(code, 1);
    assert.match(output, /^! the state machine has applied index 7, but has no log$/m);
    assert.match(await startOf(data), /has applied index 7, but the log ends at 1/);
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
});

test("storage verify and dump check the key-value store", () =>
  withData(2, async (data) => {
    assert.match(
      (await run("verify", data)).output,
      /key-value store +revision 1, 0 keys in 0 ver/,
    );
    const database = new DatabaseSync(join(data, "kv.db"));
    database.prepare("UPDATE meta SET revision = 5").run();
    database.close();
    const { code, output } = await run("verify", data);
    assert.equal(code, 1);
    assert.match(output, /^! in .*kv\.db, the row of meta is missing or fails its checksum$/m);
    const dumped = await run("dump", data);
    assert.equal(dumped.code, 1);
    assert.match(dumped.errors, /row of meta is missing/);
    assert.equal(JSON.parse((await run("verify", data, "--json")).output).store.layout, 2);
  }));

test("storage dump masks password hashes", () =>
  withData(2, async (data) => {
    assert.match((await run("dump", data)).output, /"user=\$2a\$10\$\*{53} end" \(69 B\)/);
    const [line] = (await run("dump", data, "--json", "--from", "1")).output.split("\n").slice(2);
    const { commandBase64 } = JSON.parse(line!);
    const command = Buffer.from(commandBase64, "base64").toString();
    assert.equal(command, `user=$2a$10$${"*".repeat(53)} end`);
  }, `user=$2a$10$${"h./7".repeat(13)}H end`));

test("storage dump reports a corrupted WAL frame and exits with 1", () =>
  withData(2, async (data) => {
    const crashed = join(data, "crashed");
    const log = join(crashed, "raft.db-wal");
    const storage = await SqliteNodeStorage.open({
      data,
      cluster: "tests",
      id: 3,
    });
    const region = storage.region(1)!;
    for (const index of [3, 4, 5]) {
      await region.append({
        entries: [createEntry({ index, term: 1, command: new Uint8Array(9) })],
      });
    }
    mkdirSync(crashed);
    for (const name of ["raft.db", "raft.db-wal"]) {
      copyFileSync(join(data, name), join(crashed, name));
    }
    await storage.close();
    assert.equal((await run("dump", crashed)).code, 0);
    const wal = readFileSync(log);
    wal[32 + 24 + 100] ^= 1;
    writeFileSync(log, wal);
    const { code, output, errors } = await run("dump", crashed);
    assert.equal(code, 1);
    assert.match(errors, /^warning: verification failed/);
    assert.match(errors, /^! frame 1 of the write-ahead log .* is corrupt .*frame \d+ of a later/m);
    // SQLite discards the corrupted WAL, so the dump shows the last checkpoint.
    assert.match(output, /log 1\.\.2,/);
    const json = await run("dump", crashed, "--json");
    assert.equal(json.code, 1);
    const [problem, node] = json.output.split("\n").map((line) => line && JSON.parse(line));
    assert.equal(problem.kind, "problem");
    assert.match(problem.problem, /^frame 1 of the write-ahead log/);
    assert.equal(node.kind, "node");
    assert.match(json.errors, /^! frame 1 /m);
  }));

test("storage dump prints state and entries as text and JSON", () =>
  withData(2, async (data) => {
    const { code, output } = await run("dump", data);
    assert.equal(code, 0);
    const lines = output.trimEnd().split("\n");
    assert.equal(lines.length, 4);
    assert.match(lines[1], /^region 1: peer 3, term 4, vote 3, commit 2, log 1\.\.2/);
    assert.equal(lines[3], '  2 term 1 "set "a"" (7 B)');
    const json = (await run("dump", data, "--json", "--from", "2", "--limit", "5")).output;
    const records = json.trimEnd().split("\n").map((line) => JSON.parse(line));
    assert.deepEqual(records.map((record) => record.kind), ["node", "region", "entry"]);
    assert.equal(atob(records[2].commandBase64), 'set "a"');
    assert.equal((await run("dump", data, "--region", "8")).output.split("\n").length, 2);
  }));

test("storage rejects invalid arguments and a directory without data", () =>
  withData(2, async (data) => {
    assert.equal((await run("repair", data)).code, 2);
    assert.equal((await run("verify", data, "--limit", "3")).code, 2);
    assert.equal((await run("dump", data, "--from", "x")).code, 2);
    assert.equal((await run("verify")).code, 2);
    const { code, errors } = await run("verify", join(data, "nothing"));
    assert.equal(code, 1);
    assert.match(errors, /there is no storage in /);
  }));

test("storage dump --json decodes the member list of a snapshot", () =>
  withData(2, async (data) => {
    const list = { records: [{ peerId: 3, nodeId: 3, name: "c" }], removed: [1] };
    const confState = createConfState({ voters: [3] });
    const metadata = { index: 9, term: 1, confState, members: encodeMemberList(list) };
    const storage = await SqliteNodeStorage.open({ data, cluster: "tests", id: 3 });
    await storage.region(1)!.append({ snapshot: { metadata, data: new Uint8Array(0) } });
    await storage.close();
    const [, region] = (await run("dump", data, "--json", "--log-only")).output.split("\n");
    assert.deepEqual(JSON.parse(region).state.snapshot.members, list);
  }));
