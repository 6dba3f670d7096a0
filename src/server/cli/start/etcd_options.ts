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
import { readKeyFile } from "../common/key_file.ts";
import { CONTROL_VARIABLE } from "../common/self_command.ts";
import { parseAuthToken } from "./auth_token.ts";
import { tlsOptions } from "./server_tls.ts";
import type { Settings } from "./settings.ts";
import { integer } from "./value_types.ts";
import { ETCD_OPTIONS } from "../../assembly/options.ts";
import { LIMIT_OPTIONS } from "../../etcd/api_options.ts";
import { flagValues } from "./flag_values.ts";

/** Minimum number of heartbeat intervals per election timeout, as in etcd. */
const HEARTBEATS_MIN = 5;

/**
 * Converts settings to options.
 *
 * @throws UsageError if a setting is missing or inconsistent with another.
 */
export function etcdOptions(settings: Settings): EtcdOptions & { readonly data: string } {
  const data = resolve(settings["data-dir"] ?? `${settings.name ?? "default"}.etcd`);
  const options = flagValues(settings, ETCD_OPTIONS);
  return {
    ...options,
    // These options combine several flags, or differ from their flag in syntax or unit.
    data,
    tls: tlsOptions(settings, options),
    ...timing(settings),
    compaction: {
      entriesMax: settings["snapshot-count"] || undefined,
      keepEntries: settings["snapshot-catchup-entries"],
      laggingEntriesMax: settings["compact-keep-lagging"],
    },
    ...backupOf(settings),
    limits: flagValues(settings, LIMIT_OPTIONS),
    quotaBackendBytes: Math.max(-1, settings["quota-backend-bytes"]),
    autoCompaction: autoCompactionOf(settings),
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

function backupOf(settings: Settings): Pick<EtcdOptions, "backup"> {
  const {
    backup: url,
    "backup-key-file": keyFile,
    "backup-retention": retentionMs,
    "backup-max-log-bytes": logBytesMax,
  } = settings;
  if (retentionMs !== undefined && retentionMs < 60_000) {
    throw new UsageError("--backup-retention must be at least 1m");
  }
  if (url !== undefined) {
    return { backup: { url, key: readKeyFile(keyFile), retentionMs, logBytesMax } };
  }
  if ((keyFile ?? retentionMs ?? logBytesMax) === undefined) return {};
  throw new UsageError("the --backup-* flags need a destination: add --backup");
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
