import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { withDirectory } from "../support.ts";

const PROGRAM = fileURLToPath(new URL("../store/writer_process.ts", import.meta.url));

test("a store needs no temporary files, as containers may have no place for them", () =>
  withDirectory((directory) => {
    const [data, temporary] = [join(directory, "data"), join(directory, "temporary")];
    for (const folder of [data, temporary]) mkdirSync(folder);
    utimesSync(temporary, 0, 0);
    const runs = process.versions.deno === undefined ? [] : ["run", "-A", "--no-check"];
    // SQLite reads the variable once a process.
    const env = { ...process.env, SQLITE_TMPDIR: temporary };
    const { status } = spawnSync(process.execPath, [...runs, PROGRAM, data], {
      env,
      stdio: "inherit",
    });
    assert.equal(status, 0);
    // A file that was there for a moment has changed its folder. Only on Deno do such files have names.
    assert.equal(statSync(temporary).mtimeMs, 0);
  }));
