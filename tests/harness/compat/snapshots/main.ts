/**
 * Moves data from a real etcd to FlareDB and back, and compares what clients see after each move.
 * Exits with code 1 at the first difference.
 *
 *     deno task compat snapshots --bin DIRECTORY
 *
 * @module
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { task } from "../../../../scripts/options.ts";
import { PROJECT_ROOT } from "../../../../scripts/project_files.ts";
import { exportEtcdSnapshot, restoreBackup } from "../../../../src/server/backup/mod.ts";
import { withSingleServer } from "../../../server/assembly/single_server.ts";
import { TestProcess } from "../../process.ts";
import {
  allocateMembers,
  etcdArguments,
  restoreArguments,
  withClient,
} from "../../process_cluster.ts";
import { until } from "../../wait.ts";
import { asRoot, describeStore, populate, putMany, writeMore } from "./contents.ts";

const { bin, saveFixture } = task("compat snapshots")
  .requiredOption("--bin <directory>", "directory with etcd, etcdctl and (since 3.5) etcdutl")
  .option(
    "--save-fixture",
    "save etcd's snapshot in tests/server/backup/etcd_snapshot/testdata",
    false,
  )
  .parse().opts<{ bin: string; saveFixture: boolean }>();

const directory = mkdtempSync(join(tmpdir(), "flaredb-snapshots-"));
const path = (name: string) => join(directory, name);
const run = (program: string, ...args: string[]) =>
  execFileSync(join(bin, program), args, { encoding: "utf8", stdio: "pipe" });
const version = /\d+\.\d+\.\d+/.exec(run("etcd", "--version"))![0];
const restoreTool = existsSync(join(bin, "etcdutl")) ? "etcdutl" : "etcdctl";

/** Runs etcd in a new data directory, which is restored from `snapshot` if that is set. */
async function withEtcd<T>(snapshot: string | undefined, use: (endpoint: string) => Promise<T>) {
  const [member] = await allocateMembers(mkdtempSync(path("etcd-")), 1);
  const args = etcdArguments(member, [member]);
  if (snapshot !== undefined) {
    run(restoreTool, "snapshot", "restore", snapshot, ...restoreArguments(args));
  }
  const etcd = new TestProcess(join(bin, "etcd"), args);
  try {
    await until("etcd to start", async () => {
      etcd.checkRunning();
      const response = await fetch(`http://${member.client}/version`).catch(() => undefined);
      return await response?.text();
    });
    return await use(member.client);
  } finally {
    await etcd.stop("SIGKILL");
  }
}

async function withImported<T>(
  file: string,
  bumpRevision: number | undefined,
  use: (endpoint: string) => Promise<T>,
): Promise<T> {
  const data = mkdtempSync(path("flaredb-"));
  await restoreBackup({ from: file, data, id: 1, cluster: "shop", voters: [1], bumpRevision });
  return await withSingleServer(1, data, (client) => use(client.endpoints[0]));
}

function save(endpoint: string, file: string): void {
  run("etcdctl", "--endpoints", endpoint, "--user", "root:secret", "snapshot", "save", file);
}

/** Exports a store, and checks that etcd serves the same data. Then runs `use` on that etcd. */
async function checkExport(endpoint: string, use?: (endpoint: string) => Promise<void>) {
  const expected = await describeStore(endpoint);
  await asRoot(endpoint, (client) => exportEtcdSnapshot(client, path("exported.db")));
  await withEtcd(path("exported.db"), async (etcd) => {
    assert.deepEqual(await describeStore(etcd), expected);
    await use?.(etcd);
  });
}

/** Saves a snapshot of etcd, and checks that FlareDB serves the same data. */
async function checkImport(etcd: string, file: string): Promise<string[]> {
  const expected = await describeStore(etcd);
  save(etcd, file);
  assert.deepEqual(await withImported(file, undefined, describeStore), expected);
  return expected;
}

async function main(): Promise<void> {
  const file = path("etcd.db");
  await withEtcd(undefined, async (etcd) => {
    await withClient([etcd], populate);
    const lines = await checkImport(etcd, file);
    console.log(`etcd ${version}: the import has the same contents`);
    if (!saveFixture) return;
    const testdata = join(PROJECT_ROOT, "tests/server/backup/etcd_snapshot/testdata");
    writeFileSync(join(testdata, `etcd-${version}.db.gz`), gzipSync(readFileSync(file)));
    writeFileSync(join(testdata, "contents.txt"), `${lines.join("\n")}\n`);
  });
  await withImported(file, undefined, async (endpoint) => {
    await asRoot(endpoint, writeMore);
    await checkExport(endpoint);
    console.log("the export has the same contents after further writes");
    await asRoot(endpoint, async (client) => {
      for (let at = 0; at < 40; at++) await putMany(client, `tree/${at}/`, 128);
    });
    // Compacting most records makes etcd merge the pages of a tree with three levels.
    await checkExport(endpoint, async (etcd) => {
      await asRoot(etcd, async (client) => {
        const { header } = await client.delete("tree/", { prefix: true });
        await client.compact(header.revision, { physical: true });
      });
      await checkImport(etcd, path("compacted.db"));
    });
    console.log("etcd compacts a large export, and the result imports with the same contents");
  });
  await withImported(
    file,
    1_000_000_000,
    (endpoint) =>
      checkExport(endpoint, async (etcd) => void await checkImport(etcd, path("bumped.db"))),
  );
  console.log("a bumped revision survives an export and an import");
}

try {
  await main();
} finally {
  rmSync(directory, { recursive: true, force: true });
}
