/**
 * Child process of the install sweep: `install.ts <directory> <leader address> <listen address>`.
 *
 * Prints `arriving` when a snapshot transfer starts, `restoring` when the store starts to restore
 * the snapshot, and `applied <index>` whenever the applied index changes.
 *
 * @module
 */

import { writeSync } from "node:fs";
import process from "node:process";
import { setInterval } from "node:timers";
import { KvStore } from "../../../../src/server/kv/mod.ts";
import { Node } from "../../../../src/node/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { GrpcTransport } from "../../../../src/transport/grpc/mod.ts";

const [directory, leader, listen] = process.argv.slice(2);
const identity = { cluster: "sweep", id: 2 };

const storage = await SqliteNodeStorage.open({
  data: directory,
  ...identity,
});
const store = KvStore.open({ directory });
const restore = store.restore.bind(store);
store.restore = (chunks, lastApplied) => {
  writeSync(1, "restoring\n");
  return restore(chunks, lastApplied);
};
const note = (text: string): void => {
  if (text.includes("is being received from")) writeSync(1, "arriving\n");
};
let last = -1;
setInterval(() => {
  const applied = store.lastApplied();
  if (applied !== last) writeSync(1, `applied ${applied}\n`);
  last = applied;
}, 5);
await Node.open({
  id: 2,
  storage,
  transport: new GrpcTransport({ ...identity, listen, insecure: true }),
  regions: [{
    machine: store,
    members: [{ peerId: 1, address: leader }],
    peerId: 2,
    join: true,
  }],
  tickMs: 20,
  logger: { debug() {}, info: note, warn() {}, error() {} },
});
