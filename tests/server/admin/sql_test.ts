/** Tests `flaredb sql` and `RemoteDatabase` against admin ports. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { CertificateFiles, openMultiRegion } from "../../../mod.ts";
import { openDatabase, type OpenDatabaseOptions, SqliteMachine } from "../../../src/api/sqlite.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { adminPort } from "../../../src/server/api/admin.ts";
import { RemoteDatabase, type RemoteDatabaseOptions } from "../../../src/server/api/sql.ts";
import { steadyNow } from "../../../src/server/channel/mod.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { attemptCall, openEndpoint } from "../../../src/server/etcd/client/endpoint.ts";
import { SqlService } from "../../../src/server/proto/generated/etcd.ts";
import { createCertificates } from "../../embed/open/support.ts";
import { type LoopbackCluster, withLoopbackCluster } from "../../harness/loopback_cluster.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { FakeTerminal } from "../cli/fake_terminal.ts";

const SLOW = { timeout: 180_000 };
const ENDLESS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

/** Opens a database with an admin port and the table `t`. It is standalone by default. */
async function openMember(
  cluster: LoopbackCluster,
  id = 1,
  options: Partial<OpenDatabaseOptions> = {},
) {
  const admin = adminPort({ address: cluster.admin(id) });
  const db = (await openDatabase({
    data: cluster.data(id),
    admin,
    logger: SILENT_LOGGER,
    ...options,
  })).with({ timeoutMs: 90_000 });
  await cluster.adopt(Promise.resolve(db.node));
  await db.migrate(["CREATE TABLE t (id INTEGER PRIMARY KEY, v)"]);
  return db;
}

async function withClient(
  options: RemoteDatabaseOptions,
  body: (client: RemoteDatabase) => Promise<unknown>,
) {
  const client = new RemoteDatabase({ timeoutMs: 90_000, ...options });
  await body(client).finally(() => client.close());
}

/** Returns the exit code and the output of `flaredb sql`. */
async function sql(endpoints: string, args: string[], input = ""): Promise<string> {
  const terminal = new FakeTerminal(input);
  const timeout = args.includes("--timeout-ms") ? [] : ["--timeout-ms", "90000"];
  const code = await runCommandLine(
    ["sql", "--endpoints", endpoints, ...timeout, ...args],
    terminal,
  );
  return `${code} ${terminal.output}${terminal.errors}`;
}

integrationTest(
  "RemoteDatabase keeps values exact, and writes only if allowed",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const db = await openMember(cluster);
      const endpoints = [cluster.admin(1)];
      const values = [
        2n ** 63n - 1n,
        -(2n ** 63n),
        0.1,
        -Infinity,
        "a\0\n😀",
        "",
        null,
        Uint8Array.of(0, 255),
        new Uint8Array(),
      ];
      const rows = values.map((v) => ({ v }));
      await withClient({ endpoints, readOnly: false }, async (client) => {
        const results = await client.batch(
          rows.map((args) => ({ sql: "INSERT INTO t (v) VALUES (:v) RETURNING v", args })),
        );
        assert.deepEqual(results.flatMap((it) => it.rows), rows);
        assert.deepEqual([results[1].changes, results[1].lastInsertRowid], [1, 2]);
        await assert.rejects(client.batch([{ sql: "DELETE FROM t", changes: 1 }]), {
          code: "UNEXPECTED_CHANGES",
        });
        for (const value of [undefined, NaN, new Date(), 2n ** 63n]) {
          await assert.rejects(client.run("UPDATE t SET v = ?", value as never), {
            code: "SQLITE_MISMATCH",
          });
        }
        await assert.rejects(client.run("BEGIN"), { code: "NOT_REPLICABLE" });
        await assert.rejects(client.run("SAVEPOINT a"), { code: "SQLITE_MISUSE" });
      });
      await withClient({ endpoints }, async (client) => {
        assert.deepEqual(await client.all("SELECT v FROM t ORDER BY id DESC"), rows.toReversed());
        const text = "é".repeat(500_000);
        assert.deepEqual(await client.get("SELECT :text AS text", { text }), { text });
        await assert.rejects(client.get("SELECT ?", text + text), { code: "SQLITE_TOOBIG" });
        for (
          const write of [
            "WITH a AS (SELECT 1) DELETE FROM t",
            "DROP TABLE t",
            "PRAGMA user_version = 1",
          ]
        ) {
          await assert.rejects(client.batch(["SELECT 1", write]), { code: "SQLITE_READONLY" });
        }
      });
      assert.deepEqual(await db.all("SELECT v FROM t"), rows);
    }),
);

integrationTest(
  "endless queries are stopped by their size, their deadline and a shutdown",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const db = await openMember(cluster);
      const endpoints = [cluster.admin(1)];
      const count = `${ENDLESS} SELECT count(*) FROM n`;
      // These would occupy both query processes for good.
      await withClient({ endpoints, timeoutMs: 500 }, (client) =>
        Promise.all(
          [1, 2].map(() => assert.rejects(client.get(count), { mayHaveTakenEffect: false })),
        ));
      await withClient({ endpoints }, async (client) => {
        const running = assert.rejects(client.get(count));
        await assert.rejects(client.all(`${ENDLESS} SELECT zeroblob(100000) FROM n`), /in pages/);
        await db.run("INSERT INTO t (v) VALUES (1)");
        await db.close();
        await client.close();
        await running;
      });
    }),
);

fullTest(
  "a query that needs too much memory is stopped",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      await openMember(cluster);
      const columns = Array.from({ length: 12 }, (_, at) => `max(zeroblob(${5e7 + at}) || '')`);
      const query = `${ENDLESS} SELECT ${columns} FROM n`;
      assert.match(await sql(cluster.admin(1), [query]), /^1 .*more than 512 MiB of memory/);
      assert.equal(await sql(cluster.admin(1), ["--json", "SELECT 1 a"]), '0 [{"a":1}]\n');
    }),
);

for (const isExpired of [false, true]) {
  const retry = isExpired ? "after its session has expired" : "on another member";
  fullTest(
    `a write whose reply is lost is not applied again ${retry}`,
    SLOW,
    () =>
      withLoopbackCluster({ initial: [1, 2] }, async (cluster) => {
        let session: string | undefined;
        const info = (text: string) =>
          session ??= /SQL write (\S+)\/\d+ .*committed$/.exec(text)?.[1];
        const logger = { ...SILENT_LOGGER, info };
        const [db] = await Promise.all(
          [1, 2].map((id) =>
            openMember(cluster, id, { ...cluster.placement(id), tickMs: 200, logger })
          ),
        );
        // Either member may connect first. The proxy that carries the write drops its reply.
        let isLost = false;
        const proxies = [1, 2].map((id) =>
          createServer((near) => {
            const far = connect(Number(cluster.admin(id).split(":")[1]), "127.0.0.1");
            let hasWrite = false;
            near.on("data", (bytes) => hasWrite ||= bytes.includes("INSERT"));
            near.on("error", () => {}).on("close", () => far.destroy()).pipe(far);
            far.on("error", () => {}).on("data", async (bytes) => {
              if (far.destroyed) return;
              if (isLost || !hasWrite || session === undefined) return void near.write(bytes);
              isLost = true;
              far.destroy();
              if (isExpired) await db.node.closeSessionId(session, { timeoutMs: 60_000 });
              near.destroy();
            });
          }).listen(0, "127.0.0.1")
        );
        await Promise.all(proxies.map((proxy) => once(proxy, "listening")));
        const endpoints = proxies.map((it) => `127.0.0.1:${(it.address() as AddressInfo).port}`);
        const insert = "INSERT INTO t (v) VALUES (1)";
        await withClient({ endpoints, readOnly: false }, async (client) => {
          if (isExpired) await assert.rejects(client.run(insert), { mayHaveTakenEffect: true });
          else {
            const result = await client.run(insert);
            assert.throws(() => result.changes, { code: "RESULT_FORGOTTEN" });
          }
          assert.deepEqual(await db.all("SELECT id FROM t"), [{ id: 1 }]);
          // A write that was never in doubt moves to a new session.
          await db.node.closeSessionId(session!, { timeoutMs: 60_000 });
          await client.run(insert);
          assert.equal((await db.all("SELECT id FROM t")).length, 2);
        }).finally(() => proxies.forEach((proxy) => proxy.close()));
      }),
  );
}

fullTest(
  "flaredb sql runs scripts atomically, and the member logs who wrote",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const { admin, path, directory } = cluster;
      const files = await createCertificates(directory);
      const certificates = new CertificateFiles(files);
      certificates.close();
      let log = "";
      const logger = { ...SILENT_LOGGER, info: (text: string) => log += `${text}\n` };
      await openMember(cluster, 1, {
        ...cluster.placement(1),
        admin: adminPort({ address: admin(1), certificates }),
        logger,
      });
      const ca = ["--cacert", files.ca];
      const run = (args: string[], input?: string) =>
        sql(
          admin(1),
          [...ca, "--cert", path("alice.pem"), "--key", path("alice.key"), ...args],
          input,
        );
      const insert = "INSERT INTO t\nVALUES (1, 'a;b');";
      assert.match(
        await sql(admin(1), [...ca, "--timeout-ms", "500", "--write", insert]),
        /^[13] /,
      );
      assert.match(await run([insert]), /^1 .*use --write/);
      assert.doesNotMatch(log, /SQL write/);
      assert.match(await run(["--write"], insert + insert), /^1 .*SQLITE_CONSTRAINT_PRIMARYKEY/);
      assert.match(await run(["--write"], `BEGIN; ${insert} ROLLBACK;`), /^1 .*nothing was run/);
      writeFileSync(path("fix.sql"), Buffer.from("INSERT INTO t (v) VALUES ('é')", "latin1"));
      assert.match(await run(["--write", "--file", path("fix.sql")]), /^1 .*cannot read/);
      writeFileSync(path("fix.sql"), `PRAGMA foreign_keys = OFF; BEGIN; ${insert} COMMIT;`);
      assert.equal(await run(["--write", "--file", path("fix.sql")]), "0 OK, 1 row changed\n");
      assert.equal(await run(["--csv", "--local", "SELECT * FROM t"]), "0 id,v\n1,a;b\n");
      assert.equal(await run([".tables"]), "0 t\n");
      assert.equal(await run([".schema t"]), "0 CREATE TABLE t (id INTEGER PRIMARY KEY, v);\n");
      assert.match(log, /client-alice\.shop\.flaredb.* at 127.*requested "INSERT INTO t\\nVALUES/);
      assert.match(log, /failed with SQLITE_CONSTRAINT_PRIMARYKEY\n[^]*committed\n/);
    }),
);

fullTest(
  "flaredb sql finds a region's node, and keeps regions apart",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      const { admin, path } = cluster;
      await cluster.start(2, cluster.placement(2, [2]));
      const node = await cluster.adopt(openMultiRegion({
        ...cluster.placement(1),
        admin: adminPort({ address: admin(1) }),
        logger: SILENT_LOGGER,
        machine: ({ regionId }) => new SqliteMachine({ path: path(`${regionId}.db`) }),
      }));
      for (const regionId of [7, 8]) {
        await node.createRegion({ regionId, members: [{ peerId: 1 }] });
      }
      const both = `${admin(2)},${admin(1)}`;
      assert.match(await sql(both, ["--region", "7", "--write", "CREATE TABLE a (v)"]), /^0 OK/);
      assert.equal(await sql(both, ["--region", "7", ".tables"]), "0 a\n");
      assert.equal(await sql(both, ["--region", "8", ".tables"]), "0 ");
      assert.match(await sql(both, ["--region", "9", ".tables"]), /^1 .*does not host region 9/);
      assert.match(await sql(admin(1), [".tables"]), /^1 .*choose one with --region/);
    }),
);

fullTest(
  "flaredb sql explains a port without a SQL database",
  SLOW,
  () =>
    withLoopbackCluster({}, async ({ start, admin, peer }) => {
      await start(1);
      assert.match(await sql(admin(1), ["SELECT 1"]), /^1 .*not a SQL database/);
      assert.match(await sql(peer(1), ["SELECT 1"]), /^1 .*does not serve SQL/);
    }),
);

fullTest(
  "the requests that a web page can make do not reach the SQL service",
  SLOW,
  () =>
    withLoopbackCluster({}, async (cluster) => {
      await openMember(cluster);
      for (const method of ["POST", "OPTIONS"]) {
        const headers = { "content-type": "application/grpc" };
        const response = await fetch(`http://${cluster.admin(1)}${SqlService.Query.path}`, {
          method,
          headers,
        });
        await response.text();
        assert.ok(response.status >= 400 && !response.headers.has("access-control-allow-origin"));
      }
      const endpoint = openEndpoint(cluster.admin(1), undefined);
      endpoint.channel.metadata = { origin: "https://example.com" };
      await endpoint.channel.connect();
      const deadline = steadyNow() + 60_000;
      const call = attemptCall<object, object>(endpoint, { ...SqlService.Query, write: false }, {
        statements: "[]",
      }, { deadline, headersDeadline: deadline });
      await assert.rejects(call.finally(() => endpoint.channel.close()), /web pages/);
    }),
);

fullTest(
  "a member that opened before the bootstrap serves remote and local queries",
  SLOW,
  () =>
    withLoopbackCluster({ initial: [1, 2] }, async (cluster) => {
      const open = (id: number) => openMember(cluster, id, cluster.placement(id));
      for (const db of await Promise.all([1, 2].map(open))) {
        assert.deepEqual(await db.with({ consistency: "local" }).all("SELECT * FROM t"), []);
      }
      assert.equal(await sql(cluster.admin(1), [".tables"]), "0 t\n");
    }),
);
