/** A data directory belongs to one node of one cluster, and to one process at a time. */
import assert from "node:assert/strict";
import { closeSync, existsSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { reservePorts } from "../harness/reserved_ports.ts";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { serve } from "../../src/server/assembly/serve.ts";
import { readStoredNode } from "../../src/storage/sqlite/mod.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { type Sandbox, withSandbox } from "./support.ts";
import type { TestProcess } from "../harness/process.ts";
import { until } from "../harness/wait.ts";

interface OneNode {
  readonly client: string;
  readonly data: string;
  /** Returns the arguments of `flaredb start`, with optional overrides. */
  arguments(replaced?: Readonly<Record<string, string>>): string[];
}

async function oneNode(sandbox: Sandbox): Promise<OneNode> {
  const [peerPort, clientPort] = await reservePorts(2);
  const client = `127.0.0.1:${clientPort}`;
  const data = join(sandbox.directory, "data");
  const options: Record<string, string> = {
    "data-dir": data,
    "listen-peer-urls": `127.0.0.1:${peerPort}`,
    "listen-client-urls": client,
    "heartbeat-interval": "10",
    "election-timeout": "100",
  };
  return {
    client,
    data,
    arguments: (replaced = {}) => [
      "start",
      ...Object.entries({ ...options, ...replaced }).flatMap((
        [name, value],
      ) => [`--${name}`, value]),
    ],
  };
}

/** Waits until the node accepts a write. */
async function untilServing(sandbox: Sandbox, node: OneNode, started: TestProcess): Promise<void> {
  let failure = "";
  await until(() => `a successful put: ${failure}${started.transcript()}`, async () => {
    started.checkRunning();
    const put = await sandbox.run(["put", "a", "1", "--endpoints", node.client]);
    failure = put.stderr;
    return put.code === 0;
  });
}

async function stopCleanly(started: TestProcess): Promise<void> {
  started.kill("SIGTERM");
  assert.equal(await started.exitCode(), 0, started.transcript());
}

integrationTest(
  "a second process on a data directory is rejected without affecting the first",
  () =>
    withSandbox(async (sandbox) => {
      const node = await oneNode(sandbox);
      const first = sandbox.flaredb(node.arguments());
      await untilServing(sandbox, node, first);
      const [peerPort, clientPort] = await reservePorts(2);
      const elsewhere = {
        "listen-peer-urls": `127.0.0.1:${peerPort}`,
        "listen-client-urls": `127.0.0.1:${clientPort}`,
      };
      const second = await sandbox.run(node.arguments(elsewhere));
      assert.equal(second.code, 1, second.stderr);
      assert.match(
        second.stderr,
        /flaredb start: cannot start: .*is open already, in this process or another/,
      );
      assert.ok(second.stderr.includes(node.data), "the error names the directory");
      const get = await sandbox.run(["get", "a", "--endpoints", node.client]);
      assert.equal(get.stdout, "a\n1\n", get.stderr);
      await stopCleanly(first);
    }),
);

fullTest(
  "data of another cluster or node is rejected and left unchanged",
  () =>
    withSandbox(async (sandbox) => {
      const node = await oneNode(sandbox);
      const first = sandbox.flaredb(node.arguments());
      await untilServing(sandbox, node, first);
      await stopCleanly(first);

      const { id: nodeId, cluster: clusterId } = readStoredNode(node.data)!.identity;
      const serveAs = (nodeId: number, clusterId: string) =>
        serve({
          nodeId,
          clusterId,
          data: node.data,
          members: [{ nodeId, address: "127.0.0.1:0" }],
        });
      await assert.rejects(serveAs(nodeId, "bank"), new RegExp(`(?=.*bank).*${clusterId}`));
      await assert.rejects(serveAs(2, clusterId), /\b1\b.*\b2\b|\b2\b.*\b1\b/);

      const again = sandbox.flaredb(node.arguments());
      const get = await until("the node with its data", async () => {
        const result = await sandbox.run(["get", "a", "--endpoints", node.client]);
        return result.code === 0 && result;
      });
      assert.equal(get.stdout, "a\n1\n");
      await stopCleanly(again);
    }),
);

integrationTest(
  "a node shuts down cleanly on SIGINT or closed stdin and keeps its databases",
  () =>
    withSandbox(async (sandbox) => {
      const node = await oneNode(sandbox);
      const first = sandbox.flaredb(node.arguments());
      await untilServing(sandbox, node, first);
      first.kill("SIGINT");
      assert.equal(await first.exitCode(), 0, first.transcript());
      for (const name of ["raft.db", "lock.db", "kv.db"]) {
        assert.ok(existsSync(join(node.data, name)), name);
      }
      const second = sandbox.flaredb([...node.arguments(), "--stop-with-stdin"], "");
      assert.equal(await second.exitCode(), 0, second.transcript());
      assert.match(second.standardError, /stdin closed/);
    }),
);

fullTest("start reports an address that is in use", () =>
  withSandbox(async (sandbox) => {
    const node = await oneNode(sandbox);
    const first = sandbox.flaredb(node.arguments());
    await untilServing(sandbox, node, first);
    const second = await sandbox.run(
      node.arguments({ "data-dir": join(sandbox.directory, "other") }),
    );
    assert.equal(second.code, 1, second.stderr);
    assert.match(second.stderr, /cannot start: .*127\.0\.0\.1:\d+/);
    await stopCleanly(first);
  }));

fullTest(
  "a corrupted value is never served: the node stops with an error and cannot restart",
  () =>
    withSandbox(async (sandbox) => {
      const node = await oneNode(sandbox);
      const first = sandbox.flaredb(node.arguments());
      await untilServing(sandbox, node, first);
      // The value is large enough for SQLite overflow pages, which are loaded only when it is read.
      const value = "x".repeat(10_000);
      const put = await sandbox.run(["put", "b", value, "--endpoints", node.client]);
      assert.equal(put.code, 0, put.stderr);
      await stopCleanly(first);
      const second = sandbox.flaredb(node.arguments());
      await untilServing(sandbox, node, second);
      const path = join(node.data, "kv.db");
      const content = readFileSync(path);
      const file = openSync(path, "r+");
      let corrupted = 0;
      for (let page = 0; page < content.length; page += 4096) {
        const at = content.subarray(page, page + 4096).indexOf("x".repeat(1000));
        if (at >= 0) corrupted += writeSync(file, new Uint8Array([65]), 0, 1, page + at);
      }
      closeSync(file);
      assert.ok(corrupted > 0);
      const get = await sandbox.run(["get", "b", "--endpoints", node.client]);
      assert.equal(get.code, 1, get.stdout.slice(0, 100));
      assert.equal(get.stdout, "");
      assert.equal(await second.exitCode(), 1, second.transcript());
      assert.match(second.transcript(), /has stopped: .*kv\.db, .* fails its checksum/);
      const third = await sandbox.run(node.arguments());
      assert.equal(third.code, 1, third.stderr);
      assert.match(third.stderr, /kv\.db, row \d+ of history fails its checksum/);
    }),
);

fullTest(
  "start validates and applies the log compaction flags",
  () =>
    withSandbox(async (sandbox) => {
      const node = await oneNode(sandbox);
      const rejected = await sandbox.run(node.arguments({ "snapshot-count": "0.5" }));
      assert.equal(rejected.code, 2, rejected.stderr);
      assert.match(rejected.stderr, /--snapshot-count .* an integer from 0/);

      const often = {
        "snapshot-count": "20",
        "snapshot-catchup-entries": "5",
        "compact-keep-lagging": "10",
      };
      const started = sandbox.flaredb(node.arguments({ ...often, "log-level": "debug" }));
      await untilServing(sandbox, node, started);
      const client = new EtcdClient({ endpoints: [node.client] });
      try {
        for (let count = 0; count < 100; count++) await client.put("a", String(count));
      } finally {
        client.close();
      }
      await until("most of the log is gone", () => {
        const lines = started.standardError.matchAll(
          /compacting the log up to .* \((\d+) entries/g,
        );
        return [...lines].reduce((sum, [, entries]) => sum + Number(entries), 0) >= 80;
      });
      await stopCleanly(started);
      const verified = await sandbox.run(["storage", "verify", node.data, "--json"]);
      assert.equal(verified.code, 0, verified.stdout + verified.stderr);
      const [{ firstIndex, lastIndex }] = JSON.parse(verified.stdout).regions;
      assert.ok(lastIndex >= 100, `last index ${lastIndex}`);
      assert.ok(lastIndex - firstIndex < 30, `the log holds ${firstIndex} to ${lastIndex}`);
    }),
);
