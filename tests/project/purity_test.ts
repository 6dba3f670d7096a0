/** Tests that the Raft core uses no runtime globals, and that the purity check detects them. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { purityViolations, typeErrors } from "../../scripts/check/purity.ts";
import { fullTest } from "../harness/tiers.ts";

fullTest("the core type-checks alone with the ES library only", () => {
  assert.deepEqual(purityViolations(), []);
});

fullTest("browser, Node and Deno globals are type errors", () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-purity-"));
  try {
    for (const name of ["setTimeout", "process", "Deno", "console", "TextEncoder"]) {
      const path = join(directory, `${name}.ts`);
      writeFileSync(path, `export const value: unknown = ${name};\n`);
      const [error] = typeErrors([path]);
      assert.match(error ?? "", new RegExp(`:1: Cannot find name '${name}'`));
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});
