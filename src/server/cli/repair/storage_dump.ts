/**
 * `flaredb storage dump`: prints a node's Raft state and log entries as text or JSON.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { dumpDataDirectory, type DumpRecord } from "../../../api/internal.ts";
import { decodeMemberList } from "../../../api/storage.ts";
import { StoreVerifier } from "../../backup/mod.ts";
import { decodeCommand, KV_FILE } from "../../kv/mod.ts";
import { EXIT_CODE } from "../common/errors.ts";
import type { Terminal } from "../common/terminal.ts";

/** Prints the selected records. Verification problems go to stderr and result in exit code 1. */
export function runDump(
  directory: string,
  { json, logOnly, scratch }: { json?: boolean; logOnly?: boolean; scratch?: string },
  flags: { region?: number; from?: number; to?: number; limit?: number },
  terminal: Terminal,
): number {
  const write = json ? jsonLine : textLine;
  const isStore = existsSync(join(directory, KV_FILE));
  let isValid = true;
  const { region: regionId, from, to, limit } = flags;
  const options = { logOnly, scratchDirectory: scratch, regionId, from, to, limit };
  dumpDataDirectory(directory, options, new StoreVerifier(scratch), (record, timeMs) => {
    if (record.kind === "problem") {
      if (isValid) terminal.error(WARNING);
      isValid = false;
      terminal.error(problemLine(record) + "\n");
    }
    const line = write(record.kind === "entry" ? annotated(record, timeMs, isStore) : record);
    if (line !== undefined) terminal.out(line + "\n");
  });
  return isValid ? EXIT_CODE.ok : EXIT_CODE.failed;
}

const WARNING = "warning: verification failed, so this dump may be incomplete or " +
  "out of date:\n";

function problemLine({ problem, omitted }: Extract<DumpRecord, { kind: "problem" }>): string {
  return `! ${problem}` + (omitted === 0 ? "" : `\n! … and ${omitted} more`);
}

/** Formats a record as JSON. Binary fields are base64-encoded and named accordingly. */
function jsonLine(record: Printed): string {
  if (record.kind === "entry") {
    const { command, context, ...entry } = record;
    return JSON.stringify({
      ...entry,
      commandBase64: base64(command),
      contextBase64: context === undefined ? undefined : base64(context),
    });
  }
  return JSON.stringify(record, (name, value) => {
    if (!(value instanceof Uint8Array)) return value;
    return name === "members" ? decodeMemberList(value) : { base64: base64(value) };
  });
}

/** Formats a record as text. Returns undefined for problems, which go only to stderr. */
function textLine(record: Printed): string | undefined {
  switch (record.kind) {
    case "problem":
      return undefined;
    case "node":
      return `node ${record.id} of cluster ${JSON.stringify(record.cluster)}, format ` +
        `${record.formatVersion}`;
    case "region": {
      const { hardState, confState, members, truncatedIndex, lastIndex, snapshot } = record.state;
      return `region ${record.regionId}: peer ${record.peerId}, term ${hardState.currentTerm}, ` +
        `vote ${hardState.votedFor}, commit ${hardState.commitIndex}, ` +
        `log ${truncatedIndex + 1}..${lastIndex}, snapshot ${snapshot?.index ?? "none"}, ` +
        `configuration of index ${record.state.confStateIndex}: ${JSON.stringify(confState)}, ` +
        `members ${JSON.stringify(members)}`;
    }
    case "entry": {
      const { index, term, type, time, operation, command, context } = record;
      const labels = [type !== "normal" && type, time, operation].filter(Boolean);
      const line = `  ${[index, "term", term, ...labels, formatValue(command)].join(" ")}`;
      return context === undefined || time ? line : `${line}, context ${formatValue(context)}`;
    }
    case "corrupt":
      return `  CORRUPTED row in ${record.table}: ${record.row.map(formatValue).join(" ")}`;
  }
}

function formatValue(value: string | number | Uint8Array | null): string {
  if (!(value instanceof Uint8Array)) return String(value);
  // Escape backslashes and all bytes outside printable ASCII in hexadecimal.
  const text = Buffer.from(value).toString("latin1")
    .replace(/[^ -~]|\\/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, "0")}`);
  return `"${text}" (${value.length} B)`;
}

type Entry = Extract<DumpRecord, { kind: "entry" }>;

/** A record as it is printed. */
type Printed =
  | Exclude<DumpRecord, Entry>
  | Entry & { readonly time?: string | undefined; readonly operation?: string | undefined };

/** Adds the leader's time and, for the key-value store, the kind of command. Masks secrets. */
function annotated(entry: Entry, timeMs: number, isStore: boolean): Printed {
  const isDecodable = isStore && entry.type === "normal" && entry.command.length > 0;
  const kind = isDecodable ? decodeCommand(entry.command).kind : undefined;
  return {
    ...entry,
    command: withoutHashes(entry.command),
    time: timeMs === 0 ? undefined : new Date(timeMs).toISOString(),
    operation: kind === "rejected" ? undefined : kind,
  };
}

/** Masks password hashes in a log entry, since they could be brute-forced offline. */
function withoutHashes(command: Uint8Array): Uint8Array {
  const text = Buffer.from(command).toString("latin1");
  return Buffer.from(text.replace(/(?<=\$2a\$\d\d\$)[./A-Za-z\d]{53}/g, "*".repeat(53)), "latin1");
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64");
}
