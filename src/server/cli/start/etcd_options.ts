/**
 * Converts the settings of `flaredb start` to the options of `startEtcd`.
 *
 * @module
 */

import { resolve } from "node:path";
import type { EtcdOptions } from "../../assembly/mod.ts";
import { environment } from "../common/client_tls.ts";
import { parseDuration } from "../common/duration.ts";
import { UsageError } from "../common/errors.ts";
import { CONTROL_VARIABLE } from "../common/self_command.ts";
import { parseAuthToken } from "./auth_token.ts";
import { tlsOptions } from "./server_tls.ts";
import type { Settings } from "./settings.ts";
import { integer } from "./value_types.ts";

/** Minimum number of heartbeat intervals per election timeout, as in etcd. */
const HEARTBEATS_MIN = 5;

/**
 * Converts settings to options.
 *
 * @throws UsageError if a setting is missing or inconsistent with another.
 */
export function etcdOptions(settings: Settings): EtcdOptions & { readonly data: string } {
  const data = resolve(settings["data-dir"] ?? `${settings.name ?? "default"}.etcd`);
  const listen = {
    peerListen: settings["listen-peer-urls"],
    clientListen: settings["listen-client-urls"],
    clientHttpListen: settings["listen-client-http-urls"],
    metricsListen: settings["listen-metrics-urls"],
  };
  return {
    data,
    name: settings.name,
    initialCluster: settings["initial-cluster"],
    initialClusterState: settings["initial-cluster-state"],
    autoJoin: settings["auto-join"],
    insecureAutoJoin: settings["insecure-auto-join"],
    initialClusterToken: settings["initial-cluster-token"],
    initialAdvertisePeerUrls: settings["initial-advertise-peer-urls"],
    advertiseClientUrls: settings["advertise-client-urls"],
    ...listen,
    tls: tlsOptions(settings, listen),
    ...timing(settings),
    strictReconfigCheck: settings["strict-reconfig-check"],
    holdVersion: settings["hold-version"],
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

/** Converts etcd's timing in milliseconds to ticks. One tick is one heartbeat interval. */
function timing(settings: Settings) {
  const { "heartbeat-interval": tickMs, "election-timeout": electionMs } = settings;
  if (electionMs < HEARTBEATS_MIN * tickMs) {
    throw new UsageError(
      `--election-timeout must be at least ${HEARTBEATS_MIN} times --heartbeat-interval: ` +
        `got ${electionMs} and ${tickMs}`,
    );
  }
  return { tickMs, electionTick: Math.floor(electionMs / tickMs) };
}

function autoCompactionOf(settings: Settings): EtcdOptions["autoCompaction"] {
  const { "auto-compaction-mode": mode, "auto-compaction-retention": text = "0" } = settings;
  const name = "--auto-compaction-retention";
  if (mode === "revision") {
    const retentionRevisions = integer("n", 0).parse(text, `${name} in revision mode`);
    return retentionRevisions === 0 ? undefined : { mode, retentionRevisions };
  }
  const retentionMs = parseDuration(name, /^\d+$/.test(text) ? `${text}h` : text);
  return retentionMs === 0 ? undefined : { mode, retentionMs };
}
