/**
 * A member built from production components: SQLite log and store, and gRPC transport.
 *
 * @module
 */

import { mkdirSync } from "node:fs";
import { createHash } from "node:crypto";
import process from "node:process";
import {
  encodeCommand,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
} from "../../../../src/server/kv/mod.ts";
import { type Member, Node } from "../../../../src/node/mod.ts";
import type { Logger } from "../../../../src/raft/mod.ts";
import { Database, SqliteMachine } from "../../../../src/api/sqlite.ts";
import { resultOf } from "../../../../src/embed/database/result.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { GrpcTransport } from "../../../../src/transport/grpc/mod.ts";

const encoder = new TextEncoder();
const CLUSTER_ID = "snapshot-large";

type Store = KvStore | SqliteMachine;

/** Proposes one key-value pair. */
export type Put = (key: string, value: Uint8Array) => Promise<unknown>;

export interface RunningMember {
  readonly node: Node;
  readonly store: Store;
  /** Puts one pair. */
  readonly put: Put;
  readonly transport: GrpcTransport;
}

/** Options for {@linkcode startMember}. */
export interface MemberOptions {
  /** State machine: `kv` or `sqlite`. */
  readonly machine: string;
  readonly nodeId: number;
  readonly directory: string;
  readonly members: readonly Member[];
  readonly join: boolean;
  /**
   * Peer listen address.
   *
   * @default "127.0.0.1:0"
   */
  readonly listen?: string;
  readonly logger?: Logger;
}

export async function startMember(options: MemberOptions): Promise<RunningMember> {
  const { nodeId, directory, members, join, logger } = options;
  mkdirSync(directory, { recursive: true });
  const identity = { cluster: CLUSTER_ID, id: nodeId };
  const storage = await SqliteNodeStorage.open({ data: directory, ...identity });
  const store = options.machine === "sqlite"
    ? new SqliteMachine({ path: `${directory}/app.db` })
    : KvStore.open({ directory, cacheBytes: 4 * 1024 * 1024 });
  const listen = options.listen ?? "127.0.0.1:0";
  const transport = new GrpcTransport({ ...identity, listen, insecure: true });
  const node = await Node.open({
    id: nodeId,
    storage,
    transport,
    regions: [{ machine: store, members, peerId: nodeId, join }],
    tickMs: 50,
    requestTimeoutMs: 60_000,
    logger,
  });
  const put: Put = store instanceof KvStore
    ? (key, value) =>
      node.propose(encodeCommand("put", putRequest({ key: encoder.encode(key), value })))
    : putInTable(Database.of(node).with({ timeoutMs: 60_000 }));
  return { node, store, put, transport };
}

/** Returns a function that puts a pair in a table, which its first call creates. */
function putInTable(db: Database): Put {
  let migrated: Promise<unknown> | undefined;
  return async (key, value) => {
    await (migrated ??= db.migrate(["CREATE TABLE pairs (key TEXT PRIMARY KEY, value BLOB)"]));
    await db.run("REPLACE INTO pairs VALUES (?, ?)", key, value);
  };
}

/** Returns a logger that writes info level and above to standard error. */
export function stderrLogger(prefix: string): Logger {
  const log = (text: string) => void process.stderr.write(`${prefix}: ${text}\n`);
  return { debug() {}, info: log, warn: log, error: log };
}

/** Returns the size of the database. */
export function sizeOf(store: Store): { inUseBytes: number } {
  if (store instanceof KvStore) return store.size();
  const sql = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";
  return { inUseBytes: Number(resultOf(store.read([{ sql, args: [] }])[0]).values[0][0]) };
}

/** Writes incompressible values of `valueBytes` each, totalling `bytes`. */
export async function fill(put: Put, bytes: number, valueBytes: number): Promise<void> {
  let next = 0;
  const count = Math.ceil(bytes / valueBytes);
  const writer = async (): Promise<void> => {
    while (next < count) {
      const at = next++;
      const value = new Uint8Array(valueBytes);
      let state = at + 1;
      for (let i = 0; i < valueBytes; i++) {
        state = (Math.imul(state, 1_103_515_245) + 12_345) | 0;
        value[i] = state >>> 16;
      }
      await put(`large/${String(at).padStart(9, "0")}`, value);
    }
  };
  await Promise.all(Array.from({ length: 32 }, writer));
}

/** The digest of the whole table, or of the pairs whose key begins with `large/`. */
export function digest(store: Store): string {
  if (store instanceof SqliteMachine) return store.digest();
  const hash = createHash("sha256");
  let key = encoder.encode("large/");
  for (;;) {
    const request = rangeRequest({ key, rangeEnd: encoder.encode("large0"), limit: 64 });
    const { pairs, more } = store.as(MEMBER).range(request);
    for (const pair of pairs) hash.update(pair.key).update(pair.value);
    if (!more) return hash.digest("hex");
    const last = pairs[pairs.length - 1].key;
    key = new Uint8Array(last.length + 1);
    key.set(last);
  }
}
