/** Export of etcd snapshots, compared with the files that etcd wrote. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { revisionKey } from "../../../../src/server/backup/etcd_snapshot/snapshot_format.ts";
import { saveBackup } from "../../../../src/embed/backup/mod.ts";
import { exportEtcdSnapshot } from "../../../../src/server/backup/mod.ts";
import { asRoot } from "../../../harness/compat/snapshots/contents.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { withSingleServer } from "../../assembly/single_server.ts";
import { memory, start } from "../../../embed/backup/support.ts";
import { withLoopbackCluster } from "../../../harness/loopback_cluster.ts";
import { fixture, readBucket, restore } from "./support.ts";
import { integrationTest } from "../../../harness/tiers.ts";

/** Imports the fixture as `original`, and exports it from a running member as `exported`. */
function withExport(
  bumpRevision: number | undefined,
  check: (original: string, exported: string) => Promise<void> | void,
): Promise<void> {
  return withDirectory(async (directory) => {
    const [data, exported, original] = ["a", "b", "c"].map((name) => join(directory, name));
    writeFileSync(original, fixture());
    await restore(original, data, { bumpRevision });
    await withSingleServer(
      1,
      data,
      ({ endpoints }) => asRoot(endpoints[0], (client) => exportEtcdSnapshot(client, exported)),
    );
    assert.deepEqual(readdirSync(directory).sort(), ["a", "b", "c"]);
    await check(original, exported);
  });
}

integrationTest(
  "an export of an import has etcd's own records",
  () =>
    withExport(undefined, async (original, exported) => {
      for (const bucket of ["lease", "auth", "authUsers", "authRoles", "alarm"]) {
        assert.deepEqual(readBucket(exported, bucket), readBucket(original, bucket), bucket);
      }
      const marks = readBucket(original, "meta").filter(([key]) => `${key}`.endsWith("CompactRev"));
      assert.deepEqual(readBucket(exported, "meta"), marks);
      // Compaction left gaps in the sub-revisions of older revisions. An export renumbers them.
      const history = (file: string) =>
        readBucket(file, "key").map(([key, value]) =>
          revisionKey(9).compare(key) > 0 ? [key.subarray(0, 8), value] : [key, value]
        );
      assert.deepEqual(history(exported), history(original));
      await restore(exported, `${exported}.data`);
    }),
);

integrationTest(
  "an export marks a bumped revision as etcdutl does",
  () =>
    withExport(1000, (_original, exported) => {
      const [key, value] = readBucket(exported, "key").at(-1)!;
      assert.deepEqual([key, value.length], [revisionKey(1014), 0]);
      assert.deepEqual(readBucket(exported, "meta").map(([, mark]) => mark), [key, key]);
    }),
);

integrationTest(
  "exporting another state machine fails and keeps the existing file",
  () =>
    withLoopbackCluster({}, async (cluster) => {
      await saveBackup(
        (await start(cluster, memory(), "old", 1, [1])).node,
        cluster.path("backup"),
      );
      writeFileSync(cluster.path("etcd.db"), "previous");
      await assert.rejects(
        exportEtcdSnapshot(cluster.path("backup"), cluster.path("etcd.db")),
        /format "memory"/,
      );
      assert.equal(readFileSync(cluster.path("etcd.db"), "utf8"), "previous");
      assert.deepEqual(readdirSync(cluster.path()).sort(), ["backup", "etcd.db", "old-1"]);
      const bumped = restore(cluster.path("backup"), cluster.path("new"), { bumpRevision: 1 });
      await assert.rejects(bumped, /only the key-value store has revisions/);
    }),
);
