/** Releases and restarts of a service with a SQL database, on real processes under load. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { execPath, versions as runtime } from "node:process";
import { fileURLToPath } from "node:url";
import { type Database, openDatabase } from "../../src/api/sqlite.ts";
import type { TestProcess } from "../harness/process.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withResource } from "../harness/with_resource.ts";
import { withSandbox } from "./support.ts";

const SERVICE = fileURLToPath(new URL("./rollout_service.ts", import.meta.url));
const RUN = runtime.deno === undefined ? [] : ["run", "--quiet", "-A"];
const NAMES = ["a", "b", "c"];
const KINDS = ["statement", "transaction"];

/** Returns the second word of each output line that starts with one of `words`. */
function printed(processes: readonly TestProcess[], ...words: string[]): string[] {
  return processes.flatMap(({ lines }) => lines).map((line) => line.split(" "))
    .filter(([first]) => words.includes(first)).map(([, second]) => second);
}

/** Waits until a process has served ten more requests of each kind. */
async function serves(member: TestProcess): Promise<void> {
  for (const kind of KINDS) {
    const count = printed([member], kind).length + 10;
    await until(`${count} requests with a ${kind}`, () => {
      member.checkRunning();
      return printed([member], kind).length >= count;
    });
  }
}

async function drain(member: TestProcess): Promise<void> {
  member.kill("SIGTERM");
  assert.equal(await member.exitCode(), 0, member.transcript().slice(-4_000));
}

/** Checks that the transactions took consecutive numbers, and returns all keys in order. */
async function storedKeys(db: Database): Promise<unknown[]> {
  const column = async (sql: string) => (await db.run(sql)).values.flat();
  const numbers = await column("SELECT number FROM orders WHERE number NOT NULL ORDER BY rowid");
  assert.deepEqual(numbers, [...numbers.keys()]);
  return await column("SELECT key FROM orders ORDER BY key");
}

fullTest(
  "a rollout with a migration, and its rollback, fail no request",
  () =>
    withSandbox(async (sandbox) => {
      const ports = await reservePorts(3);
      const members = Object.fromEntries(NAMES.map((name, at) => [name, `127.0.0.1:${ports[at]}`]));
      const optionsOf = (id: string) => ({
        id,
        cluster: "shop",
        members,
        data: join(sandbox.directory, id),
      });
      const start = (id: string, release: number) =>
        sandbox.spawn(execPath, [...RUN, SERVICE, JSON.stringify({ ...optionsOf(id), release })]);
      const running = NAMES.map((id) => start(id, 1));
      const all = [...running];
      await Promise.all(running.map(serves));
      for (const release of [2, 1]) {
        for (const [at, id] of NAMES.entries()) {
          await drain(running[at]);
          all.push(running[at] = start(id, release));
          await Promise.all(running.map(serves));
        }
      }
      // Members in this process take over, so that the last service still has a quorum to drain.
      const dbs: Database[] = [];
      try {
        for (const [at, id] of NAMES.entries()) {
          await drain(running[at]);
          dbs.push(await openDatabase(optionsOf(id)));
          await dbs[at].get("SELECT 1");
        }
        // The first three race. One that retries after an election cannot tell that it has lost.
        assert.deepEqual(new Set(printed(all.slice(0, 3), "migrated")), new Set(["1"]));
        assert.deepEqual(printed(all.slice(3), "migrated"), ["2"]);
        for (const db of dbs) {
          assert.deepEqual(await storedKeys(db), printed(all, ...KINDS).sort());
          const tagged = await db.all("SELECT key FROM orders WHERE tag = 'new'");
          assert.equal(tagged.length, printed(all.slice(3, 6), ...KINDS).length);
        }
      } finally {
        await Promise.all(dbs.map((db) => db.close()));
      }
    }),
);

fullTest(
  "a standalone database keeps its acknowledged writes through SIGKILL",
  () =>
    withSandbox(async (sandbox) => {
      const data = join(sandbox.directory, "data");
      const all: TestProcess[] = [];
      for (const release of [1, 2, 1]) {
        const member = sandbox.spawn(execPath, [
          ...RUN,
          SERVICE,
          JSON.stringify({ data, release }),
        ]);
        all.push(member);
        await serves(member);
        await member.stop("SIGKILL");
      }
      await withResource(await openDatabase({ data }), async (db) => {
        const keys = new Set(await storedKeys(db));
        assert.deepEqual(printed(all, ...KINDS).filter((key) => !keys.has(key)), []);
      });
    }),
);
