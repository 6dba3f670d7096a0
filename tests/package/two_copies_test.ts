/** Two copies of the library in one process: the sources, and a minified bundle. */

import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath, pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import * as raft from "../../mod.ts";
import { readSource, sourceFiles } from "../../scripts/project_files.ts";
import * as sqlite from "../../src/api/sqlite.ts";
import { TestCluster } from "../../src/api/testing.ts";
import { handledTypes } from "../../src/node/mod.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { integrationTest } from "../harness/tiers.ts";
import { withResource } from "../harness/with_resource.ts";

const own = { ...raft, ...sqlite };
let bundled: Promise<typeof own> | undefined;

function otherCopy(): Promise<typeof own> {
  return bundled ??= withDirectory((directory) => {
    const outfile = join(directory, "copy.mjs");
    const contents = 'export * from "./mod.ts"; export * from "./src/api/sqlite.ts";';
    const js =
      'import { createRequire as __cr } from "node:module"; const require = __cr(import.meta.url);';
    buildSync({
      stdin: { contents, resolveDir: fileURLToPath(new URL("../..", import.meta.url)) },
      outfile,
      bundle: true,
      minify: true,
      platform: "node",
      format: "esm",
      banner: { js },
    });
    return import(pathToFileURL(outfile).href);
  });
}

test("every error class is branded with its own name", () => {
  for (const source of sourceFiles("src").map((path) => readSource(path))) {
    for (const [, name] of source.matchAll(/^(?:export )?class (\w+).* extends \w+Error\b/gm)) {
      assert.ok(source.includes(`this.brand("${name}")`), name);
    }
  }
});

test("an application's subclass is distinct from the library's class of the same name", () => {
  class ConflictError extends raft.RequestError {}
  const error = new ConflictError("TAKEN", "", false);
  const classes = [ConflictError, raft.RequestError, sqlite.ConflictError];
  assert.deepEqual(classes.map((it) => error instanceof it), [true, true, false]);
  assert.deepEqual(classes.map((it) => new sqlite.ConflictError("") instanceof it), [
    false,
    true,
    true,
  ]);
});

integrationTest("a minified copy's errors and handlers are recognized", async () => {
  const other = await otherCopy();
  const names = ["ApplyError", "ConflictError", "SqlError", "StateMachineError"] as const;
  for (const name of names) {
    const error = Reflect.construct(other[name], ["text"]);
    assert.equal(error.name, name);
    assert.deepEqual(names.filter((it) => error instanceof own[it]), [name]);
    assert.ok(error instanceof own.RaftError);
  }
  assert.deepEqual(handledTypes(other.handlers({ add() {} })), new Set(["add"]));
});

for (const foreign of ["SqliteMachine", "Database"] as const) {
  integrationTest(`a node works with the ${foreign} of another copy`, async () => {
    const other = await otherCopy();
    const { SqliteMachine, Database }: typeof own = { ...own, [foreign]: other[foreign] };
    const machine = ({ data }: { data: string }) => new SqliteMachine({ path: `${data}/app.db` });
    await withResource(await TestCluster.open({ size: 1, machine }), async (cluster) => {
      const { node } = cluster.member(1);
      const db = Database.of(node).with({ timeoutMs: 60_000 });
      assert.equal(own.Database.of(node), other.Database.of(node));
      await db.migrate(["CREATE TABLE t (a UNIQUE)"]);
      await db.transaction((tx) => tx.run("INSERT INTO t VALUES (1)"));
      const isSqlError = (error: unknown) =>
        [own, other].every((it) => error instanceof it.SqlError);
      for (
        const sql of ["INSERT INTO t VALUES (1)", "SELECT b FROM t", "DELETE FROM _flaredb_state"]
      ) {
        await assert.rejects(db.run(sql), isSqlError);
        await assert.rejects(db.transaction((tx) => tx.run(sql)), isSqlError);
      }
      assert.equal((await db.all("SELECT a FROM t")).length, 1);
    });
  });
}
