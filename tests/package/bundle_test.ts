/**
 * Bundles a program with the built package, as `docs/library/bundling.md` describes, and runs it
 * without `node_modules`.
 */
import assert from "node:assert/strict";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { type BuildOptions, buildSync } from "esbuild";
import { cachedBuild } from "../../scripts/npm/cached_build.ts";
import { linkPackages } from "../../scripts/npm/consumer.ts";
import { currentRuntime, findRuntime, runArguments, RUNTIMES } from "../../scripts/npm/runtimes.ts";
import { PROJECT_ROOT, readSource } from "../../scripts/project_files.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";
import { type Sandbox, withSandbox } from "../process/support.ts";

const LONG = { timeout: 300_000 };

/** Replicates a row between two nodes, then starts a store. */
const PROGRAM = `
import process from "node:process";
import { adminPort } from "flaredb/admin";
import { startEtcd } from "flaredb";
import { openDatabase } from "@flaredb/raft/sqlite";

async function main(directory, first, second, admin, peer, client) {
  const logger = { debug() {}, info: console.log, warn: console.log, error: console.log };
  const common = { tickMs: 30, logger };
  const dbs = await Promise.all([1, 2].map((id) => openDatabase({
    ...common,
    id,
    cluster: "bundle",
    data: directory + "/" + id,
    members: { 1: first, 2: second },
    admin: id === 1 ? adminPort({ address: admin }) : undefined,
  })));
  await dbs[0].migrate(["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)"]);
  const add = (text) => dbs[0].run("INSERT INTO notes (text) VALUES (?)", text);
  await add("hello");
  // Enough for a checkpoint of the log.
  for (let i = 0; i < 12; i++) await add("x".repeat(500000));
  console.log("replicated", (await dbs[1].get("SELECT text FROM notes LIMIT 1")).text);
  const s3 = { endpoint: "http://" + client, credentials: { accessKeyId: "a", secretAccessKey: "b" } };
  await openDatabase({ data: directory + "/s3", backup: { url: "s3://bucket", s3 } }).then(
    (db) => db.node.stop({ handoverMs: 0 }).then(() => console.log("loaded the signer")),
    (error) => console.log(error.message),
  );
  const store = await startEtcd({
    ...common,
    data: directory + "/store",
    peerListen: peer,
    clientListen: client,
  });
  for (const address of [admin, client]) {
    console.log(await (await fetch("http://" + address + "/metrics")).text());
  }
  await Promise.all([store.stop(), ...dbs.map((db) => db.close())]);
}
main(...process.argv.slice(2));
`;

function writeProgram({ directory }: Sandbox): string {
  const source = join(directory, "source");
  linkPackages(source, cachedBuild());
  writeFileSync(join(source, "main.mjs"), PROGRAM);
  return join(source, "main.mjs");
}

async function assertRuns(sandbox: Sandbox, program: string, args: string[]): Promise<void> {
  rmSync(join(sandbox.directory, "source"), { recursive: true });
  const addresses = (await reservePorts(5)).map((port) => `127.0.0.1:${port}`);
  const { code, stdout, stderr } = await sandbox.runProgram(program, [
    ...args,
    sandbox.directory,
    ...addresses,
  ]);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^loaded the signer$/m);
  assert.match(stdout, /^replicated hello$/m);
  assert.equal(stdout.match(/^etcd_server_has_leader [01]$/gm)?.length, 2, stdout);
}

const banner = { js: /--banner:js='(.*)'/.exec(readSource("docs/library/bundling.md"))![1] };

const VARIANTS: Readonly<Record<string, BuildOptions>> = {
  "CommonJS": { format: "cjs" },
  "ESM": { format: "esm", banner },
  "minified, split ESM": { format: "esm", banner, splitting: true, minify: true, keepNames: true },
};

for (const [name, options] of Object.entries(VARIANTS)) {
  fullTest(
    `an esbuild bundle runs nodes and serves metrics: ${name}`,
    LONG,
    () =>
      withSandbox(async (sandbox) => {
        const extension = options.format === "cjs" ? ".cjs" : ".mjs";
        const { warnings } = buildSync({
          ...options,
          entryPoints: [writeProgram(sandbox)],
          bundle: true,
          platform: "node",
          outdir: sandbox.directory,
          outExtension: { ".js": extension },
        });
        assert.deepEqual(warnings, []);
        const bundle = join(sandbox.directory, `main${extension}`);
        await assertRuns(sandbox, process.execPath, runArguments(currentRuntime().name, bundle));
      }),
  );
}

fullTest(
  "an executable from bun build --compile runs nodes and serves metrics",
  LONG,
  () =>
    withSandbox(async (sandbox) => {
      const bun = findRuntime(RUNTIMES.bun);
      if ("missing" in bun) assert.fail(bun.missing);
      const executable = join(sandbox.directory, "main");
      const args = ["build", "--compile", writeProgram(sandbox), "--outfile", executable];
      const { code, stderr } = await sandbox.runProgram(bun.path, args);
      assert.equal(code, 0, stderr);
      await assertRuns(sandbox, executable, []);
    }),
);

fullTest(
  "a bundle builds without aws4fetch, and names it when S3 is used",
  LONG,
  () =>
    withSandbox(async (sandbox) => {
      // Outside the project, the package cannot be resolved.
      const [source, outfile] = ["src", "main.cjs"].map((name) => join(sandbox.directory, name));
      cpSync(join(PROJECT_ROOT, "src"), source, { recursive: true });
      const contents = `import { openBucket } from "./embed/shipping/s3.ts";
        openBucket("s3://bucket", { credentials() {} }).catch((error) => console.log(error.message));`;
      const stdin = { contents, resolveDir: source };
      assert.deepEqual(buildSync({ stdin, outfile, bundle: true, platform: "node" }).warnings, []);
      const { stdout, stderr } = await sandbox.runProgram("node", [outfile]);
      assert.match(stdout, /npm install aws4fetch/, stderr);
    }),
);
