/**
 * Runs the steps of docs/server/migration.md: moves the Kubernetes API server from etcd to
 * FlareDB and back, with the same flags and certificates. Its clients keep writing and watching
 * throughout.
 *
 * @module
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { EtcdClient } from "../../../../src/server/etcd/mod.ts";
import { TestProcess } from "../../process.ts";
import { allocateMembers, ProcessCluster, restoreArguments } from "../../process_cluster.ts";
import { ApiServer, type Json } from "./api_server.ts";
import { makeCertificates } from "./certificates.ts";
import { clientTls, etcdCommandLine, MEMBER_COUNT, untilCaughtUp } from "./members.ts";
import { Resource } from "./resource.ts";

const SECRETS = "/api/v1/namespaces/default/secrets";
const SECRETS_PER_STAGE = 100;

/** A program and its leading arguments. */
type Program = readonly string[];

/** The commands that start, export and restore etcd or FlareDB. */
interface System {
  readonly name: string;
  readonly server: Program;
  /** Takes connection flags and a file, and writes a snapshot in etcd's format. */
  readonly save: Program;
  readonly restore: Program;
}

/** Programs and output of {@linkcode migrate}. */
export interface MigrationOptions {
  /** Directory with `etcd`, `etcdctl` and `etcdutl`. */
  readonly etcdBin: string;
  readonly flaredb: Program;
  readonly apiServer: string;
  /** Directory for data and logs. */
  readonly directory: string;
  readonly log: (text: string) => void;
}

/** Runs the migration in both directions. Throws at the first difference. */
export async function migrate(options: MigrationOptions): Promise<void> {
  const { etcdBin, flaredb: cli, directory, log } = options;
  const etcd: System = {
    name: "etcd",
    server: [join(etcdBin, "etcd")],
    save: [join(etcdBin, "etcdctl"), "snapshot", "save"],
    restore: [join(etcdBin, "etcdutl"), "snapshot", "restore"],
  };
  const flaredb: System = {
    name: "FlareDB",
    server: [...cli, "start"],
    save: [...cli, "snapshot", "export"],
    restore: [...cli, "snapshot", "restore"],
  };
  const certificates = await makeCertificates(directory, MEMBER_COUNT, { withNodeNames: false });
  const configs = await allocateMembers(directory, MEMBER_COUNT);
  const flags = configs.map((member) => etcdCommandLine(member, configs, certificates));
  const endpoints = configs.map(({ client }) => `https://${client}`);
  const tls = clientTls(certificates);
  const start = ({ server: [program, ...args] }: System) =>
    new ProcessCluster(
      configs,
      ({ id, data }) =>
        new TestProcess(program, [...args, ...flags[id - 1]], { logFile: `${data}.log` }),
      tls,
    );
  const client = new EtcdClient({ endpoints, timeoutMs: 60_000, tls });
  let cluster = start(etcd);

  const move = async (from: System, to: System): Promise<void> => {
    const before = await client.get("", { prefix: true });
    const file = join(directory, `${from.name}.db`);
    const { authority, apiServer: { certificate, privateKey } } = certificates;
    const connection = ["--cacert", authority, "--cert", certificate, "--key", privateKey];
    await run(from.save, file, "--endpoints", endpoints[0], ...connection);
    await cluster.killAll("SIGTERM");
    for (const { id, data } of configs) {
      renameSync(data, `${data}.${from.name}`);
      await run(to.restore, file, ...restoreArguments(flags[id - 1]));
    }
    cluster = start(to);
    await untilCaughtUp(cluster);
    // Leases may have expired since, so compare at the earlier revision.
    const { revision } = before.header;
    for (const endpoint of endpoints) {
      const after = await client.get("", { prefix: true, revision, endpoint });
      assert.deepEqual(after.kvs, before.kvs);
    }
    log(`moved to ${to.name}: ${before.count} keys of revision ${revision} match on all members`);
  };

  let server: ApiServer | undefined;
  const play = async (server: ApiServer, resources: readonly Resource[]): Promise<void> => {
    const secrets = await createSecrets(server, 0);
    for (const [from, to] of [[etcd, flaredb], [flaredb, etcd]]) {
      await server.stop();
      await move(from, to);
      await server.restart();
      assert.deepEqual(await listSecrets(server), secrets);
      log(
        `kube-apiserver on ${to.name} lists ${secrets.length} secrets with their resourceVersions`,
      );
      secrets.push(...await createSecrets(server, secrets.length));
    }
    for (const resource of resources) log(await resource.finish());
  };
  try {
    await untilCaughtUp(cluster);
    server = await ApiServer.start(options.apiServer, directory, endpoints, certificates);
    log("kube-apiserver is ready on etcd");
    const failure = Promise.withResolvers<never>();
    const resources = ["serviceaccounts", "resourcequotas"]
      .map((plural) => new Resource(server!, client, plural));
    for (const resource of resources) resource.start(failure.reject);
    await Promise.race([failure.promise, play(server, resources)]);
  } finally {
    client.close();
    await server?.stop();
    await cluster.killAll();
  }
}

async function run([program, ...leading]: Program, ...args: string[]): Promise<void> {
  await promisify(execFile)(program, [...leading, ...args]);
}

/**
 * Creates secrets that are numbered from `first`, and returns them as the API server returned them.
 */
async function createSecrets(server: ApiServer, first: number): Promise<Json[]> {
  const secrets = [];
  for (let number = first; number < first + SECRETS_PER_STAGE; number++) {
    const name = `secret-${String(number).padStart(4, "0")}`;
    const secret = { metadata: { name }, stringData: { name } };
    const { code, body } = await server.call("POST", SECRETS, secret);
    assert.equal(code, 201, JSON.stringify(body));
    secrets.push({ metadata: body.metadata, data: body.data });
  }
  return secrets;
}

async function listSecrets(server: ApiServer): Promise<Json[]> {
  const { code, body } = await server.call("GET", SECRETS);
  assert.equal(code, 200, JSON.stringify(body));
  return body.items.map(({ metadata, data }: Json) => ({ metadata, data }));
}
