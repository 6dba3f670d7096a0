import assert from "node:assert/strict";
import { chmodSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runStart } from "../../../../src/server/cli/start/run.ts";
import { readSettings } from "../../../../src/server/cli/start/sources.ts";
import { withDirectory } from "../../../harness/temporary_directory.ts";

test("a JWT key that all local users can read causes a warning", () =>
  withDirectory(async (directory) => {
    const key = join(directory, "jwt.key");
    writeFileSync(key, "k".repeat(32));
    chmodSync(key, 0o644);
    const { settings } = await readSettings([], {
      // The start fails after the warning, because the data directory is a file.
      ETCD_DATA_DIR: key,
      ETCD_AUTH_TOKEN: `jwt,sign-method=HS256,priv-key=${key}`,
    });
    let log = "";
    const write = (text: string) => void (log += text);
    const terminal = { out: write, error: write } as Parameters<typeof runStart>[2];
    await assert.rejects(runStart(settings, [], terminal));
    assert.match(log, /jwt\.key is accessible to all local users/);
  }));
