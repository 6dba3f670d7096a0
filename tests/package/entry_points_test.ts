/** Tests that each package entry point loads only the modules it needs. */

import assert from "node:assert/strict";
import { buildSync } from "esbuild";
import { entryPoints, packages } from "../../scripts/npm/manifest.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { fullTest } from "../harness/tiers.ts";

/** Modules that must be loaded only when imported explicitly. */
const OPTIONAL = [
  "embed/backup",
  "embed/database",
  "embed/sqlite_machine",
  "embed/testing",
  "server/assembly",
  "server/cli",
  "server/etcd",
  "server/kv",
  "sim",
  "storage/conformance",
  "transport/conformance",
];

/** Modules that `@flaredb/raft/backup` and `@flaredb/raft/internal` load. */
const BACKUP = ["embed/backup", "embed/sqlite_machine"];

/** The optional modules that each entry point loads. */
const NEEDED: Readonly<Record<string, readonly string[]>> = {
  "@flaredb/raft/sim": ["sim"],
  "@flaredb/raft/testing": ["embed/testing"],
  "@flaredb/raft/sqlite": ["embed/database", "embed/sqlite_machine"],
  "@flaredb/raft/kysely": ["embed/database", "embed/sqlite_machine"],
  "@flaredb/raft/backup": BACKUP,
  "@flaredb/raft/storage/conformance": ["storage/conformance"],
  "@flaredb/raft/transport/conformance": ["transport/conformance"],
  "flaredb": [...BACKUP, "server/assembly", "server/etcd", "server/kv"],
  "flaredb/admin": [...BACKUP, "embed/database", "server/etcd", "server/kv"],
  "flaredb/backup": [...BACKUP, "server/kv"],
  "flaredb/sql": [...BACKUP, "embed/database", "server/etcd", "server/kv"],
  "flaredb/etcd": ["server/etcd", "server/kv"],
};

fullTest(
  "entry points do not load the simulator, CLI, store or conformance suite implicitly",
  () => {
    for (const [name, entry] of packages().flatMap((it) => entryPoints(it))) {
      const { inputs } = buildSync({
        absWorkingDir: PROJECT_ROOT,
        entryPoints: [entry],
        bundle: true,
        write: false,
        metafile: true,
        format: "esm",
        platform: "node",
        packages: "external",
        outdir: "unused",
        logLevel: "error",
      }).metafile;
      const loaded = OPTIONAL.filter((part) =>
        Object.keys(inputs).some((path) => path.startsWith(`src/${part}/`))
      );
      assert.deepEqual(loaded.sort(), [...NEEDED[name] ?? []].sort(), name);
      const imports = Object.values(inputs).flatMap(({ imports }) => imports);
      const kinds = imports.filter(({ path }) => path === "prom-client").map(({ kind }) => kind);
      assert.ok(
        kinds.every((kind) => kind === "dynamic-import" && loaded.includes("server/etcd")),
        `${name} loads prom-client`,
      );
    }
  },
);
