/**
 * `flaredb storage verify`: prints the verification report of a data directory as text or JSON.
 *
 * @module
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { KV_FILE } from "../../kv/mod.ts";
import { type VerifiedStore, verifyDataDirectory } from "../../backup/mod.ts";
import type { StorageReport } from "../../../api/backup.ts";
import { EXIT_CODE } from "../common/errors.ts";
import { boundedTable, byteSize } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";

/** Verifies a data directory and prints the report. Returns exit code 1 if it has problems. */
export function runVerify(
  directory: string,
  flags: { json?: boolean; logOnly?: boolean; scratch?: string },
  terminal: Terminal,
): number {
  const report = verifyDataDirectory(directory, {
    logOnly: flags.logOnly,
    scratchDirectory: flags.scratch,
  });
  const text = (): string => describe(report, flags.logOnly ?? false);
  terminal.out(flags.json ? JSON.stringify(report) + "\n" : text());
  return report.valid ? EXIT_CODE.ok : EXIT_CODE.failed;
}

function describe(report: ReturnType<typeof verifyDataDirectory>, logOnly: boolean): string {
  const { problems, problemsOmitted } = report;
  const lines = [report.directory];
  if (!report.locked) lines.push(...describeFiles(report, logOnly));
  if (report.regions.length > 0) lines.push("", describeRegions(report.regions).trimEnd());
  lines.push("");
  for (const note of report.notes) lines.push(`Note: ${note}`);
  if (report.valid) lines.push("OK: no problems found");
  else {
    for (const problem of problems) lines.push(`! ${problem}`);
    if (problemsOmitted > 0) lines.push(`! … and ${problemsOmitted} more`);
    const count = problems.length + problemsOmitted;
    if (!report.locked) lines.push(`FAILED: ${count} ${count === 1 ? "problem" : "problems"}`);
  }
  return lines.join("\n") + "\n";
}

function describeFiles(report: ReturnType<typeof verifyDataDirectory>, logOnly: boolean): string[] {
  const { identity, formatVersion, wal } = report;
  const free = report.freeBytes === undefined ? "" : `, ${byteSize(report.freeBytes)} of it free`;
  const owner = identity === undefined
    ? "unknown"
    : `node ${identity.id} of cluster "${identity.cluster}", format ${formatVersion}`;
  return [
    `  belongs to       ${owner}`,
    `  database         ${byteSize(report.databaseBytes)}${free}`,
    `  write-ahead log  ${byteSize(report.walBytes)}` + (wal === undefined ? "" : describeWal(wal)),
    ...(logOnly ? [] : describeStore(report)),
  ];
}

function describeStore(
  { directory, machine, store }: ReturnType<typeof verifyDataDirectory>,
): string[] {
  if (machine !== undefined && (machine.format !== "kv" || machine.path === undefined)) {
    return [`  state machine    ${machine.format}${machine.path ? ` in ${machine.path}` : ""}`];
  }
  if (store === undefined) {
    const found = existsSync(join(directory, KV_FILE)) ? "could not be read" : "not found";
    return [`  key-value store  ${found}`];
  }
  const lines = [`  key-value store  ${describeRows(store)}`];
  if (store.walCorruption !== undefined) {
    lines.push(
      `                   ${store.walCorruption}: later writes will be replayed from the Raft log`,
    );
  }
  return lines;
}

function describeRows({ layout, appliedIndex, revision, keys, versions }: VerifiedStore): string {
  if (revision !== undefined) return `revision ${revision}, ${keys} keys in ${versions} versions`;
  if (layout > 0) return `layout ${layout}, rows not read`;
  return appliedIndex === 0 ? "has no tables yet" : "could not be read";
}

function describeWal(wal: NonNullable<StorageReport["wal"]>): string {
  if (wal.frames === 0 && wal.tornFrame === 0) return "";
  const torn = wal.tornFrame === 0
    ? ""
    : `; the last transaction is torn at frame ${wal.tornFrame} and will be discarded (expected ` +
      "after a crash during an unacknowledged write)";
  return `, ${wal.transactions} transactions in ${wal.frames} frames${torn}`;
}

function describeRegions(regions: StorageReport["regions"]): string {
  const heading = "  REGION,PEER,TERM,VOTE,LOG,LAST TERM,COMMIT,APPLIED,SNAPSHOT,VOTERS,LEARNERS";
  return boundedTable(heading.split(","), regions.map(row));
}

function row(region: StorageReport["regions"][number]): string[] {
  const { hardState, confState, firstIndex, lastIndex } = region;
  const old = confState.votersOutgoing.length === 0 ? "" : ` from ${confState.votersOutgoing}`;
  return [
    `  ${region.regionId}`,
    String(region.peerId),
    String(hardState.currentTerm),
    hardState.votedFor === 0 ? "-" : String(hardState.votedFor),
    firstIndex > lastIndex ? `empty, after ${lastIndex}` : `${firstIndex}..${lastIndex}`,
    String(region.lastTerm),
    String(hardState.commitIndex),
    String(region.appliedIndex ?? "-"),
    String(region.snapshotIndex ?? "-"),
    (confState.voters.join(" ") || "-") + old,
    [...confState.learners, ...confState.learnersNext].join(" ") || "-",
  ];
}
