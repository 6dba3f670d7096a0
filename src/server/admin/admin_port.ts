/**
 * Connects an embedded node to the admin server.
 *
 * @module
 */

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import {
  type AdminTarget,
  checkAddress,
  checkOptionNames,
  checkReachable,
  isLocal,
  type OptionNames,
} from "../../api/internal.ts";
import type { AdminPort } from "../../../mod.ts";
import { serveAdmin } from "../etcd/admin_server.ts";
import { membershipOf, membersOf } from "../etcd/member/node_membership.ts";
import { CallRejection, GrpcStatus } from "../client_port/mod.ts";
import type { Node, RequestOptions } from "../../api/node.ts";
import { ConfigError, type Logger } from "../../api/raft.ts";
import type { Certificates, CertificateSource } from "../../api/transport_grpc.ts";
import { multiRegionView } from "./multi_region.ts";
import { serviceRoutes } from "../dashboard/routes.ts";
import { serviceReportOf } from "./report.ts";
import { addSqlMethods } from "./sql_service.ts";
import { urlsOf } from "../base/urls.ts";

/** Maximum backup bytes per gRPC message. A state machine's chunks can have any size. */
const MESSAGE_BYTES = 512 * 1024;

/** Options of {@linkcode adminPort}. */
export interface AdminPortOptions {
  /** Address (`host:port`) at which the CLI reaches this node. Advertised to the other members. */
  readonly address: string;
  /**
   * Address to bind, such as `0.0.0.0:7101` in a container.
   *
   * @default `address`
   */
  readonly listen?: string | undefined;
  /**
   * Enables mutual TLS: the port's certificate, and the CA that verifies clients. Required for a
   * non-loopback address unless `insecure` is set.
   *
   * @default no TLS
   */
  readonly certificates?: Certificates | CertificateSource | undefined;
  /**
   * DNS subject alternative names of the accepted clients, all of which have full access. A leading
   * `*.` matches one label.
   *
   * @default every name that `flaredb cert client` issues for this cluster
   */
  readonly clientNames?: readonly string[] | undefined;
  /**
   * Allows a non-loopback address without TLS. Any host that can reach it can then read and write
   * all data and change the membership.
   *
   * @default false
   */
  readonly insecure?: boolean | undefined;
}

const OPTION_NAMES: OptionNames<AdminPortOptions> = {
  address: true,
  listen: true,
  certificates: true,
  clientNames: true,
  insecure: true,
};

/**
 * Creates the `admin` option of `open`, `openDatabase` or `openMultiRegion`. The port serves
 * `flaredb status`, `member`, `doctor`, `sql` and `snapshot save`, and `/metrics`, `/livez` and
 * `/readyz` over HTTP, with a read-only dashboard at `/`. It closes with the node.
 *
 * @throws ConfigError if an address is invalid or unprotected.
 */
export function adminPort(options: AdminPortOptions): AdminPort {
  checkOptionNames(options, OPTION_NAMES, "admin");
  const { address, listen = address, certificates, clientNames, insecure } = options;
  checkReachable("admin.address", address);
  checkAddress("admin.listen", listen, 1);
  if (certificates === undefined && clientNames !== undefined) {
    throw new ConfigError("admin.clientNames has no effect without TLS: set admin.certificates");
  }
  if (certificates === undefined && insecure !== true && !isLocal(listen)) {
    throw new ConfigError(
      `the admin port must listen on a loopback address without TLS: current value is ${listen}; ` +
        "set admin.certificates, or set admin.insecure to allow plaintext",
    );
  }
  return { address, certificates, serve: (target) => serve(target, listen, options) };
}

async function serve(
  target: AdminTarget,
  listen: string,
  { address, certificates, clientNames }: AdminPortOptions,
): Promise<() => Promise<void>> {
  const { node, cluster, data, tls, insecure, logger, counters, durations, isMultiRegion } = target;
  const settings = () => ({
    tls: { peer: tls, client: certificates },
    insecurePeer: insecure,
    // The admin port is optional, so a voter without one does not count as unstarted.
    members: node.members().filter(({ voter }) => voter),
  });
  const dataBytes = () =>
    data === undefined ? 0 : fileBytes(data) + fileBytes(join(data, "snapshots"));
  const view = isMultiRegion
    ? multiRegionView(target, urlsOf(address, certificates !== undefined))
    : {
      node,
      members: () => membersOf(node, settings()),
      membership: membershipOf(node, settings()),
    };
  const close = await serveAdmin({
    ...view,
    paths: serviceRoutes(cluster, node.nodeId, () => serviceReportOf(target, view)),
    clusterId: cluster,
    listen,
    tls: certificates === undefined ? "insecure" : { certificates, clientNames },
    hostNames: [],
    counters,
    durations,
    dataBytes,
    addMethods: (handlers) => addSqlMethods(handlers, target),
    backup: (signal, regionId) => {
      if (regionId === undefined ? isMultiRegion : !node.regionIds().includes(regionId)) {
        const details = regionId === undefined
          ? "flaredb: this node has many regions: choose one with --region"
          : `flaredb: this node does not host region ${regionId}`;
        throw new CallRejection({ code: GrpcStatus.INVALID_ARGUMENT, details });
      }
      return {
        chunks: toMessages(latestBackup(node, { signal, regionId }, logger)),
        estimatedBytes: dataBytes(),
        logBytes: () => data === undefined ? 0 : fileBytes(data, "-wal"),
      };
    },
    logger,
  });
  logger.info(`serving the admin port on ${listen} (${certificates ? "mutual TLS" : "no TLS"})`);
  return close;
}

/** Time for which a backup waits for a quorum, in milliseconds. It covers an election. */
const QUORUM_WAIT_MS = 3_000;

/**
 * Streams a backup with every acknowledged write. Without a quorum, when a backup is needed most,
 * streams this member's state instead.
 */
async function* latestBackup(
  node: Pick<Node, "read" | "backup">,
  options: RequestOptions,
  logger: Logger,
) {
  const stale = await node.read({ ...options, timeoutMs: QUORUM_WAIT_MS, waitForApply: false })
    .then(() => false, () => true);
  if (stale && !options.signal?.aborted) {
    logger.warn("a backup may lack acknowledged writes: no quorum confirmed this member's state");
  }
  yield* node.backup({ ...options, stale });
}

/** Returns the total size of the files directly in `directory` whose names end with `suffix`. */
function fileBytes(directory: string, suffix = ""): number {
  const stat = (name: string) => statSync(join(directory, name), { throwIfNoEntry: false });
  if (stat(".") === undefined) return 0;
  return readdirSync(directory).filter((name) => name.endsWith(suffix)).map(stat)
    .reduce((sum, stats) => sum + (stats?.isFile() ? stats.size : 0), 0);
}

/** Splits a backup into messages and marks the last two: the trailer and the checksum. */
async function* toMessages(backup: AsyncIterable<Uint8Array>) {
  const held: Uint8Array[] = [];
  for await (const chunk of backup) {
    for (let at = 0; at < chunk.length; at += MESSAGE_BYTES) {
      // Copy, because a state machine may reuse its buffer for the next chunk.
      held.push(new Uint8Array(chunk.subarray(at, at + MESSAGE_BYTES)));
      if (held.length > 2) yield { bytes: held.shift()!, isEnd: false };
    }
  }
  for (const bytes of held) yield { bytes, isEnd: true };
}
