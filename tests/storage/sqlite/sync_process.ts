/**
 * Appends 40 entries, with a checkpoint after every few. Usage: `sync_process.ts <alone |
 * external-checkpoint | bun-on-macos> <directory>`. Creates the files `begin` and `end` to mark that
 * span in a trace.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { whileConnected } from "../../../src/base/sqlite.ts";
import { createEntry } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";

const [mode, data] = process.argv.slice(2);
if (mode === "bun-on-macos") {
  Object.defineProperty(process, "platform", { value: "darwin" });
  Object.defineProperty(process, "versions", { value: { ...process.versions, bun: "1.5.0" } });
}
const options = { data, cluster: "tests", id: 1, checkpointBytes: 100 * 1024 };
const storage = await SqliteNodeStorage.open(options);
const region = await storage.createRegion({ regionId: 1, peerId: 1 });
if (mode === "external-checkpoint") {
  whileConnected(join(data, "raft.db"), {}, (shell) => shell.run("PRAGMA wal_checkpoint"));
}
writeFileSync(join(data, "begin"), "");
for (let index = 1; index <= 40; index++) {
  const command = new Uint8Array(1000);
  await region.append({ entries: [createEntry({ index, term: 1, command })] });
}
writeFileSync(join(data, "end"), "");
await storage.close();
