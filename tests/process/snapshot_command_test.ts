/** `flaredb snapshot save` and `restore`. */

import assert from "node:assert/strict";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { reservePorts } from "../harness/reserved_ports.ts";
import { restoreBackup } from "../../src/server/backup/mod.ts";
import { runCommandLine } from "../../src/server/cli/command_line.ts";
import { type RunningServer, startEtcd } from "../../src/server/api/server.ts";
import type { ServerMember } from "../../src/server/assembly/options.ts";
import { serve } from "../../src/server/assembly/serve.ts";
import { EtcdClient } from "../../src/server/etcd/mod.ts";
import { commandOf, runProcess, straceMissing } from "../harness/sweeps/sweep.ts";
import { FakeTerminal } from "../server/cli/fake_terminal.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";
import { hasProgram, withSandbox } from "./support.ts";
import { until } from "../harness/wait.ts";

const LONG = { timeout: 300_000 };
process.env.ETCDCTL_API = "3";

async function freeMembers(count: number): Promise<Required<Omit<ServerMember, "name">>[]> {
  const ports = await reservePorts(2 * count);
  return Array.from({ length: count }, (_, at) => ({
    nodeId: at + 1,
    address: `127.0.0.1:${ports[2 * at]}`,
    clientAddress: `127.0.0.1:${ports[2 * at + 1]}`,
  }));
}

function start(members: ServerMember[], nodeId: number, clusterId: string, data: string) {
  return serve({ nodeId, clusterId, data, members, tickMs: 20 });
}

async function run(...args: string[]): Promise<{ code: number; output: string; errors: string }> {
  const terminal = new FakeTerminal();
  const code = await runCommandLine(args, terminal);
  return { code, output: terminal.output, errors: terminal.errors };
}

integrationTest("a restored cluster has the same keys and revisions", LONG, async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshot-"));
  const running: RunningServer[] = [];
  try {
    const old = await freeMembers(1);
    running.push(await start(old, 1, "old", join(directory, "old")));
    const client = new EtcdClient({ endpoints: [old[0].clientAddress], timeoutMs: 30_000 });
    for (let at = 0; at < 50; at++) await client.put(`key/${at % 20}`, `value ${at}`);
    const before = await client.get("key/", { prefix: true });
    client.close();
    const file = join(directory, "backup.db");
    const saved = await run("snapshot", "save", file, "--endpoints", old[0].clientAddress);
    assert.equal(saved.code, 0, saved.errors);
    assert.match(saved.output, /^saved .* as of index \d+\n$/);
    const bytes = await readFile(file);
    assert.equal(bytes.length % 512, 32, "etcdctl detects the checksum by this length");

    const members = await freeMembers(3);
    const list = members.map(({ nodeId, address }) => `${nodeId}=http://${address}`).join(",");
    const restore = (id: number, from = file) =>
      run(
        "snapshot",
        "restore",
        from,
        `--data-dir=${join(directory, `new-${id}`)}`,
        `--name=${id}`,
        `--initial-cluster=${list}`,
      );
    for (const id of [1, 2]) assert.equal((await restore(id)).code, 0);
    assert.match((await restore(1)).errors, /already contains data/);
    for (const length of [3, 300]) {
      const cut = join(directory, `cut-${length}.db`);
      await writeFile(cut, bytes.subarray(0, length));
      assert.ok(
        (await restore(3, cut)).errors.includes(`cannot read ${cut}: the file is truncated`),
      );
    }
    bytes[bytes.length >> 1] ^= 1;
    await writeFile(join(directory, "corrupted.db"), bytes);
    assert.match(
      (await restore(3, join(directory, "corrupted.db"))).errors,
      /checksum or length mismatch/,
    );

    assert.equal((await restore(3)).code, 0);
    for (const { nodeId, clientAddress } of members) {
      const data = join(directory, `new-${nodeId}`);
      running.push(await startEtcd({ data, clientListen: clientAddress, tickMs: 20 }));
    }
    for (const member of members) {
      const reader = new EtcdClient({ endpoints: [member.clientAddress], timeoutMs: 60_000 });
      const after = await reader.get("key/", { prefix: true });
      assert.deepEqual(after.kvs, before.kvs);
      assert.equal(after.header.revision, before.header.revision);
      const { members: listed } = await reader.memberList();
      assert.equal(listed.length, 3);
      reader.close();
    }
  } finally {
    for (const server of running) await server.stop();
    await rm(directory, { recursive: true, force: true });
  }
});

fullTest("nodes restored with different member lists do not form a cluster", LONG, async () => {
  const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshot-"));
  const running: RunningServer[] = [];
  try {
    const old = await freeMembers(1);
    running.push(await start(old, 1, "old", join(directory, "old")));
    await run("put", "a", "1", "--endpoints", old[0].clientAddress);
    const file = join(directory, "backup.db");
    const saved = await run("snapshot", "save", file, "--endpoints", old[0].clientAddress);
    assert.equal(saved.code, 0, saved.errors);
    const members = await freeMembers(2);
    for (const [nodeId, voters] of [[1, [1]], [2, [1, 2]]] as const) {
      const data = join(directory, `new-${nodeId}`);
      await restoreBackup({ from: file, data, id: nodeId, cluster: "new", voters });
      running.push(await start(members, nodeId, "new", data));
    }
    const client = new EtcdClient({ endpoints: [members[0].clientAddress], timeoutMs: 30_000 });
    const reason = await until("the bootstrap mismatch", async () => {
      const { errors } = await client.status();
      return errors.find((error) => error.includes("disagree"));
    });
    client.close();
    assert.match(reason, /node 1 has restored .* for 1\), and node 2 has restored .* for 1, 2\)$/);
  } finally {
    for (const server of running) await server.stop();
    await rm(directory, { recursive: true, force: true });
  }
});

fullTest(
  "snapshot save fails if it cannot sync the output directory",
  { ...LONG, skip: straceMissing() },
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshot-"));
    const [member] = await freeMembers(1);
    const server = await start([member], 1, "old", join(directory, "node"));
    try {
      await run("put", "a", "1", "--endpoints", member.clientAddress);
      const backups = join(directory, "backups");
      await mkdir(backups);
      const file = join(backups, "backup.db");
      const save = ["snapshot", "save", file, "--endpoints", member.clientAddress];
      // Inject the fsync failure only for the directory, not for the file.
      const strace = ["-f", "-qq", "-o", "/dev/null", "-P", backups, "-e", "trace=fsync"];
      const command = commandOf("../../../src/server/cli/main.ts", save);
      const failed = await runProcess([
        "strace",
        ...strace,
        "-e",
        "inject=fsync:error=EIO",
        ...command,
      ]);
      assert.equal(failed.code, 1, failed.errors);
      assert.match(failed.errors, /backup\.db is complete but may not survive power loss/);
      const saved = await runProcess(["strace", ...strace, ...command]);
      assert.equal(saved.code, 0, saved.errors);
    } finally {
      await server.stop();
      await rm(directory, { recursive: true, force: true });
    }
  },
);

fullTest(
  "etcdctl saves a snapshot that flaredb restores",
  { ...LONG, skip: hasProgram("etcdctl") ? false : "etcdctl is not installed" },
  () =>
    withSandbox(async (sandbox) => {
      const directory = await mkdtemp(join(tmpdir(), "flaredb-snapshot-"));
      const members = await freeMembers(1);
      const server = await start(members, 1, "old", join(directory, "old"));
      try {
        const client = new EtcdClient({ endpoints: [members[0].clientAddress], timeoutMs: 30_000 });
        await client.put("a", "1");
        client.close();
        const file = join(directory, "etcdctl.db");
        const endpoint = `--endpoints=${members[0].clientAddress}`;
        const saved = await sandbox.runProgram("etcdctl", [endpoint, "snapshot", "save", file]);
        assert.equal(saved.code, 0, saved.stderr);
        const restored = await run(
          "snapshot",
          "restore",
          file,
          "--data-dir",
          join(directory, "new"),
        );
        assert.equal(restored.code, 0, restored.errors);
      } finally {
        await server.stop();
        await rm(directory, { recursive: true, force: true });
      }
    }),
);
