/** Import of etcd snapshots: real files, rare states, and corrupt files. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { revisionKey } from "../../../../src/server/backup/etcd_snapshot/snapshot_format.ts";
import type { BackupProgress } from "../../../../src/api/backup.ts";
import { verifyDataDirectory } from "../../../../src/server/backup/mod.ts";
import { KvStore, MEMBER, rangeRequest } from "../../../../src/server/kv/mod.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import { describeStore } from "../../../harness/compat/snapshots/contents.ts";
import { fullTest, integrationTest } from "../../../harness/tiers.ts";
import { text } from "../../kv/support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { withSingleServer } from "../../assembly/single_server.ts";
import { CONTENTS, type Entries, fixture, restore, VERSIONS, writeBuckets } from "./support.ts";

const withPaths = (body: (file: string, data: string) => Promise<void>) =>
  withDirectory((directory) => body(join(directory, "etcd.db"), join(directory, "new", "data")));

for (const version of VERSIONS) {
  const define = version === VERSIONS.at(-1) ? integrationTest : fullTest;
  define(
    `a snapshot of etcd ${version} serves what etcd served`,
    { timeout: 120_000 },
    () =>
      withPaths(async (file, data) => {
        writeFileSync(file, fixture(version));
        await restore(file, data);
        assert.deepEqual(verifyDataDirectory(data).problems, []);
        const found = await withSingleServer(
          1,
          data,
          ({ endpoints }) => describeStore(endpoints[0]),
        );
        assert.deepEqual(found, CONTENTS);
      }),
  );
}

function put(revision: number, name: string, fields: Partial<pb.KeyValue> = {}): Entries[number] {
  const pair = { key: Buffer.from(name), createRevision: 2, modRevision: revision, version: 1 };
  return [revisionKey(revision), pb.KeyValue.encode({ ...pair, ...fields })];
}

const deletion = (revision: number, name: string): Entries[number] => [
  revisionKey(revision, 0, true),
  pb.KeyValue.encode({ key: Buffer.from(name) }),
];

const mark = (name: "finished" | "scheduled", revision: number): Entries[number] => [
  Buffer.from(`${name}CompactRev`),
  revisionKey(revision),
];

const STATES: Record<string, [buckets: Record<string, Entries>, expected: unknown[]]> = {
  "an empty store": [{}, [1, -1, []]],
  "a compaction that deleted the newest record": [
    { key: [put(2, "a")], meta: [mark("finished", 202)] },
    [202, 202, ["a"]],
  ],
  "an unfinished compaction": [{
    key: [
      deletion(4, "gone"),
      put(5, "a"),
      put(6, "a"),
      put(7, "b"),
      deletion(8, "b"),
      put(10, "c"),
    ],
    meta: [mark("finished", 3), mark("scheduled", 9)],
  }, [10, 9, ["a", "c"]]],
  "a scheduled compaction before the finished one": [
    { key: [put(2, "a")], meta: [mark("finished", 50), mark("scheduled", 12)] },
    [50, 50, ["a"]],
  ],
  "the marker of a revision bump": [
    { key: [put(2, "a"), [revisionKey(1002), new Uint8Array()]], meta: [mark("scheduled", 1002)] },
    [1002, 1002, ["a"]],
  ],
  "a key whose lease is missing": [{ key: [put(2, "a", { lease: 5n })] }, [2, -1, ["a"]]],
};

for (const [name, [buckets, expected]] of Object.entries(STATES)) {
  test(`${name} is imported with etcd's revisions and keys`, () =>
    withPaths(async (file, data) => {
      writeBuckets(file, { key: [], meta: [], ...buckets });
      await restore(file, data);
      const store = KvStore.open({ directory: data });
      try {
        await store.compacted();
        const all = rangeRequest({ key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) });
        const keys = store.as(MEMBER).range(all).pairs.map(({ key }) => text(key));
        assert.deepEqual([store.revision, store.compactedRevision, keys], expected);
      } finally {
        store.close();
      }
      assert.deepEqual(verifyDataDirectory(data).problems, []);
    }));
}

async function assertRejected(file: string, data: string, message: RegExp): Promise<void> {
  await assert.rejects(restore(file, data), { code: "BACKUP", message });
  assert.equal(existsSync(join(data, "..")), false);
}

test("invalid contents are rejected and leave no directory", () =>
  withPaths(async (file, data) => {
    const cases: [Record<string, Entries>, RegExp][] = [
      [{ key: [put(3, "a"), put(2, "b")] }, /unsorted keys/],
      [{ key: [put(2, "a"), put(3, "")] }, /record of revision 3 is inconsistent/],
      [{ key: [put(2, "a", { modRevision: 9 })] }, /record of revision 2 is inconsistent/],
      [{ key: [[revisionKey(2), Uint8Array.of(10, 9)]] }, /is corrupt/],
      [{ key: [[Buffer.from("short"), Uint8Array.of()]] }, /revision is malformed/],
      [{ meta: [mark("finished", 2 ** 60)] }, /revision 1152921504606846976 exceeds/],
      [{ meta: [[Buffer.from("storageVersion"), Buffer.from("3.8.0")]] }, /version "3.8.0"/],
    ];
    for (const [buckets, message] of cases) {
      writeBuckets(file, { key: [], meta: [], ...buckets });
      await assertRejected(file, data, message);
    }
    writeBuckets(file, { other: [] });
    await assertRejected(file, data, /not an etcd snapshot/);
  }));

test("a truncated or corrupt file is rejected and leaves no directory", () =>
  withPaths(async (file, data) => {
    const intact = fixture();
    for (const length of [0, 10, 50, 4096, 9000, intact.length - 4096, intact.length - 1]) {
      writeFileSync(file, intact.subarray(0, length));
      await assertRejected(file, data, /truncated/);
    }
    for (const at of [30, 4096 + 40, intact.indexOf("0123456789"), intact.length - 1]) {
      writeFileSync(file, Buffer.from(intact).fill(intact[at] ^ 1, at, at + 1));
      await assertRejected(file, data, /is corrupt/);
    }
  }));

test("a file without its hash needs skipHashCheck", () =>
  withPaths(async (file, data) => {
    writeFileSync(file, fixture().subarray(0, -32));
    await assertRejected(file, data, /has no SHA-256/);
    await restore(file, data, { skipHashCheck: true });
    assert.equal(verifyDataDirectory(data).store?.revision, 14);
  }));

fullTest("without the hash check, damaged pages are rejected or give a valid store", {
  timeout: 300_000,
}, () =>
  withPaths(async (file, data) => {
    const intact = fixture();
    let rejected = 0;
    for (let page = 0; page < intact.length - 32; page += 4096) {
      // Offsets of the page header's type, count and overflow fields, and of the first element's
      // fields.
      for (const at of [8, 11, 13, 21, 24].map((offset) => page + offset)) {
        writeFileSync(file, Buffer.from(intact).fill(intact[at] ^ 3, at, at + 1));
        try {
          await restore(file, data, { skipHashCheck: true });
        } catch (error) {
          assert.equal((error as { code?: string }).code, "BACKUP", `byte ${at}: ${error}`);
          rejected++;
          continue;
        }
        assert.deepEqual(verifyDataDirectory(data).problems, [], `byte ${at}`);
        rmSync(data, { recursive: true });
      }
    }
    assert.ok(rejected > 50, `${rejected} rejected`);
  }));

test("an import reports progress, and a cancelled one leaves an existing directory empty", () =>
  withPaths(async (file, data) => {
    const value = new Uint8Array(2 ** 20);
    writeBuckets(file, { meta: [], key: [2, 3, 4, 5, 6].map((at) => put(at, "a", { value })) });
    mkdirSync(data, { recursive: true });
    const controller = new AbortController();
    const cancel = ({ phase }: BackupProgress) => phase === "import" && controller.abort("stop");
    const cancelled = restore(file, data, { onProgress: cancel, signal: controller.signal });
    await assert.rejects(cancelled, (reason) => reason === "stop");
    assert.deepEqual(readdirSync(data), []);
    const reports: BackupProgress[] = [];
    await restore(file, data, { onProgress: (progress) => reports.push(progress) });
    for (const phase of ["verify", "import"]) {
      const shares = reports.filter((one) => one.phase === phase)
        .map(({ bytes, totalBytes }) => bytes / totalBytes);
      assert.deepEqual(shares, shares.toSorted());
      assert.ok(shares[0] < 0.5 && shares.at(-1) === 1, `${phase}: ${shares}`);
    }
  }));
