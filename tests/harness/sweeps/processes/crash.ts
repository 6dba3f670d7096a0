/**
 * Child process of the crash sweep: `crash.ts <directory> <run>`.
 *
 * Starts a single-node cluster and prints `state <JSON>` with the recovered state, all keys, the
 * revision and the highest key version. Then puts unique keys `<run>-<number>` until killed,
 * printing `ack <key>` for each. If `run` is `check`, exits after printing the state.
 *
 * Commit, sync and compaction thresholds are low, so kills interrupt these operations and restarts
 * find a partially applied log. Some runs begin with large no-op commands, to trigger space
 * reclamation in the log.
 *
 * @module
 */

import process from "node:process";
import {
  CompareResult,
  CompareTarget,
  encodeCommand,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
} from "../../../../src/server/kv/mod.ts";
import { Node } from "../../../../src/node/mod.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { MemoryNetwork } from "../../../../src/transport/mod.ts";

const [directory, run] = process.argv.slice(2);

/** Number of proposals in flight. */
const CONCURRENCY = 8;

/** Every n-th run proposes large no-op commands before printing its state. */
const LARGE_RUNS = 6;

/** Large commands per proposer. Their total size exceeds the free space that the log retains. */
const LARGE_COMMANDS = 5;
const LARGE_BYTES = 256 * 1024;

const utf8 = new TextEncoder();
const text = new TextDecoder();

const storage = await SqliteNodeStorage.open({
  data: directory,
  cluster: "sweep",
  id: 1,
  checkpointBytes: 64 * 1024,
});
const store = KvStore.open({ directory, commitRows: 12, checkpointRows: 36 });
const found = { revision: store.revision, firstIndex: storage.region(1)?.firstIndex() ?? 0 };
const node = await Node.open({
  id: 1,
  storage,
  transport: new MemoryNetwork().transport(1),
  regions: [{ machine: store, members: [{ peerId: 1 }] }],
  compaction: { entriesMax: 64 },
  tickMs: 5,
});

if (Number(run) % LARGE_RUNS === LARGE_RUNS - 1) {
  await inParallel(async () => {
    for (let i = 0; i < LARGE_COMMANDS; i++) await node.propose(largeCommand());
  });
}
await node.read({ timeoutMs: 20_000 });
const everything = new Uint8Array([0]);
const { pairs } = store.as(MEMBER).range(rangeRequest({ key: everything, rangeEnd: everything }));
const keys = pairs.map(({ key }) => text.decode(key));
const version = pairs.reduce((highest, pair) => Math.max(highest, pair.version), 0);
const state = JSON.stringify({ found, keys, revision: store.revision, version });
await new Promise((resolve) => process.stdout.write(`state ${state}\n`, resolve));

if (run === "check") {
  await node.stop();
  process.exit(0);
}

/** Builds a large no-op: a transaction whose comparison always fails. */
function largeCommand(): Uint8Array {
  const key = utf8.encode("absent");
  const [result, target] = [CompareResult.equal, CompareTarget.version];
  const compare = [{ result, target, key, rangeEnd: new Uint8Array(0), operand: 1 }];
  const request = putRequest({ key, value: new Uint8Array(LARGE_BYTES) });
  return encodeCommand("txn", { compare, success: [{ kind: "put", request }], failure: [] });
}

let number = 0;
await inParallel(async () => {
  for (;;) {
    const key = `${run}-${number++}`;
    const value = utf8.encode(key.repeat(1 + number % 50));
    await node.propose(
      encodeCommand("put", putRequest({ key: utf8.encode(key), value })),
    );
    process.stdout.write(`ack ${key}\n`);
  }
});

async function inParallel(work: () => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
}
