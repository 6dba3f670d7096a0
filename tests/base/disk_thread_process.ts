/**
 * Uses every kind of thread: writes a log through several checkpoints, writes a large snapshot and
 * hashes a password. Usage: `disk_thread_process.ts <plain | blocked-pool> <directory>`. For
 * `blocked-pool`, the directory must contain the named pipe `pipe`.
 *
 * @module
 */

import { mkdtempSync, openSync, read, stat, writeSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { bcrypt } from "../../src/server/etcd/auth/bcrypt.ts";
import { FileSnapshotStore } from "../../src/storage/directory/file_store.ts";
import { createConfState, createEntry } from "../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../src/storage/sqlite/mod.ts";

/** More than any runtime has threads in its pool. */
const BLOCKED_READS = 600;

const [mode, directory] = process.argv.slice(2);
const data = mkdtempSync(join(directory, "data-"));
let isPoolBlocked = mode === "blocked-pool";
if (isPoolBlocked) {
  for (let count = 0; count < BLOCKED_READS; count++) {
    read(openSync(join(directory, "pipe"), "r+"), new Uint8Array(1), 0, 1, null, () => {});
  }
  stat(directory, () => isPoolBlocked = false);
}

const storage = await SqliteNodeStorage.open({ data, cluster: "c", id: 1, checkpointBytes: 65536 });
const region = await storage.createRegion({ regionId: 1, peerId: 1 });
for (let index = 1; index <= 20; index++) {
  await region.append({ entries: [createEntry({ index, term: 1 })] });
}
await storage.close();

const metadata = { index: 20, term: 1, confState: createConfState({ voters: [1] }) };
const writer = await new FileSnapshotStore(join(data, "snapshots")).create(1, metadata);
for (let chunk = 0; chunk < 9; chunk++) await writer.write(new Uint8Array(256 * 1024));

await bcrypt("password", `$2a$04$${".".repeat(22)}`);

writeSync(1, "written\n");
if (isPoolBlocked) {
  writeSync(1, "the pool is blocked\n");
  // An exit would wait for the pool.
  process.kill(process.pid, "SIGKILL");
}
