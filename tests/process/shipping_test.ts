/** Continuous backups with real processes and MinIO. Skipped unless `minio` is on the PATH. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { randomBytes, randomInt } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { execPath, versions as runtime } from "node:process";
import { fileURLToPath } from "node:url";
import { listBackup, restoreBackup } from "../../src/api/backup.ts";
import { openDatabase } from "../../src/api/sqlite.ts";
import { openBucket } from "../../src/embed/shipping/s3.ts";
import { collect } from "../embed/shipping/support.ts";
import type { TestProcess } from "../harness/process.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withResource } from "../harness/with_resource.ts";
import { hasProgram, type Sandbox, withSandbox } from "./support.ts";

const OPTIONS = { skip: !hasProgram("minio") && "needs minio", timeout: 300_000 };
const SERVICE = fileURLToPath(new URL("./shipping_service.ts", import.meta.url));
const RUN = runtime.deno === undefined ? [] : ["run", "--quiet", "-A"];
const IDS = [1, 2, 3];

/** Prepares a MinIO server with the bucket `backups`. */
async function minioIn(sandbox: Sandbox) {
  const [port] = await reservePorts(1);
  const credentials = { accessKeyId: "tests", secretAccessKey: randomBytes(12).toString("hex") };
  const s3 = { endpoint: `http://127.0.0.1:${port}`, region: "us-east-1", credentials };
  const data = join(sandbox.directory, "minio");
  mkdirSync(join(data, "backups"), { recursive: true });
  const bucket = await openBucket("s3://backups/a=b/c", s3);
  async function start(): Promise<TestProcess> {
    const server = sandbox.spawn("env", [
      ...[`HOME=${sandbox.directory}`, "MINIO_BROWSER=off", "MINIO_UPDATE=off"],
      ...["MINIO_ROOT_USER=tests", `MINIO_ROOT_PASSWORD=${credentials.secretAccessKey}`],
      ...["minio", "server", "--quiet", "--address", `127.0.0.1:${port}`, data],
    ]);
    await until("MinIO", () => {
      server.checkRunning();
      return bucket.list("none/", {}).catch(() => false);
    });
    return server;
  }
  return { s3, bucket, start };
}

function printed<Value>(member: TestProcess, kind: string): Value[] {
  return member.lines.filter((line) => line.startsWith(`${kind} `))
    .map((line) => JSON.parse(line.slice(kind.length)));
}

function statusOf(member: TestProcess) {
  member.checkRunning();
  type Status = { role: string; index: number; ageMs: number; problem?: string };
  return printed<Status>(member, "status").at(-1);
}

fullTest(
  "a bucket stores large objects, lists pages and reports errors",
  OPTIONS,
  () =>
    withSandbox(async (sandbox) => {
      const { s3, bucket, start } = await minioIn(sandbox);
      await start();
      for (const size of [0, 8 << 20, (16 << 20) + 1]) {
        const bytes = randomBytes(size);
        await bucket.put("large", [bytes.subarray(0, 5), bytes.subarray(5)]);
        assert.ok(bytes.equals(await collect(bucket.get("large"))));
      }
      await bucket.delete("large");
      function* interrupted() {
        yield Buffer.alloc(9 << 20);
        throw new Error("interrupted");
      }
      await assert.rejects(bucket.put("large", interrupted()), /interrupted/);
      await assert.rejects(collect(bucket.get("large")), /is missing/);

      const names = Array.from({ length: 1_010 }, (_, at) => `log/${1_000 + at}`);
      for (let at = 0; at < names.length; at += 10) {
        await Promise.all(names.slice(at, at + 10).map((name) => bucket.put(name, [])));
      }
      assert.deepEqual(
        await bucket.list("log/", { after: names[0], before: names.at(-1) }),
        names.slice(1, -1),
      );
      const credentials = () => Promise.resolve({ ...s3.credentials, secretAccessKey: "wrong" });
      const denied = await openBucket("s3://backups", { ...s3, credentials });
      await assert.rejects(denied.list("log/", {}), /HTTP 403, SignatureDoesNotMatch/);
      await assert.rejects(collect((await openBucket("s3://other", s3)).get("a")), /NoSuchBucket/);
    }),
);

fullTest(
  "after killed leaders, an outage and the loss of all disks, 20 points are restored exactly",
  OPTIONS,
  () =>
    withSandbox(async (sandbox) => {
      const minio = await minioIn(sandbox);
      const server = await minio.start();
      const from = { url: "s3://backups/shop", s3: minio.s3, key: randomBytes(32).toString("hex") };
      const ports = await reservePorts(3);
      const members = Object.fromEntries(IDS.map((id) => [id, `127.0.0.1:${ports[id - 1]}`]));
      const path = (name: unknown) => join(sandbox.directory, `data-${name}`);
      const all: TestProcess[] = [];
      const start = (id: number) => {
        const compaction = { entriesMax: 40, keepEntries: 10 };
        const options = { id, cluster: "shop", data: path(id), members, backup: from, compaction };
        all.push(sandbox.spawn(execPath, [...RUN, SERVICE, JSON.stringify(options)]));
        return all.at(-1)!;
      };
      const running = IDS.map(start);
      const leader = () =>
        until("a leader", () => running.find((it) => statusOf(it)?.role === "leader"));
      const acknowledged = () => all.flatMap((it) => printed<string>(it, "acknowledged"));
      const points = () =>
        all.flatMap((it) => printed<{ index: number; token: string }>(it, "point"));
      async function writeMore(): Promise<void> {
        const writes = acknowledged().length + 100;
        await until("more writes", () => acknowledged().length >= writes);
      }
      async function killLeader(): Promise<void> {
        const at = running.indexOf(await leader());
        await running[at].stop("SIGKILL");
        await writeMore();
        (running[at] = start(at + 1)).writeLine("write");
        await until("the restart", () => statusOf(running[at]));
      }
      /** Waits until one range covers everything up to now. */
      async function shipped(): Promise<void> {
        await until("a complete backup", async () => {
          const { ranges } = await listBackup({ from }).catch(() => ({ ranges: [] }));
          return ranges.length === 1 &&
            ranges[0].toIndex >= Math.max(1, ...points().map(({ index }) => index));
        });
      }

      await leader();
      await shipped();
      for (const member of running) member.writeLine("write");
      await writeMore();
      await killLeader();
      await server.stop("SIGKILL");
      await until(
        "the problem",
        async () => /cannot ship/.test(statusOf(await leader())!.problem ?? ""),
      );
      await killLeader();
      await minio.start();
      await until("the recovery", async () => {
        const { problem, ageMs } = statusOf(await leader())!;
        return problem === undefined && ageMs < 1_000;
      });
      await writeMore();
      for (const member of running) member.writeLine("pause");
      await until("the pause", () => running.every((it) => printed(it, "paused").length > 0));
      running[0].writeLine("read");
      const rows = await until(
        "the rows",
        () => printed<{ token: string }[]>(running[0], "rows")[0],
      );
      await until(
        "the last point",
        () => points().some(({ token }) => token === rows.at(-1)!.token),
      );
      // The bound of one second is asserted on virtual time, where load cannot break it.
      await shipped();
      await Promise.all(running.map((member) => member.stop("SIGKILL")));
      for (const id of IDS) rmSync(path(id), { recursive: true });

      const tokens = rows.map(({ token }) => token);
      assert.deepEqual(acknowledged().filter((token) => !tokens.includes(token)), []);
      const candidates = [...new Map(points().map(({ index, token }) => [index, token]))].map((
        [index, token],
      ) => ({ index, count: tokens.indexOf(token) + 1 }));
      const targets = Array.from(
        { length: 20 },
        () => candidates.splice(randomInt(candidates.length), 1)[0],
      );
      for (const { index, count } of [{ index: undefined, count: rows.length }, ...targets]) {
        const data = path(`at-${index}`);
        await restoreBackup({
          from,
          toIndex: index,
          data,
          cluster: "standalone",
          id: 1,
          voters: [1],
        });
        await withResource(await openDatabase({ data }), async (db) => {
          const found = await db.with({ timeoutMs: Infinity }).all(
            "SELECT token FROM items ORDER BY id",
          );
          assert.deepEqual(
            found.map(({ token }) => token),
            tokens.slice(0, count),
            `index ${index}`,
          );
        });
      }
    }),
);
