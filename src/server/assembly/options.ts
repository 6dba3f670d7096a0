/**
 * Server options, their defaults and validation.
 *
 * @module
 */

import { join } from "node:path";
import { ETCD_API_OPTIONS, type EtcdApiOptions, LIMIT_OPTIONS } from "../etcd/api_options.ts";
import type { ContinuousBackupOptions } from "../../../mod.ts";
import type { CompactionOptions } from "../../api/node.ts";
import {
  applyOptionTable,
  checkOptionNames,
  endpointsOf,
  isLocal,
  NAME_LENGTH_MAX,
  NODE_OPTIONS,
} from "../../api/internal.ts";
import { ConfigError } from "../../api/raft.ts";
import { withBoundPorts, withoutWildcards } from "./advertised.ts";
import type { DashboardOptions } from "../dashboard/routes.ts";
import type { InitialClusterOptions } from "./initial_cluster.ts";
import type { MemberRecord } from "../../api/storage.ts";
import {
  checkSecurity,
  type ListenOption,
  peerAddresses,
  type ServerTls,
  TLS_FILES,
  TLS_OPTIONS,
} from "./security.ts";
import type { ServerOptionTable } from "../base/option_table.ts";

/** Default listener: a free port on loopback. */
export const FREE_PORT = "127.0.0.1:0";

/**
 * ID, name and advertised addresses of a member. Whatever is omitted keeps its stored value. For
 * the local node, port 0 stands for the bound port.
 */
export type ServerMember = Pick<MemberRecord, "nodeId" | "name" | "address" | "clientAddress">;

/** Options for {@linkcode startEtcd}. */
export interface EtcdOptions extends InitialClusterOptions, EtcdApiOptions {
  /**
   * Data directory, created if missing. Holds `raft.db`, `kv.db`, `lock.db` and `snapshots/`.
   *
   * @default a temporary directory, which `stop()` deletes
   */
  readonly data?: string;
  /**
   * Interval between corruption checks in milliseconds; 0 disables them. Each check reads the whole
   * store on every member.
   *
   * @default {3600000}
   */
  readonly corruptCheckMs?: number;
  /**
   * Whether to bootstrap a new cluster, or to join an existing one after `member add`. Ignored if
   * the member has data.
   *
   * @default {"new"}
   */
  readonly initialClusterState?: "new" | "existing";
  /**
   * Automatic membership: a member without data waits in `startEtcd` until it can join or replace
   * its former self, regardless of `initialClusterState`. Only `flaredb init` or `initCluster`
   * creates the cluster. Requires peer TLS with the `"flaredb"` trust model, or `insecureAutoJoin`.
   * See `docs/server/membership.md`.
   *
   * @default {false}
   */
  readonly autoJoin?: boolean;
  /**
   * Allows `autoJoin` without certificates that are bound to names. Any caller that the peer port
   * accepts can then become a member, and read and modify all data.
   *
   * @default {false}
   */
  readonly insecureAutoJoin?: boolean;
  /**
   * Client URLs of this member in the member list.
   *
   * @default those of the client listeners
   */
  readonly advertiseClientUrls?: readonly string[];
  /**
   * TLS configuration. Without it, a non-loopback address must be an `http://` URL.
   *
   * @default both ports use plaintext
   */
  readonly tls?: ServerTls;
  /** Interrupts the search for the cluster to join. Has no effect once the server has started. */
  readonly signal?: AbortSignal;
  /**
   * Peer listeners, in the forms of `clientListen`.
   *
   * @default this member's peer URLs, or a free port on loopback
   */
  readonly peerListen?: string | readonly string[];
  /**
   * Client listeners, which share one set of memory and connection limits. Each is one of:
   *
   * - `http://host:port` or `https://host:port`. Port 0 selects a free port.
   * - `unix://path` or, with TLS, `unixs://path`. As in etcd, `unix:///run/a.sock` is absolute, and
   *   `unix://a.sock`, `unix:a.sock` and `unix://localhost:2379` are in the working directory.
   * - `host:port`, which uses TLS if it is configured.
   *
   * @default `advertiseClientUrls`, or a free port on loopback
   */
  readonly clientListen?: string | readonly string[];
  /**
   * Client listeners for the JSON gateway, health checks, metrics and the dashboard, in the forms and
   * with the TLS settings of `clientListen`. They serve no gRPC and are not advertised. If there are
   * any, `clientListen` serves only gRPC, as with etcd's `--listen-client-http-urls`.
   *
   * @default {[]}
   */
  readonly clientHttpListen?: readonly string[];
  /**
   * URLs of additional listeners that serve only `/metrics`, `/health`, `/livez` and `/readyz`.
   * `https` and `unixs` use the client TLS settings.
   *
   * @default {[]}
   */
  readonly metricsListen?: readonly string[];
  /**
   * Rejects a membership change with etcd's `unhealthy cluster` unless this member has been
   * connected for 5 seconds to enough voters for a quorum after the change.
   *
   * @default {true}
   */
  readonly strictReconfigCheck?: boolean;
  /**
   * Keeps the cluster on its current formats, so that an upgrade can be rolled back.
   *
   * @default {false}
   */
  readonly holdVersion?: boolean;
  /**
   * Continuous backup to a directory that all members share, or to `s3://bucket/prefix`. Set it on
   * all members. See `docs/server/backup.md`.
   * @default no backup
   */
  readonly backup?: string | ContinuousBackupOptions | undefined;
  /**
   * Raft tick interval in milliseconds.
   *
   * @default {100}
   */
  readonly tickMs?: number;
  /**
   * Election timeout in ticks, randomized up to twice this value.
   *
   * @default {10}
   */
  readonly electionTick?: number;
  /**
   * Heartbeat interval in ticks.
   *
   * @default {1}
   */
  readonly heartbeatTick?: number;
  /**
   * This member's claim to the leadership, from 0 to 1,000,000. A leader transfers leadership to a
   * voter with a higher priority once that is healthy and caught up. Elections ignore it, and it may
   * change at every start. See `docs/library/leadership.md`.
   *
   * @default {0}
   */
  readonly leaderPriority?: number;
  /**
   * Raft log compaction thresholds.
   * @default those of `Node`
   */
  readonly compaction?: CompactionOptions;
  /**
   * Serves the dashboard at `/` on the client port if set, for example to `{}`.
   *
   * @default no dashboard
   */
  readonly ui?: DashboardOptions;
}

/** The table of `EtcdOptions`. */
export const ETCD_OPTIONS = {
  ...ETCD_API_OPTIONS,
  name: { flag: "name" },
  initialCluster: { flag: "initial-cluster" },
  initialClusterToken: { flag: "initial-cluster-token" },
  initialAdvertisePeerUrls: { flag: "initial-advertise-peer-urls" },
  data: { flag: "data-dir" },
  initialClusterState: { default: "new", flag: "initial-cluster-state" },
  autoJoin: { default: false, flag: "auto-join" },
  insecureAutoJoin: { default: false, flag: "insecure-auto-join" },
  advertiseClientUrls: { flag: "advertise-client-urls" },
  tls: true,
  signal: true,
  peerListen: { flag: "listen-peer-urls" },
  clientListen: { flag: "listen-client-urls" },
  clientHttpListen: { flag: "listen-client-http-urls" },
  metricsListen: { flag: "listen-metrics-urls" },
  strictReconfigCheck: { default: true, flag: "strict-reconfig-check" },
  holdVersion: { flag: "hold-version" },
  tickMs: { ...NODE_OPTIONS.tickMs, flag: "heartbeat-interval" },
  electionTick: { ...NODE_OPTIONS.electionTick, flag: "election-timeout" },
  heartbeatTick: NODE_OPTIONS.heartbeatTick,
  leaderPriority: { ...NODE_OPTIONS.leaderPriority, flag: "leader-priority" },
  compaction: true,
  backup: true,
  ui: true,
  corruptCheckMs: { ...NODE_OPTIONS.checkIntervalMs, flag: "corrupt-check-time" },
} as const satisfies ServerOptionTable<EtcdOptions>;

/**
 * Rejects unknown options. A misspelled TLS restriction would leave a port open.
 *
 * @throws ConfigError that suggests the closest name.
 */
export function checkEtcdOptionNames(options: EtcdOptions): void {
  checkOptionNames(options, ETCD_OPTIONS);
  checkOptionNames(options.limits, LIMIT_OPTIONS, "limits");
  checkOptionNames(options.tls, TLS_OPTIONS, "tls");
  checkOptionNames(options.tls?.peer, TLS_FILES, "tls.peer");
  checkOptionNames(options.tls?.peerClient, TLS_FILES, "tls.peerClient");
  checkOptionNames(options.tls?.client, TLS_FILES, "tls.client");
}

/** The IDs and members, which `identity.ts` determines from the options and the data directory. */
export interface Identity {
  /** ID of this node, which is listed in `members`. */
  readonly nodeId: number;
  readonly clusterId: string;
  /** Members, including this node. After bootstrap, and with `join`, they only supply addresses. */
  readonly members: readonly ServerMember[];
  /** Whether a node without data joins an existing cluster. */
  readonly join?: boolean;
}

/** The options of a member whose identity and data directory are known. */
export type ServerOptions = EtcdOptions & Identity & { readonly data: string };

type DefaultedOption = "tickMs" | "electionTick" | "requestBytesMax" | "tls" | "logger";

/**
 * Server options with defaults applied. With auto-TLS, `tls.peer` and `tls.client` name the files
 * to generate.
 */
export type ResolvedOptions =
  & Omit<ServerOptions, ListenOption>
  & Required<Pick<ServerOptions, DefaultedOption>>
  & Record<ListenOption, readonly string[]>
  & { readonly self: ServerMember; readonly insecurePeer: boolean };

/**
 * Applies defaults and validates the addresses. Each component validates its remaining options.
 *
 * @throws ConfigError if this node is not listed, or an address is malformed or unprotected.
 */
export function resolveOptions(options: ServerOptions): ResolvedOptions {
  const listed = options.members.find(({ nodeId }) => nodeId === options.nodeId);
  if (listed === undefined) {
    throw new ConfigError(`nodeId ${options.nodeId} is not listed in members`);
  }
  const { name = listed.name } = options;
  if (name !== undefined && (name === "" || name.length > NAME_LENGTH_MAX)) {
    throw new ConfigError(`name must have 1 to ${NAME_LENGTH_MAX} characters: got "${name}"`);
  }
  const listeners = (name: ListenOption, fallback: string | readonly string[]) =>
    endpointsOf(options[name] ?? fallback, name).map(({ text }) => text);
  const client = options.advertiseClientUrls?.join(",") ?? listed.clientAddress;
  endpointsOf(client ?? [], "advertiseClientUrls");
  const listen = {
    peerListen: listeners("peerListen", listed.address ?? []),
    clientListen: listeners("clientListen", client ?? FREE_PORT),
    clientHttpListen: listeners("clientHttpListen", []),
    metricsListen: listeners("metricsListen", []),
  };
  checkSecurity({ ...options, ...listen });
  const values = applyOptionTable(options, ETCD_OPTIONS);
  const self = { ...listed, name, clientAddress: client ?? withoutWildcards(listen.clientListen) };
  withBoundPorts(self.address ?? [], listen.peerListen, listen.peerListen);
  withBoundPorts(self.clientAddress ?? [], listen.clientListen, listen.clientListen);
  return {
    ...options,
    ...listen,
    self,
    members: options.members
      .map((member) => member === listed ? self : member)
      .sort((a, b) => a.nodeId - b.nodeId),
    // Choosing plaintext with an `http` URL also permits it for members that are added later.
    insecurePeer: endpointsOf(peerAddresses({ ...options, ...listen }))
      .some(({ text, isSecure }) => isSecure === false && !isLocal(text)),
    tls: resolveAutoTls(options),
    logger: values.logger,
    tickMs: values.tickMs,
    electionTick: values.electionTick,
    requestBytesMax: values.requestBytesMax,
  };
}

/** Names the files of auto-TLS. As in etcd, configured files take precedence. */
function resolveAutoTls({ tls = {}, data, logger }: ServerOptions): ServerTls {
  const resolved = { ...tls, trust: tls.trust ?? TLS_OPTIONS.trust.default };
  for (const port of ["peer", "client"] as const) {
    if (!tls[`${port}Auto`]) continue;
    if (tls[port] !== undefined) {
      logger?.warn(`ignoring ${port} auto-TLS because a certificate is configured`);
      resolved[`${port}Auto`] = false;
      continue;
    }
    const path = (name: string) => join(data, "fixtures", port, name);
    resolved[port] = { certificate: path("cert.pem"), privateKey: path("key.pem") };
  }
  return resolved;
}
