/**
 * `flaredb snapshot restore`: creates a data directory from a backup or an etcd snapshot.
 *
 * @module
 */

import { resolve } from "node:path";
import { type Command, Option } from "@commander-js/extra-typings";
import type { StoreRestoreOptions } from "../../backup/mod.ts";
import { describeSource } from "../../../api/internal.ts";
import { AlarmType } from "../../kv/model/mod.ts";
import { ConfigError } from "../../../api/raft.ts";
import {
  DEFAULT_NAME,
  DEFAULT_TOKEN,
  type InitialCluster,
  memberRecords,
  resolveInitialCluster,
} from "../../assembly/initial_cluster.ts";
import { examples, nonEmpty, toInteger } from "../common/command.ts";
import { failureOf, UsageError } from "../common/errors.ts";
import { progressPrinter } from "../common/progress.ts";
import type { Terminal } from "../common/terminal.ts";
import {
  addSourceOptions,
  backupSourceOf,
  describePoint,
  SOURCE_HELP,
  type SourceFlags,
} from "./backup_source.ts";
import type { BackupSource } from "../../../api/backup.ts";
import { addBumpOptions, type BumpFlags, bumpOf, warnWithoutBump } from "./revision_bump.ts";

function addOptions(command: Command) {
  return addSourceOptions(addBumpOptions(command))
    .option("--data-dir <dir>", "new data directory (default: NAME.etcd)", nonEmpty)
    .option("--name <name>", `member name (default: ${DEFAULT_NAME})`, nonEmpty)
    .option("--initial-cluster <list>", "members as NAME=PEER-URL,… (default: this member)")
    .option(
      "--initial-cluster-token <token>",
      `distinguishes clusters (default: ${DEFAULT_TOKEN}; an embedded service keeps its name)`,
    )
    .option("--initial-advertise-peer-urls <urls>", "peer URLs of this member")
    .option(
      "--removed-names <names>",
      "comma-separated members removed after the backup, which must not join again",
      nonEmpty,
    )
    .option("--skip-hash-check", "accept an etcd snapshot whose SHA-256 is missing or wrong")
    .addOption(new Option("--wal-dir <dir>").hideHelp())
    .addOption(new Option("--initial-memory-map-size <bytes>").hideHelp());
}

/** Parsed values of {@linkcode addOptions}. */
interface RestoreFlags extends BumpFlags, SourceFlags {
  readonly dataDir?: string;
  readonly name?: string;
  readonly initialCluster?: string;
  readonly initialClusterToken?: string;
  readonly initialAdvertisePeerUrls?: string;
  readonly removedNames?: string;
  readonly skipHashCheck?: boolean;
  readonly walDir?: string;
  readonly initialMemoryMapSize?: string;
}

/** Defines `flaredb snapshot restore`, which takes the options of `etcdutl snapshot restore`. */
export function defineRestore(command: Command, terminal: Terminal): void {
  addOptions(command)
    .summary("Create a data directory from a snapshot or a continuous backup")
    .description(
      "Create the data directory for one member, from a FlareDB backup or a snapshot of etcd 3.4 to " +
        "3.7. Run this for every member with the same source, member list, target and " +
        "revision bump. With automatic membership, run it for one member only, without a list. " +
        "Membership is reset, and old members cannot connect. For a backup of an embedded " +
        "state machine, the names are the `id` of `open`, and a token replaces its `cluster`.",
    )
    .argument("<source>", SOURCE_HELP)
    .argument("[survivor]", "data directory of a stopped member, whose log continues the source")
    .addHelpText(
      "after",
      examples(
        "flaredb snapshot restore s3://backups/shop --name a --to-time 2026-01-31T09:30:00Z",
        "flaredb snapshot restore backup.db old/a --name a --to-index 1041",
      ),
    )
    .action((url, survivor, flags) =>
      restore(flags, backupSourceOf(url, flags, survivor), terminal)
    );
  // Scripts for etcdutl often give booleans a value, which commander does not parse.
  const booleans = { "skip-hash-check": "skipHashCheck", "mark-compacted": "markCompacted" };
  for (const [flag, name] of Object.entries(booleans)) {
    for (const value of [true, false]) {
      command.addOption(new Option(`--${flag}=${value}`).implies({ [name]: value }).hideHelp());
    }
  }
}

async function restore(flags: RestoreFlags, from: BackupSource, terminal: Terminal): Promise<void> {
  if (flags.walDir) {
    throw new UsageError("--wal-dir is not supported: remove it; the log is in the data directory");
  }
  const cluster = initialClusterOf(flags);
  const data = resolve(flags.dataDir ?? `${flags.name ?? DEFAULT_NAME}.etcd`);
  const bumpRevision = bumpOf(flags);
  // Imported on demand, so that `snapshot save` does not load the storage engine.
  const { restoreBackup } = await import("../../backup/mod.ts");
  // `restoreBackup` handles etcd snapshots, and reports unreadable files.
  const backup = await describeSource(from, terminal.signal).catch((error) => {
    throw failureOf("cannot restore", error);
  });
  if (backup?.format === "kv" && backup.regionId !== 1) {
    throw new UsageError(
      `the backup is of region ${backup.regionId}, but the server has only region 1: restore it ` +
        "with `restoreBackup` in the application that created it",
    );
  }
  const membership = backup === undefined || backup.format === "kv"
    ? serverMembership(
      cluster,
      backup !== undefined && !flags.initialCluster && !flags.initialClusterToken,
    )
    : embeddedMembership(cluster, flags.initialClusterToken);
  const { clusterId, format, alarms, ...point } = await restoreBackup({
    ...membership,
    from,
    data,
    bumpRevision,
    toIndex: flags.toIndex,
    removedNames: flags.removedNames?.split(","),
    toTimeMs: flags.toTime,
    skipHashCheck: flags.skipHashCheck,
    onProgress: progressPrinter(terminal),
    signal: terminal.signal,
  }).catch((error) => {
    throw failureOf("cannot restore", error);
  });
  terminal.out(
    `restored node ${membership.id} of cluster ${clusterId} in ${data}, up to and including ` +
      `${describePoint(point)}\n`,
  );
  warnWithoutBump(flags, format, terminal);
  for (const { type } of alarms) {
    terminal.error(
      `warning: the snapshot has a ${type === AlarmType.corrupt ? "CORRUPT" : "NOSPACE"} alarm, ` +
        "which blocks writes until `flaredb alarm disarm`\n",
    );
  }
}

type Membership = Pick<StoreRestoreOptions, "id" | "cluster" | "voters" | "members">;

function initialClusterOf(flags: RestoreFlags): InitialCluster {
  try {
    const initialAdvertisePeerUrls = flags.initialAdvertisePeerUrls?.split(",");
    return resolveInitialCluster({ ...flags, initialAdvertisePeerUrls });
  } catch (error) {
    throw error instanceof ConfigError ? new UsageError(error.message) : error;
  }
}

/** @param keepsId Whether the flags describe no cluster, so that the backup's ID stays. */
function serverMembership(cluster: InitialCluster, keepsId: boolean): Membership {
  const { clusterId, nodeId, members } = cluster;
  return {
    id: nodeId,
    cluster: keepsId ? undefined : clusterId,
    voters: members.map(({ nodeId }) => nodeId),
    members: memberRecords(cluster),
  };
}

/** Returns the membership for `open`, whose caller chooses the IDs and supplies the addresses. */
function embeddedMembership({ nodeId, members }: InitialCluster, token?: string): Membership {
  const voters = members.map(({ name }) => toInteger(name, 1, Number.MAX_SAFE_INTEGER) ?? name);
  return { id: voters[nodeId - 1], cluster: token || undefined, voters };
}
