/** Limits on snapshot record size and database size, and disk errors on open. */
import assert from "node:assert/strict";
import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  encodeCommand,
  KvStorageError,
  KvStore,
  putRequest,
} from "../../../../src/server/kv/mod.ts";
import { databaseError } from "../../../../src/server/kv/database/database.ts";
import { SNAPSHOT_RECORD_BYTES_MAX } from "../../../../src/server/kv/snapshot/codec.ts";
import { bytes, collect, streamOf, withStore } from "../support.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

/** Length of the snapshot magic string, which precedes the first record's length. */
const MAGIC_BYTES = 8;

test("a snapshot record may declare a length of at most 512 MiB", () =>
  withStore(async (store) => {
    const [start] = await collect(store.snapshot());
    /** Restores a truncated snapshot whose first record declares `length` bytes. */
    const restore = (length: number): Promise<void> => {
      const cut = start!.slice(0, MAGIC_BYTES + 4 + 1);
      new DataView(cut.buffer).setUint32(MAGIC_BYTES, length);
      return store.restore(streamOf([cut]), 1);
    };
    await assert.rejects(restore(SNAPSHOT_RECORD_BYTES_MAX), /the snapshot is truncated/);
    await assert.rejects(
      restore(SNAPSHOT_RECORD_BYTES_MAX + 1),
      /a record must have at most 536870912 bytes, found 536870913/,
    );
  }));

test("a full database fails the store permanently, and reopens with its committed data", () =>
  withDirectory((directory) => {
    const databaseBytesMax = 32 * 4096;
    const limits = { directory, commitRows: 1, databaseBytesMax };
    const store = KvStore.open(limits);
    let applied = 0;
    const put = (): void => {
      const key = bytes(`key-${applied}`);
      const command = encodeCommand("put", putRequest({ key, value: new Uint8Array(2000) }));
      const index = applied + 1;
      store.apply({
        commands: [{ index, term: 1, timeMs: 0, version: 0, bytes: command }],
        lastApplied: index,
      });
      applied = index;
    };
    assert.throws(() => {
      for (let i = 0; i < 100; i++) put();
    }, { code: "KV_STORAGE", message: /full; check the disk and its free space$/ });
    assert.throws(put, { code: "KV_CLOSED" });
    const log = join(directory, "kv.db-wal");
    const left = statSync(log).size;
    store.close();
    // Closing a failed store does not checkpoint the WAL.
    assert.equal(statSync(log).size, left);
    assert.ok(applied > 10);
    const again = KvStore.open({ directory });
    assert.equal(again.lastApplied(), applied);
    assert.equal(again.revision, applied + 1);
    again.close();
  }));

test("open throws KvStorageError if the directory cannot be created", () =>
  withDirectory((directory) => {
    const file = join(directory, "file");
    writeFileSync(file, "");
    const open = (): KvStore => KvStore.open({ directory: join(file, "store") });
    assert.throws(open, (error) => error instanceof KvStorageError && error.code === "KV_STORAGE");
  }));

test("an I/O error message advises checking free disk space", () => {
  const error = databaseError("open it", "/data/kv.db", new Error("disk I/O error"));
  assert.ok(error instanceof KvStorageError);
  assert.match(
    error.message,
    /^cannot open it in .*disk I\/O error; check the disk and its free space/,
  );
});
