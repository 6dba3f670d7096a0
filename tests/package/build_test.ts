/** Offline tests of the built packages: contents, imports and type declarations. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { builtFiles, cachedBuild } from "../../scripts/npm/cached_build.ts";
import { compileConsumer, linkPackages, writeConsumer } from "../../scripts/npm/consumer.ts";
import { builtFile, packages, projectManifest } from "../../scripts/npm/manifest.ts";
import { moduleGraph } from "../../scripts/npm/module_graph.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";
import { withDirectory } from "../harness/temporary_directory.ts";
import { fullTest } from "../harness/tiers.ts";

const LONG = { timeout: 300_000 };

const [LIBRARY, SERVER] = packages();

let directory = "";
/** Paths of both packages' files, each starting with its package's directory. */
const files: string[] = [];
const read = (path: string): string => readFileSync(join(directory, path), "utf8");

fullTest("the packages build, with documents, the command and every exported module", LONG, () => {
  directory = cachedBuild();
  for (const it of [LIBRARY, SERVER]) {
    const built = builtFiles(join(directory, it.directory));
    const expected = [
      "README.md",
      "LICENSE",
      "proto/eraftpb.proto",
      "package.json",
      ...Object.values(it.exports).flatMap((path) => [builtFile(path), builtFile(path, "d.ts")]),
      ...Object.values(it.bin ?? {}).map((path) => builtFile(path)),
    ];
    assert.deepEqual(expected.filter((path) => !built.includes(posix.normalize(path))), []);
    const sources = built.filter((path) => path.startsWith("src/"));
    const foreign = sources.filter((path) => path.startsWith("src/server/") !== (it === SERVER));
    assert.deepEqual(foreign, [], it.name);
    files.push(...built.map((path) => `${it.directory}/${path}`));
  }
});

fullTest("every copy of bcryptjs in the package carries its license notice", () => {
  const license = readFileSync(join(PROJECT_ROOT, "node_modules/bcryptjs/LICENSE"), "utf8");
  const copies = files.filter((path) => read(path).includes("bcrypt.setRandomFallback"));
  assert.ok(
    copies.some((path) => path.startsWith("flaredb/src/server/cli/")),
    "the command has no copy",
  );
  for (const path of copies) {
    // Each compiler escapes the string constant in its own way.
    const source = read(path).replaceAll("\\", "");
    assert.deepEqual(license.split(/\r?\n/).filter((line) => !source.includes(line)), [], path);
  }
});

fullTest(
  "the manifests have one version, the library four dependencies, and the server the command",
  () => {
    const [library, server] = [LIBRARY, SERVER].map((it) =>
      JSON.parse(read(`${it.directory}/package.json`))
    );
    const { exports, bin, version } = projectManifest();
    const files = ["./proto/*", "./package.json"];
    assert.deepEqual(Object.keys(library.exports), [
      ...Object.keys(exports),
      "./internal",
      "./internal/client",
      ...files,
    ]);
    assert.deepEqual(Object.keys(server.exports), [
      ".",
      "./admin",
      "./backup",
      "./etcd",
      "./sql",
      ...files,
    ]);
    assert.deepEqual([library.version, server.version, server.dependencies[library.name]], [
      version,
      version,
      version,
    ]);
    const required = Object.keys({ ...library.dependencies, ...library.peerDependencies })
      .filter((name) => !library.peerDependenciesMeta[name]?.optional);
    assert.ok(required.length <= 4, String(required));
    assert.equal(library.bin, undefined);
    assert.deepEqual(Object.keys(server.bin), Object.keys(bin));
    for (const path of Object.values(server.bin).map((path) => `flaredb/${path}`)) {
      assert.match(read(path), /^#!\/usr\/bin\/env node\n/);
      assert.equal(statSync(join(directory, path)).mode & 0o111, 0o111);
    }
  },
);

fullTest(
  "the core has no dependencies, and the portable modules load neither gRPC nor SQLite",
  () => {
    const core = moduleGraph(join(directory, "raft"), "src/api/raft.js");
    assert.deepEqual(core.external, []);
    assert.deepEqual(core.files.filter((path) => !path.startsWith("src/raft/")), [
      "src/api/raft.js",
    ]);
    for (const module of ["wire", "storage", "transport", "node", "sim"]) {
      const { external } = moduleGraph(directory, `raft/src/api/${module}.js`);
      assert.ok(!external.includes("node:sqlite"), `${module} pulls in SQLite`);
      assert.ok(!external.some((item) => item.startsWith("@grpc/")), `${module} pulls in gRPC`);
    }
  },
);

fullTest(
  "client commands load no server code and only the packages they need",
  () => {
    for (const command of ["get", "put", "del", "status", "member", "load"]) {
      const file = files.find((path) => path.startsWith(`flaredb/src/server/cli/${command}-`));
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

fullTest("each package imports exactly the dependencies that it declares", () => {
  for (const it of [LIBRARY, SERVER]) {
    const imported = Object.values({ ...it.exports, ...it.unstableExports, ...it.bin })
      .flatMap((source) => moduleGraph(join(directory, it.directory), builtFile(source)).external)
      .filter((item) => !item.startsWith("node:"))
      .map((item) => /^(@[^/]+\/)?[^/]+/.exec(item)![0]);
    // `commander` is a peer dependency of its typings.
    const declared = Object.keys({ ...it.dependencies, ...it.peerDependencies }).filter((name) =>
      name !== "commander"
    );
    assert.deepEqual([...new Set(imported)].sort(), declared.sort(), it.name);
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

fullTest(
  "each package is at most 3.6 MB, without source maps, screenshots or build machine paths",
  () => {
    for (const it of [LIBRARY, SERVER]) {
      const bytes = files.filter((path) => path.startsWith(`${it.directory}/`))
        .reduce((sum, path) => sum + statSync(join(directory, path)).size, 0);
      assert.ok(bytes <= 3_600_000, `${it.name}: ${bytes} bytes`);
    }
    assert.deepEqual(files.filter((path) => /\.(map|png)$/.test(path)), []);
    assert.deepEqual(files.filter((path) => read(path).includes(PROJECT_ROOT)), []);
  },
);

fullTest("the type declarations leave out what no entry point needs", () => {
  const types = files.filter((path) => path.endsWith(".d.ts")).map(read).join("");
  assert.match(types, /\*\/\nexport declare class RawNode\b/);
  assert.doesNotMatch(types, /\bcheckInteger\b/);
});

fullTest("every relative link and image resolves within the package", () => {
  assert.match(read("raft/README.md"), /\]\(docs\/library\/embedding\.md\)/);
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
      linkPackages(consumer, directory);
      assert.deepEqual(compileConsumer(consumer, "bundler"), []);
      assert.deepEqual(compileConsumer(consumer, "nodenext"), []);
      return Promise.resolve();
    }),
);
