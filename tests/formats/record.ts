/**
 * Records the fixtures of a new release: `deno run -A tests/formats/record.ts VERSION`. It never
 * replaces those of an earlier one.
 */
import { Buffer } from "node:buffer";
import * as fs from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { saveBackup } from "../../src/api/backup.ts";
import { EtcdClient, EtcdSession } from "../../src/server/api/etcd.ts";
import { PeerClient } from "../../src/transport/grpc/client.ts";
import { RAFT_SERVICE } from "../../src/transport/grpc/service.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { until } from "../harness/wait.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { withResource } from "../harness/with_resource.ts";
import { checksumsOf } from "./checksums.ts";
import { recordContinuous } from "./continuous.ts";
import {
  EMBEDDED,
  FIXTURES,
  openMemory,
  openStore,
  type RecordedCall,
  SAVED,
  TAIL,
} from "./machines.ts";
import { recordSql } from "./sql.ts";

const COMPACTION = { entriesMax: 8, keepEntries: 0, laggingEntriesMax: 1 };
const release = process.argv[2];
const root = join(FIXTURES, release);
fs.mkdirSync(FIXTURES, { recursive: true });
fs.mkdirSync(root);

// Timestamps in the future would stop the log's clock on a machine with an earlier date.
const now = Date.now;
const offsetMs = Date.UTC(2025, 0) - now();
Date.now = () => now() + offsetMs;

/** Runs `write` and then puts the earlier database back, so that the log must be replayed. */
async function behindLog(database: string, write: () => Promise<void>): Promise<void> {
  const before = fs.existsSync(database) && fs.readFileSync(database);
  await write();
  if (before) fs.writeFileSync(database, before);
}

function readFirstIndex(data: string): number {
  const database = new DatabaseSync(join(data, "raft.db"), { readOnly: true });
  const row = database.prepare("SELECT truncated_index + 1 AS first FROM raft_state").get()!;
  database.close();
  return Number(row.first);
}

const manifest = { sqliteBuild: "", sessions: {} as Record<string, string> };
for (const [name, open] of Object.entries(EMBEDDED)) {
  const data = join(root, name);
  await withResource(await open(data, { compaction: COMPACTION }), async (opened) => {
    const { node, build, command } = opened;
    await opened.migrate?.();
    manifest.sqliteBuild = build ?? "";
    const id = manifest.sessions[name] = await node.openSessionId({ idleTimeoutMs: 3_600_000 });
    for (const [at, word] of SAVED.entries()) {
      await node.propose(command(word), { session: { id, sequence: at + 1, acknowledged: 0 } });
    }
    await until("compaction", () => node.status().firstIndex > 8);
    await saveBackup(node, `${data}.backup`);
  });
  await behindLog(
    join(data, "app.db"),
    async () =>
      await withResource(await open(data), async ({ node, command }) => {
        const session = {
          id: manifest.sessions[name],
          sequence: SAVED.length + 1,
          acknowledged: 0,
        };
        await node.propose(command(TAIL[0]), { session });
        await node.propose(command(TAIL[1]));
      }),
  );
}
fs.writeFileSync(join(root, "manifest.json"), JSON.stringify(manifest));

await recordContinuous(root);
await recordSql(root);

const store = join(root, "store");
await withResource(await openStore(store, COMPACTION), async ({ endpoints, ready }) => {
  await ready;
  const client = new EtcdClient({ endpoints, session: new EtcdSession() });
  const { id: lease } = await client.leaseGrant(1_000_000, { id: 7n });
  await client.put("deleted", "");
  await client.delete("deleted");
  for (const word of SAVED) await client.put(word, word, { lease });
  await until("compaction", () => readFirstIndex(store) > 8);
  await saveBackup(client, `${store}.backup`);
  client.close();
});
await behindLog(
  join(store, "kv.db"),
  async () =>
    await withResource(await openStore(store), async ({ endpoints, ready }) => {
      await ready;
      const client = new EtcdClient({ endpoints, session: new EtcdSession() });
      for (const word of TAIL) await client.put(word, word);
      client.close();
    }),
);

// The peer exchange: a bootstrap, after which member 2 stops, falls behind and gets a snapshot.
const calls: RecordedCall[] = [];
const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const { openStream, ask } = PeerClient.prototype;
PeerClient.prototype.openStream = function (method, listener) {
  const call: RecordedCall = { path: method.path, sent: [], received: [] };
  calls.push(call);
  const requestSerialize = (bytes: Uint8Array) => {
    call.sent.push(hex(bytes));
    return method.requestSerialize(bytes);
  };
  const responseDeserialize = (bytes: Buffer) => {
    call.received.push(hex(bytes));
    return bytes;
  };
  return openStream.call(this, { ...method, requestSerialize, responseDeserialize }, listener);
};
PeerClient.prototype.ask = function (request, done) {
  const sent = [hex(request)];
  ask.call(this, request, (error, response) => {
    if (response) calls.push({ path: RAFT_SERVICE.ask.path, sent, received: [hex(response)] });
    done(error, response);
  });
};
await withDirectory(async (directory) => {
  const ports = await reservePorts(3);
  const members = Object.fromEntries(ports.map((port, at) => [at + 1, `127.0.0.1:${port}`]));
  // Without a version, members publish no addresses.
  const start = (id: number) =>
    openMemory(join(directory, `${id}`), {
      id,
      members,
      version: 0,
      tickMs: 100,
      compaction: COMPACTION,
    });
  const [first, second, third] = await Promise.all([1, 2, 3].map(start));
  await second.node.read({ timeoutMs: 30_000 });
  await first.node.transferLeader(1);
  await second.node.stop();
  fs.cpSync(join(directory, "2"), join(root, "peer"), { recursive: true });
  for (const word of SAVED) await first.node.propose(word);
  await until("compaction", () => first.node.status().firstIndex > 8);
  await withResource(await start(2), async ({ node, words }) => {
    await until("the snapshot", async () => (await words()).length === SAVED.length);
    const session = await node.openSession();
    await session.propose(TAIL[0]);
    await node.propose(TAIL[1]);
    await node.read();
    const answered = calls.filter(({ received }) => received.length > 0);
    fs.writeFileSync(join(root, "exchange.json"), JSON.stringify(answered));
  });
  await Promise.all([first.node.stop(), third.node.stop()]);
});

for (const name of fs.readdirSync(root, { recursive: true }) as string[]) {
  if (/lock(\.db)?$|clean$/.test(name)) fs.rmSync(join(root, name));
}
for (const [name, sum] of Object.entries(checksumsOf(root))) {
  fs.appendFileSync(`${FIXTURES}.sha256`, `${sum}  ${release}/${name}\n`);
}
