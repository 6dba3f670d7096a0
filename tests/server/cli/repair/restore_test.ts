/** `flaredb snapshot restore` and `export`: etcdutl's options, revision bumps and warnings. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { saveBackup } from "../../../../src/embed/backup/mod.ts";
import { verifyDataDirectory } from "../../../../src/server/backup/mod.ts";
import { serve } from "../../../../src/server/assembly/serve.ts";
import { backupChunks } from "../../../../src/storage/backup_format.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import { fixture, readBucket, restore, writeBuckets } from "../../backup/etcd_snapshot/support.ts";
import { flaredb } from "../../../embed/open/support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { withSingleServer } from "../../assembly/single_server.ts";
import { integrationTest } from "../../../harness/tiers.ts";

const withPaths = (body: (path: (name: string) => string) => Promise<void>) =>
  withDirectory((directory) => body((name) => join(directory, name)));

async function succeeds(...args: string[]): Promise<string> {
  const { code, text } = await flaredb("snapshot", ...args);
  assert.equal(code, 0, text);
  return text;
}

test("restore takes etcdutl's options, shows progress and warns without a bump", () =>
  withPaths(async (path) => {
    writeFileSync(path("db"), fixture().subarray(0, -32));
    const text = await succeeds(
      ...["restore", path("db"), "--data-dir", path("data"), "--skip-hash-check=true"],
      ...["--name=b", "--initial-cluster=a=http://10.0.0.1:2380,b=http://10.0.0.2:2380"],
      ...["--initial-advertise-peer-urls=http://10.0.0.2:2380", "--initial-cluster-token=t"],
      ...["--initial-memory-map-size=1000", "--mark-compacted=false", "--bump-revision=0"],
    );
    assert.match(text, /importing .* KiB: 100 %\nwarning: .*--bump-revision/);
    const { problems, identity, regions } = verifyDataDirectory(path("data"));
    assert.deepEqual([problems, identity?.id, regions[0].confState.voters], [[], 2, [1, 2]]);
  }));

test("restore rejects inconsistent options before it creates anything", () =>
  withPaths(async (path) => {
    writeFileSync(path("db"), fixture());
    for (
      const [args, message] of [
        [["--bump-revision", "5"], /require each other/],
        [["--mark-compacted"], /require each other/],
        [["--bump-revision", `${2 ** 52}`, "--mark-compacted"], /from 1 to 1000000000000/],
        [["--wal-dir", "wal"], /--wal-dir is not supported/],
        [["--name", "a", "--initial-cluster", "b=http://b:1"], /"a" is not listed/],
      ] as const
    ) {
      const result = await flaredb(
        "snapshot",
        "restore",
        path("db"),
        "--data-dir",
        path("d"),
        ...args,
      );
      assert.match(result.text, message);
      assert.deepEqual([result.code > 0, existsSync(path("d"))], [true, false]);
    }
  }));

test("restore rejects a backup that the server cannot serve", () =>
  withPaths(async (path) => {
    const description = { clusterId: "a", index: 2, regionId: 2, format: "kv", hasSessions: false };
    for await (const { bytes } of backupChunks(description, Readable.from([new Uint8Array(1)]))) {
      writeFileSync(path("db"), bytes, { flag: "a" });
    }
    const result = await flaredb("snapshot", "restore", path("db"), "--data-dir", path("d"));
    assert.match(result.text, /the backup is of region 2/);
    assert.deepEqual([result.code > 0, existsSync(path("d"))], [true, false]);
  }));

integrationTest(
  "restore warns of an alarm in an etcd snapshot, and keeps it",
  () =>
    withPaths(async (path) => {
      const alarm = { memberId: 2n ** 64n - 1n, type: 1 };
      const entry = [pb.AlarmMember.encode(alarm), new Uint8Array()] as const;
      writeBuckets(path("db"), { key: [], meta: [], alarm: [entry] });
      assert.match(await succeeds("restore", path("db"), "--data-dir", path("d")), /NOSPACE/);
      await withSingleServer(1, path("d"), async (client) => {
        assert.deepEqual(await client.clearAlarm(alarm), [alarm]);
        await client.put("a", "1");
      }, verifyDataDirectory(path("d")).identity!.cluster);
    }),
);

integrationTest(
  "after a restore with a bump, a watch from a lost revision fails as compacted",
  () =>
    withPaths(async (path) => {
      await withSingleServer(1, path("old"), async (client) => {
        await client.put("k", "saved");
        await saveBackup(client, path("backup"));
      });
      const bump = ["--bump-revision", "1000", "--mark-compacted"];
      const text = await succeeds("restore", path("backup"), "--data-dir", path("new"), ...bump);
      assert.doesNotMatch(text, /warning/);
      const { cluster: clusterId } = verifyDataDirectory(path("new")).identity!;
      await withSingleServer(1, path("new"), async (client) => {
        const events = client.watch("k", { startRevision: 23 })[Symbol.asyncIterator]();
        await assert.rejects(events.next(), /oldest available revision is 1002/);
        assert.equal((await client.get("k")).kvs[0].modRevision, 2);
        assert.equal((await client.put("k", "fresh")).header.revision, 1003);
        await saveBackup(client, path("second"));
      }, clusterId);
      await succeeds("restore", path("second"), "--data-dir", path("third"));
      assert.equal(verifyDataDirectory(path("third")).identity!.cluster, clusterId);
      assert.match(await succeeds("export", path("etcd.db"), "--from", path("second")), /n 1003/);
      assert.ok(readBucket(path("etcd.db"), "key").length > 0);
    }),
);

function emptySnapshot(file: string): string {
  writeBuckets(file, { key: [], meta: [] });
  return file;
}

test("a directory of etcd or of an unfinished restore is neither served nor modified", () =>
  withPaths(async (path) => {
    const members = [{ nodeId: 1, address: "127.0.0.1:1", clientAddress: "127.0.0.1:2" }];
    for (
      const [name, inside, message] of [
        ["etcd", "member/wal", /etcdctl snapshot save.*flaredb snapshot restore/],
        ["killed", "flaredb-staging", /unfinished restore/],
      ] as const
    ) {
      const data = path(name);
      mkdirSync(join(data, inside), { recursive: true });
      const serving = serve({ nodeId: 1, clusterId: "shop", data, members });
      await assert.rejects(serving, { code: "RESTORE_REQUIRED", message });
      const joining = ["--name=a", "--initial-cluster=a=http://127.0.0.1:1,b=http://127.0.0.1:2"];
      const started = await flaredb(
        "start",
        "--data-dir",
        data,
        ...joining,
        "--initial-cluster-state=existing",
      );
      assert.equal(started.code, 1);
      assert.match(started.text, message);
      assert.equal(readdirSync(data).length, 1);
    }
    await assert.rejects(restore(emptySnapshot(path("db")), path("etcd")), { code: "DATA_EXISTS" });
    await restore(path("db"), path("killed"));
  }));
