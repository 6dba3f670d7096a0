/** `flaredb recover`: preserved data, loss report and preconditions. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommandLine } from "../../../../src/server/cli/command_line.ts";
import { encodeCommand, putRequest } from "../../../../src/server/kv/mod.ts";
import {
  type ConfState,
  createConfState,
  createEntry,
  encodeConfChangeV2,
  type RaftLogEntry,
} from "../../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { withSingleServer } from "../../assembly/single_server.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { integrationTest } from "../../../harness/tiers.ts";

const CLUSTER = "shop";
const THREE = createConfState({ voters: [1, 2, 3] });

async function recover(...args: string[]): Promise<{ code: number; output: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(["recover", ...args], terminal);
  return { code, output: terminal.output + terminal.errors };
}

function put(index: number, term: number, key: string): RaftLogEntry {
  const bytes = new TextEncoder().encode(key);
  return createEntry({
    index,
    term,
    command: encodeCommand("put", putRequest({ key: bytes })),
  });
}

/** Creates a data directory with the given log entries and commit index. */
async function makeNode(
  directory: string,
  nodeId: number,
  entries: readonly RaftLogEntry[],
  commitIndex = entries.at(-1)!.index,
  confState: ConfState = THREE,
): Promise<string> {
  const storage = await SqliteNodeStorage.open({
    data: directory,
    cluster: CLUSTER,
    id: nodeId,
  });
  const initial = { index: 1, term: 1, confState };
  const region = await storage.createRegion({ regionId: 1, peerId: nodeId, initial });
  const currentTerm = entries.at(-1)!.term;
  await region.append({ entries, hardState: { currentTerm, votedFor: 0, commitIndex } });
  await storage.close();
  return directory;
}

/** Starts node 1 from recovered data, asserts that it is the only voter, and returns its keys. */
function serveAlone(data: string): Promise<string[]> {
  return withSingleServer(1, data, async (client) => {
    const { kvs } = await client.get("", { prefix: true });
    const { members } = await client.memberList();
    assert.deepEqual(members.map(({ nodeId, isLearner }) => [nodeId, isLearner]), [[1, false]]);
    return kvs.map(({ key }) => new TextDecoder().decode(key));
  });
}

/** Hashes each file in a directory except `lock.db`, which verification may create. */
function contentOf(root: string): string[] {
  return readdirSync(root).sort().filter((name) => name !== "lock.db").map((name) =>
    `${name} ${createHash("sha256").update(readFileSync(join(root, name))).digest("hex")}`
  );
}

integrationTest(
  "recovery keeps all entries, including uncommitted ones, and drops the old members",
  () =>
    withDirectory(async (root) => {
      // Uncommitted: a write, and a membership change that replaces this member with node 4.
      const change = encodeConfChangeV2({
        transition: "auto",
        changes: [{ type: "add-node", peerId: 4 }, { type: "remove-node", peerId: 1 }],
        context: new Uint8Array(0),
      });
      const data = await makeNode(join(root, "old"), 1, [
        put(2, 2, "committed"),
        put(3, 2, "doubtful"),
        createEntry({ index: 4, term: 2, type: "conf-change-v2", command: change }),
      ], 2);
      const before = contentOf(data);
      const dryRun = await recover(data);
      assert.equal(dryRun.code, 1);
      assert.match(
        dryRun.output,
        /^Missing: every write after index 4\. The other members \(2, 3\)/m,
      );
      assert.match(dryRun.output, /^In doubt: entries 3 to 4\./m);
      assert.match(dryRun.output, /no changes were made/);
      const target = join(root, "new");
      const { code, output } = await recover(data, "--data-dir", target, "--yes");
      assert.equal(code, 0, output);
      assert.deepEqual(contentOf(data), before);
      assert.match(
        (await recover(data, "--data-dir", target, "--yes")).output,
        /already contains data/,
      );

      assert.deepEqual(await serveAlone(target), ["committed", "doubtful"]);
      assert.match((await recover(target)).output, /the survivors form a quorum/);
    }),
);

test("the survivor with the most up-to-date log must be listed first", () =>
  withDirectory(async (root) => {
    const five = createConfState({ voters: [1, 2, 3, 4, 5] });
    const long = [put(2, 2, "a"), put(3, 2, "b"), put(4, 2, "c")];
    const late = [put(2, 2, "a"), put(3, 3, "d")];
    const one = await makeNode(join(root, "1"), 1, long, 2, five);
    const two = await makeNode(join(root, "2"), 2, late, 2, five);
    const wrong = await recover(one, two, "--data-dir", join(root, "new"), "--yes");
    assert.equal(wrong.code, 1);
    assert.ok(wrong.output.includes(`${two} has a more up-to-date log than ${one}`), wrong.output);
    assert.match(wrong.output, /List that directory first/);
    assert.match((await recover(two, one)).output, /^Missing: every write after index 3\./m);
    const shorter = await makeNode(join(root, "3"), 3, late.slice(0, 1), 2, five);
    assert.match((await recover(shorter, one)).output, /has a more up-to-date log than/);
    const majority = await recover(one, two, shorter, "--data-dir", join(root, "new"), "--yes");
    assert.match(majority.output, /form a quorum\. Start them normally/);
    assert.equal(majority.code, 1);
  }));

integrationTest(
  "a majority of only one half of a joint configuration is not a quorum",
  () =>
    withDirectory(async (root) => {
      const joint = createConfState({ voters: [1], votersOutgoing: [1, 2, 3] });
      const data = await makeNode(join(root, "old"), 1, [put(2, 2, "a")], 2, joint);
      const { code, output } = await recover(data, "--data-dir", join(root, "new"), "--yes");
      assert.equal(code, 0, output);
      assert.deepEqual(await serveAlone(join(root, "new")), ["a"]);
    }),
);

integrationTest(
  "a learner that lost log entries can still lead the recovered cluster",
  () =>
    withDirectory(async (root) => {
      const learner = createConfState({ voters: [2, 3], learners: [1] });
      const data = await makeNode(join(root, "old"), 1, [put(2, 2, "a")], 2, learner);
      const storage = await SqliteNodeStorage.open({
        data,
        cluster: CLUSTER,
        id: 1,
      });
      await storage.region(1)!.append({ facts: { lostTerm: 2 } });
      await storage.close();
      const { code, output } = await recover(data, "--data-dir", join(root, "new"), "--yes");
      assert.equal(code, 0, output);
      assert.match(output, /^This member has lost acknowledged log entries/m);
      assert.deepEqual(await serveAlone(join(root, "new")), ["a"]);
    }),
);

test("a survivor that has lost entries does not count toward an intact quorum", () =>
  withDirectory(async (root) => {
    const intact = await makeNode(join(root, "1"), 1, [put(2, 2, "a"), put(3, 2, "b")]);
    const data = await makeNode(join(root, "2"), 2, [put(2, 2, "a")]);
    assert.match((await recover(intact, data)).output, /form a quorum/);
    const storage = await SqliteNodeStorage.open({ data, cluster: CLUSTER, id: 2 });
    await storage.region(1)!.append({ facts: { lostTerm: 2 } });
    await storage.close();
    const { code, output } = await recover(intact, data, "--data-dir", join(root, "new"), "--yes");
    assert.equal(code, 0, output);
  }));

test("recover rejects a locked, corrupted or missing data directory", () =>
  withDirectory(async (root) => {
    assert.match((await recover(root)).output, /there is no storage in /);
    const data = await makeNode(join(root, "1"), 1, [put(2, 2, "a"), put(3, 2, "b")]);
    const identity = { cluster: CLUSTER, id: 1 };
    const storage = await SqliteNodeStorage.open({ data, ...identity });
    assert.match((await recover(data)).output, /stop it first/);
    await storage.close();
    const { DatabaseSync } = await import("node:sqlite");
    const database = new DatabaseSync(join(data, "raft.db"));
    database.prepare("UPDATE raft_log SET term = 7 WHERE key & 255 = 2").run();
    database.close();
    const { code, output } = await recover(data, "--data-dir", join(root, "new"), "--yes");
    assert.equal(code, 1);
    assert.match(output, /failed verification: .*fails its checksum/);
  }));

integrationTest(
  "a revision bump follows the unapplied entries, and its absence is warned of",
  () =>
    withDirectory(async (root) => {
      const data = await makeNode(join(root, "old"), 1, [put(2, 2, "a"), put(3, 2, "b")], 2);
      assert.match((await recover(data)).output, /^warning: .*--bump-revision/m);
      const [target, bump] = [join(root, "new"), ["--bump-revision", "1000", "--mark-compacted"]];
      assert.doesNotMatch(
        (await recover(data, "--data-dir", target, "--yes", ...bump)).output,
        /warning/,
      );
      // The second start must not apply the bump again.
      for (let start = 0; start < 2; start++) {
        await withSingleServer(1, target, async (client) => {
          const { header, kvs } = await client.get("", { prefix: true });
          assert.deepEqual([header.revision, ...kvs.map((kv) => kv.modRevision)], [1003, 2, 3]);
          await assert.rejects(client.get("a", { revision: 1002 }), /compacted/);
        });
      }
    }),
);
