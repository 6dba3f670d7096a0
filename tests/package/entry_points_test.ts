/** Tests that each package entry point loads only the modules it needs. */

import assert from "node:assert/strict";
import { buildSync } from "esbuild";
import { projectManifest } from "../../scripts/npm/manifest.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { fullTest } from "../harness/tiers.ts";

/** Modules that must be loaded only when imported explicitly. */
const OPTIONAL = ["sqlite", "cli", "server", "sim", "testing", "kv", "etcd", "storage/conformance"];

/** The optional modules that each entry point loads. */
const NEEDED: Readonly<Record<string, readonly string[]>> = {
  "./admin": ["etcd", "kv"],
  "./sim": ["sim"],
  "./testing": ["testing"],
  "./sqlite": ["sqlite"],
  "./backup": ["kv", "sqlite"],
  "./etcd": ["etcd", "kv"],
  "./server": ["server", "etcd", "kv", "sqlite"],
  "./storage/conformance": ["storage/conformance"],
};

fullTest(
  "entry points do not load the simulator, CLI, store or conformance suite implicitly",
  () => {
    for (const [name, entry] of Object.entries(projectManifest().exports)) {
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
        kinds.every((kind) => kind === "dynamic-import" && loaded.includes("etcd")),
        `${name} loads prom-client`,
      );
    }
  },
);
