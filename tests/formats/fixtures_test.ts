/** Opens copies of the data that each release wrote. See `record.ts`. */
import * as grpc from "@grpc/grpc-js";
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { restoreBackup } from "../../src/api/backup.ts";
import { openDatabase } from "../../src/api/sqlite.ts";
import * as backup from "../../src/server/api/backup.ts";
import { EtcdClient } from "../../src/server/api/etcd.ts";
import { RAFT_SERVICE } from "../../src/transport/grpc/service.ts";
import { decodeAskRequest, decodeAskResponse } from "../../src/transport/wire/ask.ts";
import { decodeHello, decodeReply } from "../../src/transport/wire/mod.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { until } from "../harness/wait.ts";
import { withResource } from "../harness/with_resource.ts";
import { checksumsOf } from "./checksums.ts";
import { CONTINUOUS } from "./continuous.ts";
import {
  copyFixture,
  EMBEDDED,
  FIXTURES,
  type Manifest,
  openMemory,
  openStore,
  readFixture,
  type RecordedCall,
  SAVED,
  TAIL,
} from "./machines.ts";
import { FACTS_SQL, SQL_MIGRATIONS } from "./sql.ts";
import { integrationTest } from "../harness/tiers.ts";

const WAIT = { timeoutMs: 60_000 };
const ALL = [...SAVED, ...TAIL];

test("the fixtures are those that were released", () => {
  const lines = readFileSync(`${FIXTURES}.sha256`, "utf8").trim().split("\n");
  const listed = Object.fromEntries(lines.map((line) => line.split("  ").reverse()));
  assert.deepEqual(checksumsOf(FIXTURES), listed, "fix the reader; never regenerate a fixture");
});

/** Checks the keys, the lease and the history of the store in `data`, and writes to it. */
async function checkStore(data: string, words: readonly string[]): Promise<void> {
  await withResource(await openStore(data), async ({ endpoints, ready }) => {
    await ready;
    const client = new EtcdClient({ endpoints, ...WAIT });
    try {
      const { kvs } = await client.get("", { prefix: true });
      assert.deepEqual(kvs.map(({ value }) => Buffer.from(value).toString()), words);
      assert.equal((await client.get("deleted", { revision: 2 })).count, 1);
      await client.leaseRevoke(7n);
      assert.equal((await client.get("", { prefix: true })).count, words.length - SAVED.length);
    } finally {
      client.close();
    }
  });
}

for (const release of readdirSync(FIXTURES)) {
  const { sqliteBuild, sessions } = readFixture<Manifest>(release, "manifest.json");
  const options = { compatibleBuilds: [sqliteBuild] };

  for (const [name, open] of Object.entries(EMBEDDED)) {
    integrationTest(
      `${release}: the ${name} machine's directory keeps its state and its session`,
      () =>
        withDirectory(async (directory) => {
          const data = copyFixture(release, name, directory);
          await withResource(await open(data, options), async (opened) => {
            const { node, command, words } = opened;
            await node.read(WAIT);
            assert.deepEqual(await words(), ALL);
            // The first result is in the snapshot or database, and the second comes from the log.
            for (const sequence of [1, SAVED.length + 1]) {
              const session = { id: sessions[name], sequence, acknowledged: 0 };
              const { result } = await node.propose(command("retry"), { session, ...WAIT });
              assert.deepEqual(result, name === "memory" ? sequence : { tables: [] });
            }
            assert.deepEqual(await opened.migrate?.() ?? [], []);
            await node.propose(command("new"), WAIT);
            assert.deepEqual(await words(), [...ALL, "new"]);
          });
        }),
    );

    integrationTest(
      `${release}: the ${name} machine's backup is restored`,
      () =>
        withDirectory(async (directory) => {
          const file = copyFixture(release, `${name}.backup`, directory);
          const data = join(directory, "data");
          await restoreBackup({ from: file, data, id: 1, voters: [1] });
          await withResource(await open(data, options), async ({ node, command, words }) => {
            await node.propose(command("new"), WAIT);
            assert.deepEqual(await words(), [...SAVED, "new"]);
          });
        }),
    );
  }

  /** Checks that the replay in `data` yields the recorded rows, including random values and times. */
  const checkSql = async (name: string, data: string) =>
    await withResource(await openDatabase({ data, ...options }), async (opened) => {
      const db = opened.with(WAIT);
      const rows = readFixture<Record<string, unknown[]>>(release, "sql.json")[name];
      assert.deepEqual((await db.all(FACTS_SQL)).map((row) => ({ ...row })), rows);
      assert.deepEqual(await db.migrate(SQL_MIGRATIONS), []);
      const deleted = await db.transaction(async (tx) =>
        (await tx.run("DELETE FROM facts")).changes
      );
      assert.equal(deleted, rows.length);
    });

  integrationTest(
    `${release}: the SQL database replays every kind of entry`,
    () => withDirectory((directory) => checkSql("sql", copyFixture(release, "sql", directory))),
  );

  for (const [name, key] of Object.entries(CONTINUOUS)) {
    integrationTest(
      `${release}: the SQL database's ${name} backup is restored with its log`,
      () =>
        withDirectory(async (data) => {
          const from = { url: join(FIXTURES, release, `sql-${name}`), key };
          await restoreBackup({ from, data, id: 1, voters: [1] });
          await checkSql(`sql-${name}`, data);
        }),
    );

    integrationTest(
      `${release}: the ${name} backup is restored with its log`,
      () =>
        withDirectory(async (data) => {
          const from = { url: join(FIXTURES, release, name), key };
          await restoreBackup({ from, data, id: 1, voters: [1] });
          await withResource(await openMemory(data), async ({ node, words }) => {
            await node.read(WAIT);
            assert.deepEqual(await words(), ALL);
          });
        }),
    );
  }

  integrationTest(
    `${release}: the store's directory keeps its state`,
    () => withDirectory((directory) => checkStore(copyFixture(release, "store", directory), ALL)),
  );

  integrationTest(
    `${release}: the store's backup is restored`,
    () =>
      withDirectory(async (directory) => {
        const file = copyFixture(release, "store.backup", directory);
        const data = join(directory, "data");
        const members = [{ peerId: 1, nodeId: 1, name: "default", address: "127.0.0.1:2380" }];
        await backup.restoreBackup({ from: file, data, id: 1, voters: [1], members });
        await checkStore(data, SAVED);
      }),
  );

  integrationTest(
    `${release}: a member serves the recorded requests, snapshot and appends`,
    () =>
      withDirectory(async (directory) => {
        const ports = await reservePorts(3);
        const members = Object.fromEntries(ports.map((port, at) => [at + 1, `127.0.0.1:${port}`]));
        const data = copyFixture(release, "peer", directory);
        await withResource(
          await openMemory(data, { id: 2, members, version: 0 }),
          async (member) => {
            const client = new grpc.Client(members[2], grpc.credentials.createInsecure());
            const streams: { cancel(): void }[] = [];
            const calls = readFixture<RecordedCall[]>(release, "exchange.json");
            const bytesOf = (hex: string) => Buffer.from(hex, "hex");
            const pass = (bytes: Buffer) => bytes;

            /** Sends the leader's last stream of a method, and compares the welcome. */
            const replay = async ({ path }: { path: string }) => {
              const { sent, received } = calls.findLast((call) => {
                const hello = call.path === path && decodeHello(bytesOf(call.sent[0]));
                return hello && hello.fromNode === 1 && hello.toNode === 2;
              })!;
              const stream = client.makeBidiStreamRequest(path, pass, pass).on("error", () => {});
              streams.push(stream);
              const replies: Buffer[] = [];
              stream.on("data", (reply: Buffer) => replies.push(reply)).write(bytesOf(sent[0]));
              const [found, recorded] = [
                await until("the welcome", () => replies[0]),
                bytesOf(received[0]),
              ]
                .map((reply) => decodeReply(reply).welcome!);
              assert.deepEqual([found.protocolVersion, found.node], [recorded.protocolVersion, 2]);
              for (const frame of sent.slice(1)) stream.write(bytesOf(frame));
            };

            try {
              await replay(RAFT_SERVICE.sendSnapshot);
              await until("the snapshot", async () => (await member.words()).length > 0);
              await replay(RAFT_SERVICE.deliver);
              await until("the appends", async () => (await member.words()).length === ALL.length);
              assert.deepEqual(await member.words(), ALL);

              const asks = calls.filter(({ path, sent }) =>
                path === RAFT_SERVICE.ask.path &&
                decodeAskRequest(bytesOf(sent[0])).hello.toNode === 2
              );
              assert.ok(asks.length > 0);
              for (const { path, sent, received } of asks) {
                decodeAskResponse(bytesOf(received[0]));
                const error = await new Promise((done) =>
                  client.makeUnaryRequest(path, pass, pass, bytesOf(sent[0]), done)
                );
                assert.ifError(error);
              }
            } finally {
              for (const stream of streams) stream.cancel();
              client.close();
            }
          },
        );
      }),
  );
}
