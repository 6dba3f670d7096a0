/**
 * `flaredb snapshot list` and `flaredb snapshot verify`.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Command } from "@commander-js/extra-typings";
import { type BackupListing, listBackup, type RestoreTarget } from "../../../api/backup.ts";
import { examples, integer, nonEmpty } from "../common/command.ts";
import { CommandFailedError, failureOf } from "../common/errors.ts";
import { table } from "../common/format.ts";
import { progressPrinter } from "../common/progress.ts";
import type { Terminal } from "../common/terminal.ts";
import {
  addAccessOptions,
  addSourceOptions,
  backupSourceOf,
  describePoint,
  SOURCE_HELP,
  timeMs,
} from "./backup_source.ts";

const VALUE_LENGTH_MAX = 200;

/** Defines `flaredb snapshot list`. */
export function defineList(command: Command, terminal: Terminal): void {
  addAccessOptions(command)
    .summary("List what a continuous backup can restore")
    .description(
      "List the ranges in which every point can be restored. With --around, also list the " +
        "statements or commands near a point. To undo one, restore to the index before it.",
    )
    .argument("<source>", "continuous backup: a directory or s3://bucket/prefix")
    .option("--around <point>", "a time such as 2026-01-31T09:30:00Z, an index, or latest", target)
    .option("--count <n>", "commands to list on each side (default: 10)", integer(1))
    .addHelpText("after", examples("flaredb snapshot list s3://backups/shop --around latest"))
    .action(async (url, flags) => {
      const { around, count } = flags;
      const from = backupSourceOf(url, flags);
      const listing = await listBackup({ from, around, count, signal: terminal.signal }).catch(
        (error) => {
          throw failureOf("cannot list the backup", error);
        },
      );
      if (listing.ranges.length === 0) {
        throw new CommandFailedError(`${url} has no full backup yet`);
      }
      const rows = listing.ranges.map((range) => [
        `${parseInt(range.history, 10)}`,
        describePoint({ index: range.fromIndex, timeMs: range.fromTimeMs }),
        describePoint({ index: range.toIndex, timeMs: range.toTimeMs }),
      ]);
      terminal.out(`${table([["HISTORY", "FROM", "TO"], ...rows]).trimEnd()}\n`);
      if (around === undefined) return;
      terminal.out(
        `\n${table([["INDEX", "TIME", "COMMAND"], ...await commandRows(listing)]).trimEnd()}\n`,
      );
    });
}

/** Defines `flaredb snapshot verify`. */
export function defineVerify(command: Command, terminal: Terminal): void {
  addSourceOptions(command)
    .summary("Verify a backup by restoring it")
    .description(
      "Restore a backup into a temporary directory, replay its log and check the result. Without " +
        "a target, also read the objects that earlier points need. Exits with 1 after any problem.",
    )
    .argument("<source>", SOURCE_HELP)
    .option("--scratch <dir>", "directory for temporary copies (default: system temp directory)")
    .option("--compatible-builds <list>", "other SQLite builds whose writes to replay", nonEmpty)
    .addHelpText("after", examples("flaredb snapshot verify s3://backups/shop"))
    .action(async (url, flags) => {
      const { verifyBackup } = await import("../../backup/mod.ts");
      const { isReplayed, problems, ...point } = await verifyBackup({
        from: backupSourceOf(url, flags),
        toIndex: flags.toIndex,
        toTimeMs: flags.toTime,
        scratchDirectory: flags.scratch,
        compatibleBuilds: flags.compatibleBuilds?.split(","),
        onProgress: progressPrinter(terminal),
        signal: terminal.signal,
      }).catch((error) => {
        throw failureOf("verification failed", error);
      });
      terminal.out(
        isReplayed
          ? `restored and checked the state at ${describePoint(point)}\n`
          : `the backup of ${describePoint(point)} is intact; only its application can replay it\n`,
      );
      if (problems.length > 0) {
        throw new CommandFailedError(`earlier points may be lost: ${problems.join("; ")}`);
      }
    });
}

function target(text: string): RestoreTarget {
  if (text === "latest") return {};
  return /^\d+$/.test(text) ? { toIndex: integer(1)(text) } : { toTimeMs: timeMs(text) };
}

async function commandRows({ format, commands }: BackupListing): Promise<string[][]> {
  const { decodeCommand } = await import("../../kv/mod.ts");
  const describe = (bytes: Uint8Array): string => {
    if (format !== "kv") return shorten(Buffer.from(bytes).toString());
    const command = decodeCommand(bytes);
    // Values and password hashes are secret, and keys suffice to recognize a command.
    return [command.kind, ...new Set("request" in command ? keysIn(command.request) : [])].join(
      " ",
    );
  };
  return commands.flatMap(({ index, timeMs, bytes, statements }) => {
    const texts = statements?.map(({ sql, args }) =>
      sql.trim().replace(/\s*\n\s*/g, " ") +
      (args.length > 0 ? ` -- ${args.map(literal).join(", ")}` : "")
    ) ?? [describe(bytes)];
    return texts.map((text) => [`${index}`, new Date(timeMs).toISOString(), printable(text)]);
  });
}

/** Returns the keys and key ranges in a request, at any depth. */
function keysIn(value: unknown): string[] {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return [];
  const { key, rangeEnd } = value as { key?: unknown; rangeEnd?: Uint8Array };
  if (!(key instanceof Uint8Array)) return Object.values(value).flatMap(keysIn);
  const bounds = rangeEnd?.length ? [key, rangeEnd] : [key];
  return [bounds.map((bytes) => literal(Buffer.from(bytes).toString())).join("..")];
}

function literal(value: unknown): string {
  if (value instanceof Uint8Array) return `(${value.length} bytes)`;
  return typeof value === "string" ? JSON.stringify(shorten(value)) : String(value);
}

function shorten(text: string): string {
  return text.length > VALUE_LENGTH_MAX ? `${text.slice(0, VALUE_LENGTH_MAX)}…` : text;
}

/** Escapes control characters, which a terminal would interpret. */
function printable(text: string): string {
  return text.replace(/\p{Cc}/gu, (it) => `\\x${it.charCodeAt(0).toString(16).padStart(2, "0")}`);
}
