/**
 * Starts a member from etcd's settings, like `embed.StartEtcd` in Go.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ConfigError } from "../raft/mod.ts";
import { FREE_PORT, resolveIdentity } from "./identity.ts";
import type { InitialClusterOptions } from "./initial_cluster.ts";
import type { ServerOptions } from "./options.ts";
import { type RunningServer, serve } from "./serve.ts";

/**
 * Options for {@linkcode startEtcd}: etcd's cluster settings, and those of {@linkcode serve} with
 * these differences:
 *
 * - `nodeId`, `clusterId` and `members` are set together or not at all. If omitted, they come from
 *   the data directory, or else from `initialCluster`, and `tls.trust` defaults to `"etcd"`.
 * - `join` is etcd's `--initial-cluster-state existing`.
 * - `data` defaults to a temporary directory, which `stop()` deletes.
 * - The listeners default to the advertised URLs, or else to free ports on loopback.
 */
export interface EtcdOptions extends InitialClusterOptions, Partial<ServerOptions> {
  /**
   * Client URLs of this member in the member list.
   *
   * @default those of the client listeners
   */
  readonly advertiseClientUrls?: readonly string[];
  /** Interrupts the search for the cluster to join. Has no effect once the server has started. */
  readonly signal?: AbortSignal;
}

/** Handle of a server started by {@linkcode startEtcd}. Disposing of it stops the server. */
export interface RunningEtcd extends RunningServer, AsyncDisposable {
  /** Client URLs with their bound ports, for any etcd client. */
  readonly endpoints: string[];
  /** Path of the data directory. */
  readonly data: string;
}

/**
 * Starts an etcd-compatible server in this process. Without options, it is a single member on free
 * loopback ports with temporary data. Resolves once it is listening; requests then wait for a
 * leader, and `ready` reports when there is one.
 *
 * @throws ServerError `CLUSTER_UNREACHABLE` if no member of the cluster to join responds in time.
 * @throws The errors of {@linkcode serve}, and the reason of `signal`.
 *
 * @example A server for one test
 * ```ts
 * import { EtcdClient } from "@flaredb/raft/etcd";
 * import { startEtcd } from "@flaredb/raft/server";
 *
 * await using etcd = await startEtcd();
 * const client = new EtcdClient({ endpoints: etcd.endpoints });
 * await client.put("greeting", "hello");
 * client.close();
 * ```
 */
export async function startEtcd(options: EtcdOptions = {}): Promise<RunningEtcd> {
  const data = options.data ?? mkdtempSync(join(tmpdir(), "flaredb-"));
  const removeTemporary = (): void => {
    if (options.data === undefined) rmSync(data, { recursive: true, force: true });
  };
  try {
    const server = await serve(await serverOptions({ ...options, data }));
    const stop = () => server.stop().finally(removeTemporary);
    return {
      ...server,
      endpoints: [...server.clientUrls],
      data,
      stop,
      [Symbol.asyncDispose]: stop,
    };
  } catch (error) {
    removeTemporary();
    throw error;
  }
}

async function serverOptions(options: EtcdOptions & { data: string }): Promise<ServerOptions> {
  const { nodeId, clusterId, members, name, advertiseClientUrls } = options;
  const client = advertiseClientUrls?.join(",");
  let resolved: ServerOptions;
  if (nodeId !== undefined && clusterId !== undefined && members !== undefined) {
    resolved = { ...options, nodeId, clusterId, members };
  } else if ((nodeId ?? clusterId ?? members) === undefined) {
    const base = {
      ...options,
      clientListen: options.clientListen ?? client ?? FREE_PORT,
      tls: { ...options.tls, trust: options.tls?.trust ?? "etcd" },
    };
    resolved = { ...base, ...await resolveIdentity(base) };
  } else {
    throw new ConfigError("nodeId, clusterId and members must be set together, or all omitted");
  }
  return {
    ...resolved,
    members: resolved.members.map((member) =>
      member.nodeId !== resolved.nodeId
        ? member
        : { ...member, name: name ?? member.name, client: client ?? member.client }
    ),
  };
}
