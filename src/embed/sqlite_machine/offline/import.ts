/**
 * Turns a SQLite file or dump into the database of a `SqliteMachine`.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { renameSync, statSync } from "node:fs";
import type { DatabaseSync } from "node:sqlite";
import { setTimeout } from "node:timers/promises";
import { errorMessage } from "../../../base/error_message.ts";
import { createPrivateDatabase, syncFile } from "../../../base/files.ts";
import type { ProgressOptions } from "../../../base/progress.ts";
import { BackupError } from "../../../node/mod.ts";
import { localBuild } from "../build.ts";
import { METADATA_SCHEMA, MetadataTables } from "../engine/metadata.ts";
import { recordImportedMigration } from "../engine/migrations.ts";
import { removeDatabase } from "../file/database_file.ts";
import { copyAsUtf8, encodingOf } from "./encoding.ts";
import { schemaProblems } from "./schema_problems.ts";
import { copySource } from "./source.ts";
import { chunksOf, inBackground, integrityProblems, report, withCopy } from "./steps.ts";

/** Interval between progress reports while a worker thread writes the file. */
const POLL_MS = 100;

/** The source and settings of an import. See `ImportOptions`. */
interface Import extends ProgressOptions {
  readonly from: string;
  readonly appliedMigrations?: readonly string[] | undefined;
  readonly doubleQuotedStrings?: boolean | undefined;
}

/**
 * Writes and syncs the database as of a log index. Uses temporary files next to `path`.
 *
 * @returns The SHA-256 of the result. That of the source would not do, because a script can insert
 * other values on each member.
 * @throws BackupError `IMPORT` if the source is unusable.
 */
export async function writeImported(path: string, index: number, options: Import): Promise<string> {
  const copy = `${path}-import`;
  try {
    await copySource(options.from, copy, options);
    await check(copy, options);
    const encoding = await withCopy(copy, (connection) => {
      addMetadata(connection, index, options);
      return encodingOf(connection);
    });
    if (encoding !== "UTF-8") await convert(copy, options);
    await rewrite(copy, path, options);
  } catch (cause) {
    options.signal?.throwIfAborted();
    const message = `cannot import ${options.from}: ${errorMessage(cause)}`;
    throw new BackupError("IMPORT", message, { cause });
  } finally {
    removeDatabase(copy);
  }
  const [sha256] = await Promise.all([hashOf(path, options), syncFile(path)]);
  return sha256;
}

/** Checks the copy rather than the result, because rewriting a corrupt file can hide lost rows. */
async function check(copy: string, options: Import): Promise<void> {
  const problems = await withCopy(copy, (connection) => {
    if (connection.prepare("PRAGMA table_info(_flaredb_state)").all().length > 0) {
      throw new Error(
        "it is a member's own database, which can lack acknowledged writes: import an export of it",
      );
    }
    return schemaProblems(connection, options.doubleQuotedStrings ?? false);
  });
  // The integrity check fails without an index's collation or function.
  const corruption = problems.length > 0 ? [] : integrityProblems(copy, options);
  const rowProblems = inBackground("checkRows", copy);
  // If one fails, the copy must not be deleted while the other thread reads it.
  await Promise.allSettled([corruption, rowProblems]);
  fail("it is corrupt. Repair a copy, such as with the sqlite3 shell's .recover", await corruption);
  problems.push(...await rowProblems);
  fail("these objects cannot be replicated. Change them in a copy, and import that", problems);
}

function fail(summary: string, problems: readonly string[]): void {
  if (problems.length > 0) throw new Error([`${summary}:`, ...problems].join("\n  "));
}

function addMetadata(connection: DatabaseSync, lastApplied: number, options: Import): void {
  // ANALYZE does nothing in a replicated database, so the statistics could never be updated.
  for (const version of [1, 2, 3, 4]) connection.exec(`DROP TABLE IF EXISTS sqlite_stat${version}`);
  // An export already has the table of migrations.
  for (const sql of METADATA_SCHEMA) connection.exec(sql.replace("TABLE", "TABLE IF NOT EXISTS"));
  // The integrity check has shown that this build computes the same index keys.
  const indexBuild = localBuild();
  new MetadataTables(connection).save({ lastApplied, timeMs: 0, lastWrite: "", indexBuild });
  for (const name of options.appliedMigrations ?? []) recordImportedMigration(connection, name);
}

async function convert(copy: string, options: ProgressOptions): Promise<void> {
  const converted = `${copy}-utf8`;
  const onStep = () => report(options, "convert", statSync(converted).size, statSync(copy).size);
  await withCopy(copy, (from) => withCopy(converted, (to) => copyAsUtf8(from, to, onStep)));
  renameSync(converted, copy);
}

async function rewrite(copy: string, path: string, options: ProgressOptions): Promise<void> {
  const { size } = statSync(copy);
  createPrivateDatabase(path);
  const rewriting = inBackground("rewriteFile", copy, path).then(() => true);
  try {
    while (!await Promise.race([rewriting, setTimeout(POLL_MS, false)])) {
      report(options, "import", statSync(path).size, size);
    }
  } finally {
    // The thread cannot be interrupted, and its files must not be deleted while it runs.
    await rewriting;
  }
  report(options, "import", size, size);
}

async function hashOf(path: string, options: ProgressOptions): Promise<string> {
  const hash = createHash("sha256");
  const { size } = statSync(path);
  let bytes = 0;
  for await (const chunk of chunksOf(path)) {
    hash.update(chunk);
    report(options, "verify", bytes += chunk.length, size);
  }
  return hash.digest("hex");
}
