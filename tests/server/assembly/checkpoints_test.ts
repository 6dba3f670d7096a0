import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { withSingleServer } from "./single_server.ts";
import { integrationTest } from "../../harness/tiers.ts";

/** Writes 3.5 MiB to a single-member cluster and returns whether its store has checkpointed. */
function hasCheckpointed(nodeId: number, data: string): Promise<boolean> {
  return withSingleServer(nodeId, data, async (client) => {
    for (let at = 0; at < 7; at++) await client.put(`key${at}`, "x".repeat(512 * 1024));
    return statSync(join(data, "kv.db")).size > 1024 * 1024;
  });
}

integrationTest(
  "members with different IDs checkpoint at different sizes",
  () =>
    withDirectory(async (directory) => {
      const found = [1, 3].map((id) => hasCheckpointed(id, join(directory, `${id}`)));
      assert.deepEqual(await Promise.all(found), [false, true]);
    }),
);
