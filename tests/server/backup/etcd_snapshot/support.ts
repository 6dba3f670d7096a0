/** Snapshots of real etcd versions, and hand-made ones for rare states. */

import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { appendFileSync, closeSync, openSync, readFileSync, statSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { BoltReader } from "../../../../src/server/backup/etcd_snapshot/bolt_reader.ts";
import { BoltWriter } from "../../../../src/server/backup/etcd_snapshot/bolt_writer.ts";
import { restoreBackup, type StoreRestoreOptions } from "../../../../src/server/backup/mod.ts";

export const VERSIONS = ["3.4.23", "3.5.16", "3.6.18", "3.7.4"];

const testdata = (name: string) => readFileSync(new URL(`testdata/${name}`, import.meta.url));

/** The lines of `describeStore` for every fixture, as recorded from etcd. */
export const CONTENTS = testdata("contents.txt").toString().trimEnd().split("\n");

/** Returns the snapshot of an etcd version. */
export function fixture(version = "3.7.4"): Buffer {
  return gunzipSync(testdata(`etcd-${version}.db.gz`));
}

/** Restores the only member of the cluster that `withSingleServer` runs. */
export function restore(file: string, data: string, options?: Partial<StoreRestoreOptions>) {
  return restoreBackup({ from: file, data, id: 1, cluster: "shop", voters: [1], ...options });
}

export type Entries = (readonly [key: Uint8Array, value: Uint8Array])[];

/** Writes a bbolt database with its SHA-256. */
export function writeBuckets(path: string, buckets: Record<string, Entries>): void {
  const file = openSync(path, "w");
  const writer = new BoltWriter(file);
  for (const [name, entries] of Object.entries(buckets)) {
    const bucket = writer.bucket(name);
    for (const [key, value] of entries) bucket.add(key, value);
  }
  writer.finish();
  closeSync(file);
  appendFileSync(path, createHash("sha256").update(readFileSync(path)).digest());
}

/** Reads one bucket of a bbolt database. */
export function readBucket(path: string, name: string, isReverse = false): Entries {
  const file = openSync(path, "r");
  try {
    const entries = new BoltReader(file, path, statSync(path).size).entries(name, isReverse);
    return Array.from(entries, ({ key, value }) => [Buffer.from(key), Buffer.from(value)]);
  } finally {
    closeSync(file);
  }
}
