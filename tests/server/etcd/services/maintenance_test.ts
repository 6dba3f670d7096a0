/** Compaction, hashes, defragmentation and alarms, compared with etcd 3.7.4. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Plain, ReferenceClient } from "../reference_client.ts";
import { withReference } from "../oracle.ts";

const put = (client: ReferenceClient, key: string, more: Plain = {}): Promise<Plain> =>
  client.call("KV/Put", { key, value: "1", ...more });

const compacted = { code: 11, text: "etcdserver: mvcc: required revision has been compacted" };
const future = { code: 11, text: "etcdserver: mvcc: required revision is a future revision" };
const noSpace = { code: 8, text: "etcdserver: mvcc: database space exceeded" };

test("Compact returns the revision and rejects compacted and future revisions", () =>
  withReference(async (client) => {
    for (let i = 0; i < 3; i++) await put(client, "a");
    const { header } = await client.call("KV/Compact", { revision: 4 });
    assert.equal(header.revision, "4");
    assert.deepEqual(await client.rejection("KV/Compact", { revision: 4 }), compacted);
    assert.deepEqual(await client.rejection("KV/Compact", { revision: 5 }), future);
    assert.deepEqual(
      await client.rejection("KV/Compact", { revision: "9223372036854775807" }),
      future,
    );
    assert.deepEqual(await client.rejection("KV/Range", { key: "a", revision: 3 }), compacted);
  }));

test("revision 0 can be compacted only once", () =>
  withReference(async (client) => {
    await client.call("KV/Compact", { revision: 0 });
    assert.deepEqual(await client.rejection("KV/Compact", { revision: 0 }), compacted);
  }));

test("a physical compaction preserves create revisions and versions", () =>
  withReference(async (client) => {
    for (const key of ["a", "a", "a", "x"]) await put(client, key);
    await client.call("KV/Compact", { revision: 5, physical: true });
    await put(client, "a");
    const read = async () => {
      const { kvs: [{ createRevision, version }] } = await client.call("KV/Range", { key: "a" });
      return [createRevision, version];
    };
    assert.deepEqual(await read(), ["2", "4"]);
    await client.call("KV/DeleteRange", { key: "a" });
    await put(client, "a");
    assert.deepEqual(await read(), ["8", "1"]);
  }));

test("HashKV rejects compacted and future revisions, and keeps its hash across a compaction", () =>
  withReference(async (client) => {
    for (let i = 0; i < 3; i++) await put(client, "a");
    assert.equal((await client.call("Maintenance/HashKV")).compactRevision, "-1");
    const before = await client.call("Maintenance/HashKV", { revision: 3 });
    await client.call("KV/Compact", { revision: 3, physical: true });
    assert.deepEqual(await client.rejection("Maintenance/HashKV", { revision: 2 }), compacted);
    assert.deepEqual(await client.rejection("Maintenance/HashKV", { revision: 5 }), future);
    const past = await client.call("Maintenance/HashKV", { revision: 3 });
    assert.deepEqual([past.hash, past.compactRevision, past.hashRevision], [
      before.hash,
      "-1",
      "3",
    ]);
    const later = await client.call("Maintenance/HashKV", { revision: 4 });
    assert.deepEqual([later.compactRevision, later.hashRevision], ["3", "4"]);
    const { header, hash } = await client.call("Maintenance/Hash");
    assert.deepEqual([header.revision, typeof hash], ["4", "number"]);
    assert.deepEqual(await client.call("Maintenance/Defragment"), {});
  }));

test("the NOSPACE alarm rejects only requests that may need space", () =>
  withReference(async (client) => {
    await put(client, "a");
    const alarm = { memberID: "18446744073709551615", alarm: "NOSPACE" };
    const activate = { ...alarm, action: "ACTIVATE" };
    assert.deepEqual((await client.call("Maintenance/Alarm", activate)).alarms, [alarm]);
    assert.deepEqual(
      (await client.call("Maintenance/Alarm", { alarm: "CORRUPT" })).alarms,
      undefined,
    );
    assert.deepEqual((await client.call("Maintenance/Alarm")).alarms, [alarm]);
    assert.deepEqual(await client.rejection("KV/Put", { key: "b" }), noSpace);
    const range = { requestRange: { key: "a" } };
    const failure = [{ requestPut: { key: "b" } }];
    assert.deepEqual(await client.rejection("KV/Txn", { success: [range], failure }), noSpace);
    await client.call("KV/Txn", { success: [{ requestDeleteRange: { key: "a" } }] });
    await client.call("KV/DeleteRange", { key: "b" });
    await client.call("KV/Compact", { revision: 2 });
    const deactivate = { ...alarm, action: "DEACTIVATE" };
    assert.deepEqual((await client.call("Maintenance/Alarm", deactivate)).alarms, [alarm]);
    assert.equal((await client.call("Maintenance/Alarm", deactivate)).alarms, undefined);
    await put(client, "b");
  }));

test("Downgrade validates only the previous minor version and never starts", () =>
  withReference(async (client) => {
    const downgrade = (action: string | number, version: string) =>
      client.call("Maintenance/Downgrade", { action, version });
    for (const version of ["3.6", "3.6.0", "3.6.0-rc.1+build"]) {
      assert.equal((await downgrade("VALIDATE", version)).version, "3.7");
    }
    assert.equal((await downgrade("CANCEL", "")).version, "3.7");
    const rejections = [
      ["3.5", 3, "etcdserver: invalid downgrade target version"],
      ["3.7", 3, "etcdserver: invalid downgrade target version"],
      ["abc", 3, "etcdserver: wrong downgrade target version format"],
      ["", 3, "etcdserver: wrong downgrade target version format"],
    ] as const;
    for (const action of ["VALIDATE", "ENABLE"]) {
      for (const [version, code, text] of rejections) {
        const rejection = await client.rejection("Maintenance/Downgrade", { action, version });
        assert.deepEqual(rejection, { code, text }, `${action} ${version}`);
      }
    }
    assert.deepEqual(
      [
        await client.rejection("Maintenance/Downgrade", { action: 7, version: "3.6" }),
        await client.rejection("Maintenance/Downgrade", { action: "ENABLE", version: "3.6" }),
      ],
      [
        { code: 2, text: "etcdserver: unknown method" },
        { code: 12, text: "flaredb: there is no older version to downgrade to" },
      ],
    );
  }));

test("the status has a version that clients parse, the quota, and the alarms", () =>
  withReference(async (client) => {
    const { header, leader, version, storageVersion, dbSizeQuota, downgradeInfo, errors } =
      await client.call("Maintenance/Status");
    assert.match(version, /^3\.7\.4\+flaredb\./);
    assert.deepEqual([storageVersion, dbSizeQuota], ["3.7.0", "2147483648"]);
    assert.deepEqual([downgradeInfo, errors, leader], [{}, undefined, header.memberId]);
    const alarm = { action: "ACTIVATE", alarm: "NOSPACE", memberID: "7" };
    await client.call("Maintenance/Alarm", alarm);
    const status = await client.call("Maintenance/Status");
    assert.deepEqual(status.errors, ["memberID:7 alarm:NOSPACE"]);
  }));
