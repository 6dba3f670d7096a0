/**
 * Reads a database without modifying its files or directory. SQLite writes during WAL recovery, so
 * a database with a WAL is read from a temporary copy. A database without a WAL is opened as
 * immutable.
 *
 * @module
 */

import { constants, copyFileSync, existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Connection, whileConnected } from "../../../base/sqlite.ts";

/**
 * Runs `read` on the database at `path` without modifying it. There must be no concurrent writer.
 *
 * @param scratchDirectory Directory for a temporary copy of the database and its WAL, if needed.
 * Defaults to the system's temporary directory. The copy is a reflink where supported.
 */
export function withReadOnlyConnection<T>(
  path: string,
  read: (database: Connection) => T,
  scratchDirectory?: string,
): T {
  return withReadOnlyPath(
    path,
    (location) => whileConnected(location, { readOnly: true }, read),
    scratchDirectory,
  );
}

/**
 * Like {@linkcode withReadOnlyConnection}, but passes `use` a path or SQLite URI to open read-only,
 * instead of a connection.
 */
export function withReadOnlyPath<T>(
  path: string,
  use: (location: string | URL) => T,
  scratchDirectory: string = tmpdir(),
): T {
  const log = `${path}-wal`;
  if (!existsSync(log) || statSync(log).size === 0) return use(immutable(path));
  const copies = mkdtempSync(join(scratchDirectory, "flaredb-read-"));
  try {
    const copy = join(copies, basename(path));
    copyFileSync(path, copy, constants.COPYFILE_FICLONE);
    copyFileSync(log, `${copy}-wal`, constants.COPYFILE_FICLONE);
    return use(copy);
  } finally {
    rmSync(copies, { recursive: true, force: true });
  }
}

/** Returns an `immutable` URI, for which SQLite takes no locks and creates no auxiliary files. */
function immutable(path: string): URL {
  const url = pathToFileURL(path);
  url.searchParams.set("immutable", "1");
  return url;
}
