/**
 * Converts the settings of `flaredb start` to the options of `startEtcd`.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import type { AutoCompactionOptions } from "../../etcd/mod.ts";
import type { EtcdOptions, ServerMember } from "../../server/mod.ts";
import { SERVER_DEFAULTS } from "../../server/defaults.ts";
import { isHostPort, isWildcardAddress } from "../../transport/address.ts";
import { formatAddress, parseMembers } from "../common/addresses.ts";
import { environment } from "../common/client_tls.ts";
import { toInteger } from "../common/command.ts";
import { parseDuration } from "../common/duration.ts";
import { UsageError } from "../common/errors.ts";
import { CONTROL_VARIABLE } from "../common/self_command.ts";
import { parseAuthToken } from "./auth_token.ts";
import { securityOptions } from "./server_tls.ts";
import type { Settings } from "./settings.ts";

const CLIENT_LISTEN = ["127.0.0.1:2379"];
const PEER_LISTEN = ["127.0.0.1:2380"];

/** Minimum number of heartbeat intervals per election timeout, as in etcd. */
const HEARTBEATS_MIN = 5;

/**
 * Converts settings to options.
 *
 * @throws UsageError if a setting is missing or inconsistent with another.
 */
export function etcdOptions(settings: Settings): EtcdOptions & { readonly data: string } {
  const data = resolve(settings["data-dir"] ?? `${settings.name ?? "default"}.etcd`);
  const joins = settings.join || settings["initial-cluster-state"] === "existing";
  const member = settings.id === undefined
    ? namedMember(settings, joins)
    : numberedMember(settings, settings.id, data, joins);
  const listen = {
    clientHttpListen: settings["listen-client-http-urls"],
    metricsListen: settings["listen-metrics-urls"],
  };
  return {
    data,
    name: settings.name,
    advertiseClientUrls: settings["advertise-client-urls"],
    ...listen,
    ...member,
    ...securityOptions(settings, { members: [], ...member, ...listen }),
    ...timing(settings),
    strictReconfigCheck: settings["strict-reconfig-check"],
    storageWriter: settings["storage-writer"],
    compaction: {
      entriesMax: settings["snapshot-count"] || undefined,
      keepEntries: settings["snapshot-catchup-entries"],
      laggingEntriesMax: settings["compact-keep-lagging"],
    },
    responseBytesMax: settings["max-response-bytes"],
    requestBytesMax: settings["max-request-bytes"],
    txnOperationsMax: settings["max-txn-ops"],
    ignoreValueBytesMax: settings["max-ignore-value-bytes"],
    backupWalBytesMax: settings["max-backup-wal-bytes"],
    limits: { connectionsMax: settings["max-connections"], streamsMax: settings["max-calls"] },
    quotaBackendBytes: Math.max(-1, settings["quota-backend-bytes"]),
    autoCompaction: autoCompactionOf(settings),
    corruptCheckMs: settings["corrupt-check-time"],
    watchProgressMs: settings["watch-progress-notify-interval"] || undefined,
    ...(settings.ui && { ui: { control: environment(CONTROL_VARIABLE) } }),
    authToken: parseAuthToken(settings["auth-token"]),
    authTokenTtlMs: settings["auth-token-ttl"] * 1000 || undefined,
  };
}

/** Returns the options of a member whose IDs are derived from etcd's settings. */
function namedMember(settings: Settings, joins: boolean) {
  for (const name of ["cluster-id", "members"] as const) {
    if (settings[name] !== undefined) throw new UsageError(`--${name} requires --id`);
  }
  return {
    initialCluster: settings["initial-cluster"],
    initialClusterToken: settings["initial-cluster-token"],
    initialAdvertisePeerUrls: settings["initial-advertise-peer-urls"],
    join: joins,
    peerListen: settings["listen-peer-urls"] ?? PEER_LISTEN,
    clientListen: settings["listen-client-urls"] ?? CLIENT_LISTEN,
  };
}

/** Returns the options of a member whose IDs are given with `--id` and `--cluster-id`. */
function numberedMember(settings: Settings, nodeId: number, data: string, joins: boolean) {
  const clusterId = settings["cluster-id"];
  if (settings["data-dir"] === undefined || clusterId === undefined) {
    const missing = settings["data-dir"] === undefined ? "--data <dir>" : "--cluster-id <name>";
    throw new UsageError(`required option '${missing}' not specified with --id`);
  }
  const members = membersOf(settings, nodeId, data, joins);
  const self = members.find((member) => member.nodeId === nodeId)!;
  const clientListen = settings["listen-client-urls"] ??
    (self.client === undefined ? CLIENT_LISTEN : [self.client]);
  // Without --members, the advertised client address comes from the stored membership.
  const isAdvertised = self.client ?? settings["advertise-client-urls"] ?? !settings.members;
  const wildcard = clientListen.find((listen) => isHostPort(listen) && isWildcardAddress(listen));
  if (!isAdvertised && wildcard !== undefined) {
    throw new UsageError(
      `cannot advertise wildcard --client-listen ${wildcard}: add a client address ` +
        `to --members as ${nodeId}=HOST:PORT/CLIENT-HOST:PORT`,
    );
  }
  return {
    nodeId,
    clusterId,
    members,
    // Without --members this is a restart, which must never bootstrap a new cluster.
    join: joins || settings.members === undefined,
    peerListen: settings["listen-peer-urls"] ?? [self.peer!],
    clientListen,
  };
}

/** Returns the members from `--members`, adding this node if it is not listed. */
function membersOf(
  settings: Settings,
  nodeId: number,
  data: string,
  joins: boolean,
): ServerMember[] {
  const text = settings.members;
  const hasData = existsSync(join(data, "raft.db"));
  if (text === undefined && !hasData) {
    throw new UsageError(`--members is required ${joins ? "with --join" : "on first start"}`);
  }
  const listed = (text === undefined ? [] : parseMembers(text)).map(({ nodeId, peer, client }) => ({
    nodeId,
    peer: formatAddress(peer),
    client: client && formatAddress(client),
  }));
  if (listed.some((member) => member.nodeId === nodeId)) return listed;
  if (!joins && !hasData) {
    const ids = listed.map((member) => member.nodeId).join(", ");
    throw new UsageError(
      `--id ${nodeId} is not listed in --members (${ids}). To join an existing cluster, use ` +
        "--join and --peer-listen",
    );
  }
  const [peer] = settings["listen-peer-urls"] ?? [];
  if (peer === undefined) {
    throw new UsageError(`--peer-listen is required when --members does not list node ${nodeId}`);
  }
  return [...listed, { nodeId, peer }];
}

/** Converts etcd's timing in milliseconds to ticks. One tick is one heartbeat interval. */
function timing(settings: Settings) {
  const { "heartbeat-interval": heartbeatMs, "election-timeout": timeoutMs } = settings;
  if (heartbeatMs === undefined && timeoutMs === undefined) {
    return {
      tickMs: settings["tick-ms"],
      electionTicks: settings["election-ticks"],
      heartbeatTicks: settings["heartbeat-ticks"],
    };
  }
  const tickMs = heartbeatMs ?? SERVER_DEFAULTS.tickMs;
  const electionMs = timeoutMs ?? SERVER_DEFAULTS.tickMs * SERVER_DEFAULTS.electionTicks;
  if (electionMs < HEARTBEATS_MIN * tickMs) {
    throw new UsageError(
      `--election-timeout must be at least ${HEARTBEATS_MIN} times --heartbeat-interval: ` +
        `got ${electionMs} and ${tickMs}`,
    );
  }
  return { tickMs, electionTicks: Math.floor(electionMs / tickMs), heartbeatTicks: 1 };
}

function autoCompactionOf(settings: Settings): AutoCompactionOptions | undefined {
  const { "auto-compaction-mode": mode, "auto-compaction-retention": text = "0" } = settings;
  const name = "--auto-compaction-retention";
  if (mode === "revision") {
    const retentionRevisions = toInteger(text, 0, Number.MAX_SAFE_INTEGER);
    if (retentionRevisions === undefined) {
      throw new UsageError(`${name} must be an integer in revision mode: got "${text}"`);
    }
    return retentionRevisions === 0 ? undefined : { mode, retentionRevisions };
  }
  const retentionMs = parseDuration(name, /^\d+$/.test(text) ? `${text}h` : text);
  return retentionMs === 0 ? undefined : { mode, retentionMs };
}
