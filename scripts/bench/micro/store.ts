/**
 * Compares the key-value store with a plain SQLite table that commits and checkpoints as often.
 *
 * @module
 */

import { join } from "node:path";
import { connect, writeSettings } from "../../../src/base/sqlite.ts";
import { encodeCommand, KvStore, MEMBER, putRequest } from "../../../src/server/kv/mod.ts";
import { rangeRequest } from "../../../src/server/kv/model/requests.ts";
import { withDirectory } from "../../../tests/harness/temporary_directory.ts";
import { compare, type Comparison, cpuTime } from "./measure.ts";

const KEYS = 10_000;
const VALUE = new Uint8Array(256).fill(0x61);
const COMMANDS = 64;
const COMMIT_ROWS = 4096;
const CHECKPOINT_ROWS = 16_384;

const keys = Array.from(
  { length: KEYS },
  (_, at) => new TextEncoder().encode(`bench/${at * 7919 % KEYS}`),
);

/** Returns a function that cycles through the keys. */
function keyCycle(): () => Uint8Array {
  let at = 0;
  return () => keys[at++ % KEYS];
}

function openStore(directory: string) {
  const store = KvStore.open({ directory });
  const [written, read] = [keyCycle(), keyCycle()];
  const put = async (times: number): Promise<void> => {
    for (let done = 0; done < times; done += COMMANDS) {
      const first = store.lastApplied() + 1;
      const commands = Array.from({ length: COMMANDS }, (_, at) => {
        const bytes = encodeCommand("put", putRequest({ key: written(), value: VALUE }));
        return { index: first + at, term: 1, timeMs: 0, version: 0, bytes };
      });
      await store.apply({ commands, lastApplied: first + COMMANDS - 1 });
    }
  };
  const get = (times: number): void => {
    for (let done = 0; done < times; done++) store.as(MEMBER).range(rangeRequest({ key: read() }));
  };
  return { put, get, close: () => store.close() };
}

function openTable(directory: string) {
  const table = connect(join(directory, "plain.db"));
  table.run("PRAGMA journal_mode = wal");
  const cacheBytes = 64 * 1024 * 1024;
  for (const sql of writeSettings({ synchronous: "normal", cacheBytes })) table.run(sql);
  table.run("CREATE TABLE pairs (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID");
  const write = table.prepare("INSERT OR REPLACE INTO pairs VALUES (?, ?)");
  const select = table.prepare("SELECT value FROM pairs WHERE key = ?");
  const [written, read] = [keyCycle(), keyCycle()];
  let rows = 0;
  const put = (times: number): void => {
    for (let done = 0; done < times; done++) {
      if (rows % COMMIT_ROWS === 0) table.run("BEGIN");
      write.run(written(), VALUE);
      if (++rows % COMMIT_ROWS > 0) continue;
      table.run("COMMIT");
      if (rows % CHECKPOINT_ROWS === 0) table.run("PRAGMA wal_checkpoint(PASSIVE)");
    }
  };
  const get = (times: number): void => {
    for (let done = 0; done < times; done++) select.first(read());
  };
  return { put, get, close: () => table.close() };
}

/** Measures the store. */
export function benchStore(): Promise<Comparison[]> {
  return withDirectory(async (directory) => {
    const [store, table] = [openStore(directory), openTable(directory)];
    const measured: Comparison[] = [];
    for (const call of ["put", "get"] as const) {
      const [own, other] = [cpuTime(store[call]), cpuTime(table[call])];
      measured.push(await compare(`store: a ${call}`, own, "plain SQLite table", other));
    }
    store.close();
    table.close();
    return measured;
  });
}
