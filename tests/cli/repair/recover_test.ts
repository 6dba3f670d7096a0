/** `flaredb recover`: what it keeps of a member's data, what it says of it, and when it refuses. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runCommandLine } from "../../../src/cli/mod.ts";
import { encodeCommand, putRequest } from "../../../src/kv/mod.ts";
import {
  type ConfState,
  createConfState,
  createEntry,
  encodeConfChangeV2,
  type RaftLogEntry,
} from "../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { FakeTerminal } from "../fake_terminal.ts";
import { withSoleServer } from "../../server/single_server.ts";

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

/** Makes the data of a node, whose log has these entries, and knows that they are committed up to an index. */
async function makeNode(
  directory: string,
  nodeId: number,
  entries: readonly RaftLogEntry[],
  commitIndex = entries.at(-1)!.index,
  confState: ConfState = THREE,
): Promise<string> {
  const storage = await SqliteNodeStorage.open({
    directory,
    identity: { clusterId: CLUSTER, nodeId },
    writer: "direct",
  });
  const initial = { index: 1, term: 1, confState };
  const region = await storage.createRegion({ regionId: 1, peerId: nodeId, initial });
  const currentTerm = entries.at(-1)!.term;
  await region.append({ entries, hardState: { currentTerm, votedFor: 0, commitIndex } });
  await storage.close();
  return directory;
}

async function withDirectory(body: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "flaredb-recover-"));
  try {
    await body(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Starts node 1 with data that was recovered, and returns the keys it has, once it leads by itself. */
function serveAlone(data: string): Promise<string[]> {
  return withSoleServer(1, data, async (client) => {
    const { kvs } = await client.get("", { prefix: true });
    const { members } = await client.memberList();
    assert.deepEqual(members.map(({ nodeId, isLearner }) => [nodeId, isLearner]), [[1, false]]);
    return kvs.map(({ key }) => new TextDecoder().decode(key));
  });
}

/** What a folder holds, but for the lock, which every look at it may make. */
function contentOf(folder: string): string[] {
  return readdirSync(folder).sort().filter((name) => name !== "lock.db").map((name) =>
    `${name} ${createHash("sha256").update(readFileSync(join(folder, name))).digest("hex")}`
  );
}

test("the new cluster has all entries, those in doubt too, and no old member", () =>
  withDirectory(async (folder) => {
    // In doubt are a write and a change that would let 2, 3 and 4 decide without this member.
    const change = encodeConfChangeV2({
      transition: "auto",
      changes: [{ type: "add-node", peerId: 4 }, { type: "remove-node", peerId: 1 }],
      context: new Uint8Array(0),
    });
    const data = await makeNode(join(folder, "old"), 1, [
      put(2, 2, "committed"),
      put(3, 2, "doubtful"),
      createEntry({ index: 4, term: 2, type: "conf-change-v2", command: change }),
    ], 2);
    const before = contentOf(data);
    const looked = await recover(data);
    assert.equal(looked.code, 1);
    assert.match(looked.output, /^Missing: every write after index 4\. The others \(2, 3\)/m);
    assert.match(looked.output, /^In doubt: entries 3 to 4\./m);
    assert.match(looked.output, /nothing was done yet/);
    const target = join(folder, "new");
    const { code, output } = await recover(data, "--data", target, "--yes");
    assert.equal(code, 0, output);
    assert.deepEqual(contentOf(data), before);
    assert.match((await recover(data, "--data", target, "--yes")).output, /holds data already/);

    assert.deepEqual(await serveAlone(target), ["committed", "doubtful"]);
    assert.match((await recover(target)).output, /these are a majority of the voters/);
  }));

test("of several folders the one with most must come first: by term, then by index", () =>
  withDirectory(async (folder) => {
    const five = createConfState({ voters: [1, 2, 3, 4, 5] });
    const long = [put(2, 2, "a"), put(3, 2, "b"), put(4, 2, "c")];
    const late = [put(2, 2, "a"), put(3, 3, "d")];
    const one = await makeNode(join(folder, "1"), 1, long, 2, five);
    const two = await makeNode(join(folder, "2"), 2, late, 2, five);
    const wrong = await recover(one, two, "--data", join(folder, "new"), "--yes");
    assert.equal(wrong.code, 1);
    assert.ok(wrong.output.includes(`${two} has more than ${one}`), wrong.output);
    assert.match(wrong.output, /Name that folder first/);
    assert.match((await recover(two, one)).output, /^Missing: every write after index 3\./m);
    const shorter = await makeNode(join(folder, "3"), 3, late.slice(0, 1), 2, five);
    assert.match((await recover(shorter, one)).output, /has more than/);
    const majority = await recover(one, two, shorter, "--data", join(folder, "new"), "--yes");
    assert.match(majority.output, /a majority of the voters\. Start them as usual/);
    assert.equal(majority.code, 1);
  }));

test("a majority of one half of a joint configuration does not decide", () =>
  withDirectory(async (folder) => {
    const joint = createConfState({ voters: [1], votersOutgoing: [1, 2, 3] });
    const data = await makeNode(join(folder, "old"), 1, [put(2, 2, "a")], 2, joint);
    const { code, output } = await recover(data, "--data", join(folder, "new"), "--yes");
    assert.equal(code, 0, output);
    assert.deepEqual(await serveAlone(join(folder, "new")), ["a"]);
  }));

test("a learner that lost entries, and has no vote for either reason, leads the new cluster", () =>
  withDirectory(async (folder) => {
    const learner = createConfState({ voters: [2, 3], learners: [1] });
    const data = await makeNode(join(folder, "old"), 1, [put(2, 2, "a")], 2, learner);
    const storage = await SqliteNodeStorage.open({
      directory: data,
      identity: { clusterId: CLUSTER, nodeId: 1 },
    });
    await storage.region(1)!.append({ lostTerm: 2 });
    await storage.close();
    const { code, output } = await recover(data, "--data", join(folder, "new"), "--yes");
    assert.equal(code, 0, output);
    assert.match(output, /^Part of its log is lost, which it had acknowledged/m);
    assert.deepEqual(await serveAlone(join(folder, "new")), ["a"]);
  }));

test("data that is in use, damaged or absent is refused", () =>
  withDirectory(async (folder) => {
    assert.match((await recover(folder)).output, /There is no storage in /);
    const data = await makeNode(join(folder, "1"), 1, [put(2, 2, "a"), put(3, 2, "b")]);
    const identity = { clusterId: CLUSTER, nodeId: 1 };
    const storage = await SqliteNodeStorage.open({ directory: data, identity });
    assert.match((await recover(data)).output, /stop it first/);
    await storage.close();
    const { DatabaseSync } = await import("node:sqlite");
    const database = new DatabaseSync(join(data, "raft.db"));
    database.prepare("UPDATE raft_log SET term = 7 WHERE key & 255 = 2").run();
    database.close();
    const { code, output } = await recover(data, "--data", join(folder, "new"), "--yes");
    assert.equal(code, 1);
    assert.match(output, /is not sound: .*fails its checksum/);
  }));
