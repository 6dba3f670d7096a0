/** Offline tests of the built package: contents, imports and type declarations. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { builtFiles, cachedBuild } from "../../scripts/npm/cached_build.ts";
import { compileConsumer, linkPackage, writeConsumer } from "../../scripts/npm/consumer.ts";
import { builtFile, projectManifest } from "../../scripts/npm/manifest.ts";
import { moduleGraph } from "../../scripts/npm/module_graph.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { fullTest } from "../harness/tiers.ts";

const LONG = { timeout: 300_000 };

let directory = "";
let files: string[] = [];
const read = (path: string): string => readFileSync(join(directory, path), "utf8");

fullTest("the package builds, with documents, the command and every exported module", LONG, () => {
  directory = cachedBuild();
  files = builtFiles(directory);
  const { exports, bin } = projectManifest();
  const expected = [
    "README.md",
    "LICENSE",
    "proto/eraftpb.proto",
    "package.json",
    ...Object.values(exports).flatMap((path) => [builtFile(path), builtFile(path, "d.ts")]),
    ...Object.values(bin).map((path) => builtFile(path)),
  ];
  assert.deepEqual(expected.filter((path) => !existsSync(join(directory, path))), []);
});

fullTest("every copy of bcryptjs in the package carries its license notice", () => {
  const license = readFileSync(join(PROJECT_ROOT, "node_modules/bcryptjs/LICENSE"), "utf8");
  const copies = files.filter((path) => read(path).includes("bcrypt.setRandomFallback"));
  assert.ok(copies.some((path) => path.startsWith("src/server/cli/")), "the command has no copy");
  for (const path of copies) {
    // Each compiler escapes the string constant in its own way.
    const source = read(path).replaceAll("\\", "");
    assert.deepEqual(license.split(/\r?\n/).filter((line) => !source.includes(line)), [], path);
  }
});

fullTest(
  "the built manifest exports what the sources' manifest does, and the command is executable",
  () => {
    const built = JSON.parse(read("package.json"));
    const { exports, bin, version, dependencies } = projectManifest();
    const subpaths = [...Object.keys(exports), "./proto/*", "./package.json"];
    assert.deepEqual(Object.keys(built.exports), subpaths);
    assert.equal(built.version, version);
    assert.deepEqual(built.dependencies, dependencies);
    assert.deepEqual(Object.keys(built.bin), Object.keys(bin));
    for (const path of Object.values(built.bin) as string[]) {
      assert.match(read(path), /^#!\/usr\/bin\/env node\n/);
      assert.equal(statSync(join(directory, path)).mode & 0o111, 0o111);
    }
  },
);

fullTest(
  "the core has no dependencies, and the portable modules load neither gRPC nor SQLite",
  () => {
    const core = moduleGraph(directory, "src/api/raft.js");
    assert.deepEqual(core.external, []);
    assert.deepEqual(core.files.filter((path) => !path.startsWith("src/raft/")), [
      "src/api/raft.js",
    ]);
    for (const module of ["wire", "storage", "transport", "node", "sim"]) {
      const { external } = moduleGraph(directory, `src/api/${module}.js`);
      assert.ok(!external.includes("node:sqlite"), `${module} pulls in SQLite`);
      assert.ok(!external.some((item) => item.startsWith("@grpc/")), `${module} pulls in gRPC`);
    }
  },
);

fullTest(
  "client commands load no server code and only the packages they need",
  () => {
    for (const command of ["get", "put", "del", "status", "member", "load"]) {
      const file = files.find((path) => path.startsWith(`src/server/cli/${command}-`));
      const graph = moduleGraph(directory, file!);
      assert.deepEqual(graph.external.filter((item) => !item.startsWith("node:")), [
        "@commander-js/extra-typings",
        "@grpc/grpc-js",
        "asn1js",
        "protobufjs/light.js",
      ], command);
      assert.ok(!graph.external.includes("node:sqlite"), command);
      const bytes = graph.files.reduce((sum, path) => sum + read(path).length, 0);
      // The generated etcd descriptors account for about 45 KB.
      assert.ok(bytes < 170_000, `${command} loads ${bytes} bytes`);
    }
  },
);

fullTest("modules import only declared dependencies", () => {
  const { exports, bin, dependencies, peerDependencies } = projectManifest();
  const packages = Object.keys({ ...dependencies, ...peerDependencies });
  const known = (item: string) =>
    item.startsWith("node:") || packages.some((name) => `${item}/`.startsWith(`${name}/`));
  for (const source of [...Object.values(exports), ...Object.values(bin)]) {
    const { external } = moduleGraph(directory, builtFile(source));
    assert.deepEqual(external.filter((item) => !known(item)), [], source);
  }
});

fullTest("files referenced by URL, such as workers, exist as JavaScript", () => {
  for (const path of files.filter((item) => item.endsWith(".js"))) {
    for (const [, target] of read(path).matchAll(/new URL\(\s*["'`](\.[^"'`$]*)["'`]/g)) {
      const found = join(directory, dirname(path), target);
      assert.ok(
        !target.endsWith(".ts") && existsSync(found),
        `${path} references missing file ${target}`,
      );
    }
  }
});

fullTest("the package is at most 5.1 MB, without source maps or build machine paths", () => {
  const bytes = files.reduce((sum, path) => sum + statSync(join(directory, path)).size, 0);
  assert.ok(bytes <= 5_100_000, `${bytes} bytes`);
  assert.deepEqual(files.filter((path) => path.endsWith(".map")), []);
  assert.deepEqual(files.filter((path) => read(path).includes(PROJECT_ROOT)), []);
});

fullTest("the type declarations leave out what no entry point needs", () => {
  const types = files.filter((path) => path.endsWith(".d.ts")).map(read).join("");
  assert.match(types, /\*\/\nexport declare class RawNode\b/);
  assert.doesNotMatch(types, /\bcheckInteger\b/);
});

fullTest("every relative link and image resolves within the package", () => {
  assert.match(read("README.md"), /\]\(docs\/guides\/embedding\.md\)/);
  for (const path of files.filter((item) => item.endsWith(".md"))) {
    for (const [, link] of read(path).matchAll(/(?:\]\(| src(?:set)?=")(?!https?:)([^)"#\s]+)/g)) {
      assert.ok(existsSync(join(directory, dirname(path), link)), `${path}: ${link}`);
    }
  }
});

fullTest(
  "TypeScript that uses the package compiles under nodenext and under bundler",
  LONG,
  () =>
    withDirectory((temporary) => {
      const consumer = join(temporary, "consumer");
      writeConsumer(consumer);
      linkPackage(consumer, directory);
      assert.deepEqual(compileConsumer(consumer, "bundler"), []);
      assert.deepEqual(compileConsumer(consumer, "nodenext"), []);
      return Promise.resolve();
    }),
);
