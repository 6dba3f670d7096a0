/**
 * Acknowledged writes survive killing the leader during a load, and then killing all three nodes.
 */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { fullTest } from "../harness/tiers.ts";
import { type DevNode, withSandbox } from "./support.ts";
import { killPid } from "../harness/process.ts";
import { until, within } from "../harness/wait.ts";

const RECORD_COUNT = 40_000;
const PAGE_KEYS = 10_000;
const READ_TIMEOUT_MS = 30_000;

/** Returns words from the system dictionary, or generated words if none is installed. */
function words(): string[] {
  for (const path of ["/usr/share/dict/american-english", "/usr/share/dict/words"]) {
    if (!existsSync(path)) continue;
    const found = readFileSync(path, "utf8").split("\n").filter((word) => word !== "");
    if (found.length >= RECORD_COUNT) return found.slice(0, RECORD_COUNT);
  }
  return Array.from({ length: RECORD_COUNT }, (_, index) => `word-${index.toString(36)}`);
}

const valueOf = (word: string) => `${word} means ${[...word].reverse().join("")}`;

/** Reads the file written by `flaredb load --acknowledged`. */
function acknowledgedRecords(file: string): Map<string, string> {
  const lines = readFileSync(file, "utf8").split("\n").filter((line) => line !== "");
  return new Map(lines.map((line) => {
    const { key, value } = JSON.parse(line) as { key: string; value: string };
    return [key, value];
  }));
}

/** Reads all keys and values from one member, linearizably. */
async function readAll(endpoint: string): Promise<Map<string, string>> {
  const client = new EtcdClient({ endpoints: [endpoint], timeoutMs: READ_TIMEOUT_MS });
  const found = new Map<string, string>();
  const text = (bytes: Uint8Array) => Buffer.from(bytes).toString("utf8");
  try {
    let from: Uint8Array = Uint8Array.of(0);
    for (;;) {
      const { kvs, more } = await client.get(from, {
        rangeEnd: Uint8Array.of(0),
        limit: PAGE_KEYS,
      });
      for (const { key, value } of kvs) found.set(text(key), text(value));
      if (!more) return found;
      from = Buffer.concat([kvs[kvs.length - 1].key, Uint8Array.of(0)]);
    }
  } finally {
    client.close();
  }
}

async function assertHolds(nodes: readonly DevNode[], records: Map<string, string>): Promise<void> {
  for (const { id, client } of nodes) {
    const found = await readAll(client);
    const lost = [...records].filter(([key, value]) => found.get(key) !== value);
    assert.deepEqual(lost.slice(0, 5), [], `node ${id} lost ${lost.length} acknowledged records`);
  }
}

/** Waits for a node to report that it is the leader. */
async function currentLeader(nodes: readonly DevNode[]): Promise<DevNode> {
  return await until("a leader", async () => {
    for (const node of nodes) {
      const client = new EtcdClient({ endpoints: [node.client], timeoutMs: 1000 });
      try {
        const { leader, header } = await client.status();
        if (leader !== 0n && leader === header.memberId) return node;
      } catch {
        // The node is unreachable; try the next.
      } finally {
        client.close();
      }
    }
    return undefined;
  });
}

/** Watches all keys and fails on a skipped, repeated or out-of-order revision. */
async function followAll(client: EtcdClient, count: number): Promise<void> {
  const watch = client.watch("", { prefix: true });
  let last = await watch.created;
  const end = last + count;
  for await (const { kv } of watch) {
    assert.equal(kv.modRevision, last + 1, "the next revision");
    last = kv.modRevision;
    if (last === end) return;
  }
}

function startArguments({ data, peer, client }: DevNode): string[] {
  return ["start", "--data-dir", data, "--listen-peer-urls", peer, "--listen-client-urls", client];
}

fullTest(
  "acknowledged keys survive killing the leader during a load, then all nodes",
  () =>
    withSandbox(async (sandbox) => {
      const data = join(sandbox.directory, "data");
      const input = join(sandbox.directory, "words.tsv");
      const acknowledgedFile = join(sandbox.directory, "acknowledged.jsonl");
      writeFileSync(input, words().map((word) => `${word}\t${valueOf(word)}\n`).join(""));
      const inputBytes = statSync(input).size;

      const dev = await sandbox.dev(["--data-dir", data]);
      const endpoints = dev.nodes.map(({ client }) => client).join(",");
      // Watch through the leader, so that killing it forces the watch to resume elsewhere.
      const leader = await currentLeader(dev.nodes);
      const others = dev.nodes.filter(({ id }) => id !== leader.id);
      const follower = new EtcdClient({
        endpoints: [leader, ...others].map(({ client }) => client),
      });
      const followed = followAll(follower, RECORD_COUNT);
      const load = sandbox.flaredb([
        "load",
        input,
        "--endpoints",
        endpoints,
        "--acknowledged",
        acknowledgedFile,
        "--in-flight",
        "256",
        "--json",
      ]);
      await until(
        "a third of the keys to be loaded",
        () => existsSync(acknowledgedFile) && statSync(acknowledgedFile).size > inputBytes / 2,
        120_000,
      );
      const killed = await currentLeader(dev.nodes);
      assert.ok(load.isRunning, load.transcript());
      killPid(killed.pid);
      const inTheMiddle = acknowledgedRecords(acknowledgedFile).size;
      assert.ok(
        inTheMiddle > 0 && inTheMiddle < RECORD_COUNT,
        `${inTheMiddle} keys were loaded before the kill`,
      );

      const code = await within("the load command to exit", load.ended, 240_000);
      assert.equal(code, 0, load.transcript());
      assert.equal(JSON.parse(load.standardOutput).acknowledged, RECORD_COUNT);
      const records = acknowledgedRecords(acknowledgedFile);
      assert.equal(records.size, RECORD_COUNT);
      await within("the watch to finish", followed, 60_000);
      follower.close();
      const living = dev.nodes.filter(({ id }) => id !== killed.id);
      await assertHolds(living, records);
      assert.notEqual((await currentLeader(living)).id, killed.id);

      const again = sandbox.flaredb(startArguments(killed));
      await assertHolds([killed], records).catch((error) => {
        throw new Error(`${error.message}\n${again.transcript()}`);
      });

      killPid(again.pid);
      for (const { pid } of living) killPid(pid);
      assert.equal(await dev.process.exitCode(), 1, "dev exits when all its nodes have exited");

      const restarted = await sandbox.dev(["--data-dir", data]);
      await assertHolds(restarted.nodes, records);
    }),
);
