import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { generateProto } from "../../scripts/generate/proto.ts";
import { integrationTest } from "../harness/tiers.ts";

integrationTest("the generated files match proto/", () => {
  for (const [path, source] of generateProto()) {
    const committed = readFileSync(new URL(`../../${path}`, import.meta.url), "utf8");
    assert.ok(committed === source, `${path} is stale: run \`deno task generate\``);
  }
});
