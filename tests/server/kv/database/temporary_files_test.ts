import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { withDirectory } from "../../../harness/temporary_directory.ts";
import { integrationTest } from "../../../harness/tiers.ts";

const PROGRAM = fileURLToPath(new URL("../store/writer_process.ts", import.meta.url));

integrationTest(
  "the store creates no temporary files, which containers may not allow",
  () =>
    withDirectory((directory) => {
      const [data, temporary] = [join(directory, "data"), join(directory, "temporary")];
      for (const path of [data, temporary]) mkdirSync(path);
      utimesSync(temporary, 0, 0);
      const runs = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
      // Use a child process, because SQLite reads SQLITE_TMPDIR only once.
      const env = { ...process.env, SQLITE_TMPDIR: temporary };
      const { status } = spawnSync(process.execPath, [...runs, PROGRAM, data], {
        env,
        stdio: "inherit",
      });
      assert.equal(status, 0);
      // Even a short-lived file updates the directory's mtime. Only on Deno does SQLite name such
      // files.
      assert.equal(statSync(temporary).mtimeMs, 0);
    }),
);
