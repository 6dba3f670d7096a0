/** An import of one entrance of the package brings no code of others that it does not need. */

import assert from "node:assert/strict";
import { buildSync } from "esbuild";
import { projectManifest } from "../../scripts/npm/manifest.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { fullTest } from "../harness/tiers.ts";

/** What only programs that ask for it get. */
const APART = ["cli", "server", "sim", "kv", "etcd", "storage/conformance"];

/** Entrances that have some of it, by their subject. */
const NEEDED: Readonly<Record<string, readonly string[]>> = {
  "./sim": ["sim"],
  "./kv": ["kv"],
  "./etcd": ["etcd", "kv"],
  "./server": ["server", "etcd", "kv"],
  "./storage/conformance": ["storage/conformance"],
};

fullTest(
  "an entrance brings the simulator, the command, the store or a suite of tests only by name",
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
      const brought = APART.filter((part) =>
        Object.keys(inputs).some((path) => path.startsWith(`src/${part}/`))
      );
      assert.deepEqual(brought.sort(), [...NEEDED[name] ?? []].sort(), name);
    }
  },
);
