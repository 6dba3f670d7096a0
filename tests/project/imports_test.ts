/** The rules of `deno task check imports` detect each kind of violation. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { cruise, type IConfiguration, type ICruiseResult } from "dependency-cruiser";
import configuration from "../../.dependency-cruiser.js";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { fullTest } from "../harness/tiers.ts";

async function violationsIn(baseDir: string, paths = ["src"]) {
  const { options, ...rules } = configuration as IConfiguration;
  const settings = { ...options, baseDir, ruleSet: { ...rules, options }, validate: true };
  const { output } = await cruise(paths, settings, { bustTheCache: true });
  return (output as ICruiseResult).summary.violations;
}

fullTest("the sources follow the import rules", async () => {
  assert.deepEqual(
    await violationsIn(PROJECT_ROOT, ["mod.ts", "src", "scripts", "tests/harness"]),
    [],
  );
});

/** Returns the built-in modules that an entry point loads, directly or through other files. */
async function builtinsOf(entryPoint: string): Promise<string[]> {
  const { options } = configuration as IConfiguration;
  const settings = { ...options, baseDir: PROJECT_ROOT, tsPreCompilationDeps: false };
  const { output } = await cruise([entryPoint], settings, { bustTheCache: true });
  const { modules } = output as ICruiseResult;
  return modules.filter(({ coreModule }) => coreModule).map(({ source }) => source).sort();
}

fullTest("the node entry point loads no file system or network module", async () => {
  assert.deepEqual(await builtinsOf("src/api/node.ts"), [
    "async_hooks",
    "buffer",
    "crypto",
    "path",
    "process",
    "timers",
    "zlib",
  ]);
});

/** Path, contents, and the rule that the file violates, if any. */
const FILES: readonly (readonly [string, string, string?])[] = [
  ["node_modules/jose/index.js", ""],
  ["scripts/tool.ts", ""],
  ["src/raft/mod.ts", ""],
  ["src/raft/log/mod.ts", ""],
  ["src/node/mod.ts", ""],
  ["src/api/raft.ts", `export * from "../raft/log/mod.ts";`],
  ["src/server/kv/mod.ts", ""],
  [
    "src/server/etcd/auth/valid.ts",
    `import "jose"; import "node:fs"; import "../../../api/raft.ts";`,
  ],
  ["src/server/kv/library.ts", `import "../../raft/mod.ts";`, "server/kv-imports"],
  ["src/server/api/library.ts", `export * from "../../raft/mod.ts";`, "server-api-imports"],
  ["src/embed/backup/store.ts", `import "../../server/kv/mod.ts";`, "embed/backup-imports"],
  ["src/api/store.ts", `export * from "../server/kv/mod.ts";`, "library-imports-server"],
  ["src/storage/upward.ts", `import type { Node } from "../node/mod.ts";`, "storage-imports"],
  ["src/transport/wire/internal.ts", `export { x } from "../../raft/log/mod.ts";`, "entry-point"],
  ["src/node/contract/low.ts", ""],
  ["src/node/peer/down.ts", `import "../contract/low.ts";`],
  ["src/node/common/up.ts", `import type { Down } from "../peer/down.ts";`, "node-order"],
  ["src/node/unlisted/file.ts", `import "../contract/low.ts";`, "node-order"],
  ["src/raft/builtin.ts", `await import("node:fs");`, "raft-builtins"],
  ["src/raft/package.ts", `import "jose";`, "raft-imports"],
  ["src/raft/unresolved.ts", `import "missing";`, "raft-imports"],
  ["src/node/peer/outside.ts", `import "../../../scripts/tool.ts";`, "node-imports"],
  ["src/other/mod.ts", `import "../raft/mod.ts";`, "unknown-module"],
  ["src/server/kv/a.ts", `import type { B } from "./deep/b.ts";`, "no-cycles"],
  ["src/server/kv/deep/b.ts", `export * from "../a.ts";`],
];

fullTest("the import rules report every violation and no valid import", async () => {
  const baseDir = realpathSync(mkdtempSync(join(tmpdir(), "flaredb-imports-")));
  try {
    for (const [path, contents] of FILES) {
      mkdirSync(dirname(join(baseDir, path)), { recursive: true });
      writeFileSync(join(baseDir, path), contents);
    }
    const violations = await violationsIn(baseDir);
    assert.deepEqual(
      violations.map(({ from, rule }) => `${from}: ${rule.name}`).sort(),
      FILES.flatMap(([path, , rule]) => rule === undefined ? [] : [`${path}: ${rule}`]).sort(),
    );
  } finally {
    rmSync(baseDir, { recursive: true });
  }
});
