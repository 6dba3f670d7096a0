/** The server and its backups, used without the CLI. */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  saveBackup,
  verifyDataDirectory as verifyInLibrary,
} from "../../../src/embed/backup/mod.ts";
import {
  inspectSurvivor,
  recoverCluster,
  restoreBackup,
  verifyDataDirectory,
} from "../../../src/server/backup/mod.ts";
import type { ServerOptions } from "../../../src/server/assembly/options.ts";
import { serve } from "../../../src/server/assembly/serve.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { withSingleServer } from "./single_server.ts";
import { integrationTest } from "../../harness/tiers.ts";

test("serve() rejects invalid or insecure options before creating the data directory", () =>
  withDirectory(async (directory) => {
    const self = { nodeId: 1, address: "127.0.0.1:1" };
    const base = { nodeId: 1, clusterId: "shop", data: join(directory, "data"), members: [self] };
    const cases: [Partial<ServerOptions>, RegExp][] = [
      [{ nodeId: 2 }, /nodeId 2 is not listed/],
      [{ members: [{ ...self, name: "n".repeat(254) }] }, /name must have 1 to 253 characters/],
      [{ clientListen: "2379" }, /clientListen must be/],
      [{ peerListen: "[::]:1" }, /requires TLS.*tls\.peer/],
      [{ members: [self, { nodeId: 2, address: "10.0.0.2:1" }] }, /requires TLS.*tls\.peer/],
      [{ clientListen: "0.0.0.0:2" }, /requires TLS.*tls\.client/],
      [{ tls: { clientCertificates: true } }, /requires tls.client with a CA/],
    ];
    for (const [options, message] of cases) {
      await assert.rejects(serve({ ...base, ...options }), { code: "INVALID_CONFIG", message });
    }
    assert.equal(existsSync(base.data), false);
  }));

integrationTest(
  "a backup is restored once, with valid voters, into a directory that verifies",
  () =>
    withDirectory(async (directory) => {
      const [old, file, data] = ["old", "backup.db", "new"].map((name) => join(directory, name));
      const { index } = await withSingleServer(1, old, async (client) => {
        await client.put("a", "1");
        return await saveBackup(client, file);
      });
      const options = { from: file, data, id: 1, cluster: "restored", voters: [1] };
      for (const voters of [[], [2], [1, 1], [0, 1]]) {
        await assert.rejects(restoreBackup({ ...options, voters }), { code: "INVALID_CONFIG" });
      }
      assert.equal((await restoreBackup(options)).index, index);
      await assert.rejects(restoreBackup(options), { code: "DATA_EXISTS" });
      assert.deepEqual(verifyDataDirectory(data).problems, []);
      const [port, clientPort] = await reservePorts(2);
      const members = [{ nodeId: 1, address: `127.0.0.1:${port}` }];
      const clientListen = `127.0.0.1:${clientPort}`;
      await (await serve({ nodeId: 1, clusterId: "restored", data, members, clientListen })).stop();
      const { problems, store } = verifyDataDirectory(data);
      assert.deepEqual([problems, store?.keys], [[], 1]);
    }),
);

integrationTest(
  "the library does not report success for a key-value store, which it cannot verify",
  () =>
    withDirectory(async (data) => {
      await withSingleServer(1, data, (client) => client.put("a", "1"));
      writeFileSync(join(data, "kv.db"), "destroyed".repeat(1000));
      const { valid, problems } = verifyInLibrary(data);
      assert.equal(valid, false);
      assert.match(problems.join(), /only the log was verified.*"kv"; set logOnly/);
      assert.equal(verifyInLibrary(data, { logOnly: true }).valid, true);
    }),
);

integrationTest(
  "recoverCluster() requires survivors that have lost their quorum",
  () =>
    withDirectory(async (directory) => {
      const [old, data] = ["old", "new"].map((name) => join(directory, name));
      await withSingleServer(1, old, (client) => client.put("a", "1"));
      await assert.rejects(recoverCluster([inspectSurvivor(old)], data), { code: "QUORUM_INTACT" });
      await assert.rejects(recoverCluster([], data), { code: "INVALID_CONFIG" });
      assert.equal(existsSync(data), false);
    }),
);
