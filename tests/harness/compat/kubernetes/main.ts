/**
 * Runs the Kubernetes API server on three members over TLS, while killing the API server and the
 * members. Every list and watch event is checked against the acknowledged writes. Exits with code 1
 * at the first mismatch.
 *
 *     deno task compat kubernetes --runtime node --kills 3
 *
 * It also submits this project's manifests; `--manifests` does only that.
 * With `--migrate`, it moves the API server from etcd to FlareDB and back instead.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { Option } from "commander";
import { integer, task } from "../../../../scripts/options.ts";
import { ApiServer } from "./api_server.ts";
import { makeCertificates } from "./certificates.ts";
import { MEMBER_COUNT, type Members, startMembers, type Store, untilCaughtUp } from "./members.ts";
import {
  awaitCompaction,
  compareMembers,
  expireEvents,
  incrementConcurrently,
  type Kubectl,
  kubectlAt,
  useCustomResources,
} from "./scenarios.ts";
import { applyManifests } from "./manifests.ts";
import { migrate } from "./migration.ts";
import { Resource } from "./resource.ts";
import { findRuntime, runArguments, RUNTIMES } from "../../../../scripts/npm/runtimes.ts";
import { PROJECT_ROOT } from "../../../../scripts/project_files.ts";

/** Time before a killed member is restarted. */
const DOWNTIME_MS = 3_000;

const SYSTEMS = { deno: RUNTIMES.deno, node: RUNTIMES.node24, bun: RUNTIMES.bun };

function readOptions() {
  const values = task("compat kubernetes")
    .addOption(
      new Option("--runtime <name>", "member runtime").choices(Object.keys(SYSTEMS)).default(
        "node",
      ),
    )
    .option("--kills <n>", "member kills: the leader, then each in turn", integer(0), MEMBER_COUNT)
    .option(
      "--apiserver <path>",
      "kube-apiserver 1.37 or later (1.34 for --manifests)",
      "kube-apiserver",
    )
    .option("--kubectl <path>", "kubectl executable", "kubectl")
    .option("--etcd <path>", "run against this etcd for comparison")
    .addOption(
      new Option("--migrate <directory>", "migrate from and to the etcd, etcdctl and etcdutl there")
        .conflicts("etcd"),
    )
    .addOption(new Option("--manifests", "only check the manifests").conflicts("migrate"))
    .option("--keep", "keep data and logs", false)
    .parse().opts<{
    runtime: keyof typeof SYSTEMS;
    kills: number;
    apiserver: string;
    kubectl: string;
    etcd?: string;
    migrate?: string;
    manifests?: true;
    keep: boolean;
  }>();
  return { ...values, runtime: SYSTEMS[values.runtime] };
}

type Options = ReturnType<typeof readOptions>;

/** Returns a program's version. Throws with installation instructions if it cannot run. */
function versionOf(path: string, ...args: string[]): string {
  const { status, stdout, error } = spawnSync(path, args, { encoding: "utf8" });
  const version = /\d+\.\d+\.\d+/.exec(stdout ?? "")?.[0];
  if (status === 0 && version !== undefined) return version;
  throw new Error(
    `${path} cannot be run (${
      error?.message ?? `exit code ${status}`
    }). kube-apiserver and kubectl ` +
      "are in https://dl.k8s.io/v1.37.3/kubernetes-server-linux-amd64.tar.gz, under " +
      "kubernetes/server/bin; put them in PATH, or name them with --apiserver and --kubectl",
  );
}

function findStore({ etcd, runtime }: Options): Store & { readonly name: string } {
  if (etcd !== undefined) {
    return { path: etcd, runtime: "etcd", name: `etcd ${versionOf(etcd, "--version")}` };
  }
  const found = findRuntime(runtime);
  if ("missing" in found) throw new Error(found.missing);
  const version = versionOf(found.path, "--version");
  return { ...found, runtime: runtime.name, name: `FlareDB on ${runtime.name} ${version}` };
}

/** Kills and restarts members in turn, leader first, waiting for each to catch up. */
async function killInTurn(members: Members, kills: number): Promise<void> {
  const first = await members.cluster.leader() - 1;
  for (let number = 0; number < kills; number++) {
    const member = (first + number) % MEMBER_COUNT;
    const killed = await members.cluster.kill(member + 1);
    await setTimeout(DOWNTIME_MS);
    members.cluster.run(killed);
    await untilCaughtUp(members.cluster);
    log(`member ${member + 1} was killed, and has caught up`);
  }
}

const started = performance.now();

function log(text: string): void {
  console.log(`${((performance.now() - started) / 1000).toFixed(0).padStart(4)} s: ${text}`);
}

/** Runs all workloads while killing first the API server and then the members. */
async function runWorkloads(
  server: ApiServer,
  members: Members,
  kubectl: Kubectl,
  kills: number,
): Promise<void> {
  const failure = Promise.withResolvers<never>();
  const resources = ["serviceaccounts", "resourcequotas"].map((one) =>
    new Resource(server, members.client, one)
  );
  for (const resource of resources) resource.start(failure.reject);
  const steps = async (): Promise<void> => {
    const revision = await resources[0].revision();
    log(await useCustomResources(kubectl, members));
    const meanwhile = Promise.all([
      incrementConcurrently(server).then(log),
      expireEvents(server).then(log),
    ]);
    meanwhile.catch(failure.reject);
    await server.restart();
    log("kube-apiserver was killed, and is ready again");
    await killInTurn(members, kills);
    await meanwhile;
    log(await awaitCompaction(resources[0], revision));
    for (const resource of resources) log(await resource.finish());
    log(await compareMembers(members));
  };
  await Promise.race([failure.promise, steps()]);
}

async function killMembers(options: Options, store: Store, directory: string): Promise<void> {
  const { apiserver, kubectl, kills } = options;
  console.log(`kubectl ${versionOf(kubectl, "version", "--client")}`);
  const certificates = await makeCertificates(directory, MEMBER_COUNT);
  const members = await startMembers(store, directory, certificates);
  try {
    const server = await ApiServer.start(apiserver, directory, members.endpoints, certificates);
    log("kube-apiserver is ready");
    const client = kubectlAt(kubectl, server.kubectlOptions(certificates), directory);
    try {
      log(await applyManifests(client));
      if (!options.manifests) await runWorkloads(server, members, client, kills);
    } finally {
      await server.stop();
    }
  } finally {
    await members.stop();
  }
}

async function main(): Promise<void> {
  const options = readOptions();
  const { apiserver: apiServer, migrate: etcdBin, runtime, keep } = options;
  const store = findStore(options);
  console.log(`kube-apiserver ${versionOf(apiServer, "--version")}, ${store.name}`);
  const directory = mkdtempSync(join(tmpdir(), "flaredb-kubernetes-"));
  if (keep) console.log(`data and logs: ${directory}`);
  try {
    if (etcdBin === undefined) return await killMembers(options, store, directory);
    const cli = runArguments(runtime.name, join(PROJECT_ROOT, "src/server/cli/main.ts"));
    await migrate({ etcdBin, flaredb: [store.path, ...cli], apiServer, directory, log });
  } finally {
    if (!keep) rmSync(directory, { recursive: true, force: true });
  }
}

try {
  await main();
  log("passed: no inconsistencies");
  process.exit(0);
} catch (error) {
  console.error(`failed: ${error instanceof Error ? error.message : error}`);
  process.exit(1);
}
