/** Tests the CLI and the HTTP endpoints against the admin port of embedded nodes. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { CertificateFiles } from "../../../mod.ts";
import { adminPort } from "../../../src/server/api/admin.ts";
import { restoreBackup } from "../../../src/server/backup/mod.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { createCertificates, flaredb, LONG } from "../../embed/open/support.ts";
import { withLoopbackCluster } from "../../harness/loopback_cluster.ts";

const SLOW = { timeout: 120_000 };

/** Runs a CLI command that must succeed, and returns its output. */
async function run(endpoint: string, ...args: string[]): Promise<string> {
  const { code, text } = await flaredb(...args, "--endpoints", endpoint, "--timeout-ms", "30000");
  assert.equal(code, 0, text);
  return text;
}

async function get(address: string, path: string): Promise<string> {
  const response = await fetch(`http://${address}${path}`);
  return `${response.status} ${await response.text()}`;
}

test("adminPort() rejects unprotected and invalid addresses", () => {
  const address = "127.0.0.1:7101";
  assert.throws(() => adminPort({ address: "10.0.0.1:7101" }), /loopback address without TLS/);
  assert.throws(() => adminPort({ address, listen: "0.0.0.0:7101" }), /loopback address/);
  assert.throws(() => adminPort({ address: "0.0.0.0:7101", insecure: true }), /wildcard/);
  assert.throws(() => adminPort({ address, clientNames: ["alice"] }), /no effect without TLS/);
  assert.doesNotThrow(() => adminPort({ address: "10.0.0.1:7101", insecure: true }));
});

integrationTest(
  "the admin port serves status, probes and metrics, but no keys",
  SLOW,
  () =>
    withLoopbackCluster({}, async ({ start, admin }) => {
      const { index } = await (await start(1)).propose(Uint8Array.of(1), LONG);
      const [status] = JSON.parse(await run(admin(1), "status", "--json"));
      assert.deepEqual([status.nodeId, status.isLeader, status.errors], [1, true, []]);
      assert.ok(status.raftAppliedIndex >= index && status.dbSizeBytes > 0);
      assert.equal(await get(admin(1), "/readyz"), "200 ok\n");
      assert.match(await get(admin(1), "/metrics"), /^etcd_server_is_leader 1$/m);
      const put = await flaredb("put", "a", "b", "--endpoints", admin(1));
      assert.match(put.text, /an embedded node does not implement/);
    }),
);

fullTest(
  "a diverged member alone is unready, and status and metrics report it with the cause",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ start, admin }) => {
      const apply = () => {
        throw new Error("no such column");
      };
      const machine = { apply, snapshot: () => new Uint8Array(), restore() {} };
      const nodes = await Promise.all([start(1), start(2), start(3, { machine })]);
      await nodes[0].propose(Uint8Array.of(1), LONG);
      await until("the finding", () => nodes.every((it) => it.status().divergences.length > 0));
      await nodes[0].propose(Uint8Array.of(2), LONG);
      for (const id of [1, 2, 3]) {
        for (const path of ["/readyz", "/health?serializable=true"]) {
          assert.match(await get(admin(id), path), id === 3 ? /^503 [^]*CORRUPT/ : /^200 /);
        }
        assert.equal(await get(admin(id), "/livez"), "200 ok\n");
        assert.match(await get(admin(id), "/metrics"), /diverged_replicas{state="stopped"} 1$/m);
        assert.match(await run(admin(id), "status"), /member rebuild 3`.*no such column/);
      }
    }),
);

fullTest(
  "the admin port reports a pending bootstrap",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async ({ start, admin, directory }) => {
      await start(1);
      assert.match(await run(admin(1), "status"), /not bootstrapped/);
      assert.equal(await get(admin(1), "/livez"), "200 ok\n");
      assert.match(await get(admin(1), "/health"), /^503 .*NO LEADER/);
      const save = await flaredb("snapshot", "save", join(directory, "b"), "--endpoints", admin(1));
      assert.match(save.text, /not bootstrapped/);
    }),
);

integrationTest(
  "open() releases everything if the admin port is in use, and so does stop()",
  SLOW,
  () =>
    withLoopbackCluster({}, async ({ start, admin }) => {
      const holder = await start(2, { admin: adminPort({ address: admin(1) }) });
      await assert.rejects(start(1), { name: "ListenError" });
      await holder.stop();
      await (await start(1)).read(LONG);
    }),
);

fullTest(
  "flaredb member and doctor operate an embedded cluster",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async ({ start, admin, peer }) => {
      const [first, second] = await Promise.all([start(1), start(2, { admin: undefined })]);
      const doctor = async () => (await flaredb("doctor", admin(1), "--timeout-ms", "30000")).text;
      await first.read(LONG);
      const partial = await doctor();
      assert.match(partial, /Member 2 has not advertised an admin port/);
      assert.doesNotMatch(partial, /no quorum|never started/);

      const added = await run(admin(1), "member", "replace", "2", peer(3));
      assert.ok(added.includes(`open({ ...options, id: 3, address: "${peer(3)}" })`), added);
      const third = await start(3);
      assert.equal((await second.stopped)?.code, "REMOVED");
      await until(
        "member 3 advertises its admin port",
        () => first.members().every(({ clientAddress }) => clientAddress !== undefined),
      );
      assert.match(await run(admin(3), "member", "list"), new RegExp(`node-3 .*${admin(3)}`));
      assert.doesNotMatch(await doctor(), /respond|admin port|learner/);

      const remote = await flaredb("member", "add", "10.1.2.3:7004", "--endpoints", admin(1));
      assert.match(remote.text, /not a loopback address/);
      await run(admin(1), "member", "remove", "3");
      assert.equal((await third.stopped)?.code, "REMOVED");
      await assert.rejects(get(admin(3), "/livez"));
    }),
);

fullTest(
  "flaredb snapshot save takes a restorable backup without a quorum",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async ({ start, admin, peer, directory }) => {
      const state = randomBytes(9 * 1024 * 1024);
      const machine = { apply() {}, snapshot: () => state, restore() {} };
      const [first, second] = await Promise.all([1, 2].map((id) => start(id, { machine })));
      await first.propose(Uint8Array.of(1), LONG);
      await second.stop();
      const [file, data] = [join(directory, "backup"), join(directory, "restored")];
      await run(admin(1), "snapshot", "save", file);

      await restoreBackup({ from: file, data, id: 3, cluster: "copy", voters: [3] });
      let restored: Uint8Array = new Uint8Array();
      const copy = await start(3, {
        data,
        cluster: "copy",
        members: { 3: peer(3) },
        machine: { apply() {}, snapshot: () => restored, restore: (bytes) => restored = bytes },
      });
      await copy.read(LONG);
      assert.ok(state.equals(restored));
    }),
);

fullTest(
  "with TLS, the admin port admits only the named client certificates",
  SLOW,
  () =>
    withLoopbackCluster({}, async ({ start, admin, directory }) => {
      const files = await createCertificates(directory);
      await createCertificates(join(directory, "other"));
      const certificates = new CertificateFiles(files);
      certificates.close();
      const clientNames = ["client-alice.shop.flaredb"];
      const port = adminPort({ address: admin(1), certificates, clientNames });
      await (await start(1, { admin: port })).propose(Uint8Array.of(1), LONG);
      const file = join(directory, "backup");
      const ca = ["--cacert", files.ca];
      const as = (
        name: string,
      ) => [...ca, `--cert=${directory}/${name}.pem`, `--key=${directory}/${name}.key`];
      const save = ["snapshot", "save", file];
      await Promise.all([[], ca, as("bob"), as("node-1"), as("other/alice")].map(async (flags) => {
        const { code } = await flaredb("status", "--endpoints", admin(1), ...flags);
        assert.notEqual(code, 0, flags.join(" "));
      }));
      const denied = await flaredb(...save, "--endpoints", admin(1), ...as("bob"));
      assert.match(denied.text, /must have a name matching/);
      assert.ok(!existsSync(file));
      await run(admin(1), ...save, ...as("alice"));
      assert.ok(existsSync(file));
      assert.match(await run(admin(1), "member", "list", ...as("alice")), /https:/);
    }),
);

fullTest(
  "a new cluster knows all admin ports, and its leader can remove itself",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ start, admin }) => {
      const [first] = await Promise.all([1, 2, 3].map((id) => start(id, { tickMs: 100 })));
      await until("all are known", () => first.members().every((member) => member.clientAddress));
      assert.doesNotMatch((await flaredb("doctor", admin(1))).text, /not advertised/);
      await first.transferLeader(1, LONG);
      assert.deepEqual((await first.remove(1, LONG)).voters, [2, 3]);
    }),
);

fullTest(
  "a replaced member that restarts without data learns of its removal",
  () =>
    withLoopbackCluster({ initial: [1, 2, 3] }, async ({ directory, peer, start }) => {
      const [first, second, third] = await Promise.all([1, 2, 3].map((id) => start(id)));
      await third.read(LONG);
      await third.stop();
      await Promise.all([start(4), first.replace(3, { peerId: 4, address: peer(4) }, LONG)]);
      await Promise.all([first, second].map((node) => node.read(LONG)));
      const wiped = await start(3, { data: join(directory, "empty") });
      assert.equal((await wiped.stopped)?.code, "REMOVED");
    }),
);

fullTest(
  "flaredb snapshot save catches up with a quorum first",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async ({ start, admin, directory }) => {
      const [first, node] = await Promise.all([start(1), start(2)]);
      await first.propose(Uint8Array.of(1), LONG);
      const backup = node.backup.bind(node);
      let stale: boolean | undefined;
      node.backup = (options) => (stale = options?.stale, backup(options));
      await run(admin(2), "snapshot", "save", join(directory, "backup"));
      assert.equal(stale, false);
    }),
);
