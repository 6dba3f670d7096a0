/**
 * The Kubernetes API server's three-member storage cluster: FlareDB, or etcd as a reference. Client
 * and peer connections use mutual TLS.
 *
 * @module
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "../../../../src/server/etcd/mod.ts";
import { runArguments, type Runtime } from "../../../../scripts/npm/runtimes.ts";
import { PROJECT_ROOT } from "../../../../scripts/project_files.ts";
import type { Certificates } from "./certificates.ts";
import {
  allocateMembers,
  etcdArguments,
  flaredbArguments,
  type MemberConfig,
  ProcessCluster,
} from "../../process_cluster.ts";
import { TestProcess } from "../../process.ts";
import { until } from "../../wait.ts";

export const MEMBER_COUNT = 3;

/** The members' executable: etcd, or a JavaScript runtime that runs FlareDB. */
export interface Store {
  readonly path: string;
  readonly runtime: Runtime["name"] | "etcd";
}

/** Keeps the log so short that a restarted member needs a snapshot. */
const SHORT_LOG = [
  "--snapshot-count=100",
  "--snapshot-catchup-entries=20",
  "--compact-keep-lagging=100",
];

/** The API server's storage cluster, with a client that uses the API server's certificate. */
export interface Members {
  readonly cluster: ProcessCluster;
  readonly endpoints: readonly string[];
  readonly client: EtcdClient;
  /** Throws if a member has logged an error. No scenario should cause one. */
  checkLogs(): void;
  stop(): Promise<void>;
}

/** Starts the members, with data and logs in `directory`, and waits until they are ready. */
export async function startMembers(
  { path, runtime }: Store,
  directory: string,
  certificates: Certificates,
): Promise<Members> {
  const configs = await allocateMembers(directory, MEMBER_COUNT);
  const tls = clientTls(certificates);
  const errors: string[] = [];
  const cluster = new ProcessCluster(configs, (member) => {
    const args = runtime === "etcd" ? etcdCommandLine(member, configs, certificates) : [
      ...runArguments(runtime, join(PROJECT_ROOT, "src/server/cli/main.ts")),
      ...flaredbArguments(member, configs, "https"),
      "--tls-trust=flaredb",
      ...SHORT_LOG,
      ...tlsArguments(member.id, certificates),
    ];
    return new TestProcess(path, args, {
      logFile: `${member.data}.log`,
      onLine(line) {
        if (/^[\d:.]+ error /.test(line)) errors.push(`member ${member.id} logged ${line}`);
      },
    });
  }, tls);
  await untilCaughtUp(cluster);
  const endpoints = configs.map(({ client }) => `https://${client}`);
  const client = new EtcdClient({ endpoints, timeoutMs: 10_000, tls });
  return {
    cluster,
    endpoints,
    client,
    checkLogs() {
      if (errors.length > 0) throw new Error(errors[0]);
    },
    async stop() {
      client.close();
      await cluster.killAll();
    },
  };
}

/** Waits until all members agree on a leader and have applied the index it first reported. */
export async function untilCaughtUp(cluster: ProcessCluster): Promise<void> {
  let target = 0;
  await until("all members to catch up with the leader", async () => {
    cluster.checkRunning();
    const statuses = await cluster.statuses();
    const leader = statuses.find((status) => status && status.header.memberId === status.leader);
    if (leader === undefined) return false;
    target ||= leader.raftIndex;
    return statuses.every((status) =>
      status?.leader === leader.leader && status.raftAppliedIndex >= target
    );
  });
}

/** Returns the TLS settings of a client with the API server's certificate. */
export function clientTls({ authority, apiServer }: Certificates) {
  return {
    ca: readFileSync(authority),
    certificate: readFileSync(apiServer.certificate),
    privateKey: readFileSync(apiServer.privateKey),
  };
}

/** Returns all arguments of an etcd member. */
export function etcdCommandLine(
  member: MemberConfig,
  members: readonly MemberConfig[],
  certificates: Certificates,
): string[] {
  return [
    ...etcdArguments(member, members, "https"),
    ...tlsArguments(member.id, certificates),
    ...["--log-level=warn", "--peer-client-cert-auth"],
  ];
}

/** Returns the TLS flags, which are the same for FlareDB and etcd. */
function tlsArguments(id: number, { authority, members }: Certificates): string[] {
  const { certificate, privateKey } = members[id - 1];
  const of = (prefix: string): string[] => [
    ...[`--${prefix}trusted-ca-file`, authority, `--${prefix}cert-file`, certificate],
    ...[`--${prefix}key-file`, privateKey],
  ];
  return [...of(""), ...of("peer-"), "--client-cert-auth"];
}
