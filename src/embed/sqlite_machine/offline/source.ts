/**
 * Makes a private database from the source of an import. SQLite never opens the source itself: even
 * a read-only connection writes to the `-shm` file, and cannot recover a hot journal.
 *
 * @module
 */

import { readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { createPrivateFile, readInto, withFile } from "../../../base/files.ts";
import type { ProgressOptions } from "../../../base/progress.ts";
import { loadDump } from "./dump.ts";
import { chunksOf, report, withCopy } from "./steps.ts";

const DATABASE_MAGIC = "SQLite format 3\0";
const BACKUP_MAGIC = "flarebak";
const STOP_IT = "stop the program that uses it, or import a copy from SQLite's VACUUM INTO";

/** Copies a database with its WAL or journal, or runs a dump. Throws if the source is in use. */
export async function copySource(
  source: string,
  target: string,
  options: ProgressOptions,
): Promise<void> {
  // SQLite keeps the side files next to the target of a symbolic link.
  const path = realpathSync(source);
  if (!statSync(path).isFile()) throw new Error("it is not a regular file");
  // This comes first, because closing the file would release this process's own locks on it.
  const user = lockHolder(path);
  if (user !== undefined) throw new Error(`it is in use by process ${user}: ${STOP_IT}`);
  const before = filesOf(path);
  const totalBytes = before.reduce((sum, { size }) => sum + size, 0);
  let bytes = 0;
  async function* read(suffix: string) {
    for await (const chunk of chunksOf(path + suffix)) {
      yield chunk;
      report(options, "read", bytes += chunk.length, totalBytes);
    }
  }
  const head = withFile(path, "r", (file) => readInto(file, new Uint8Array(16), 0));
  const magic = String.fromCharCode(...head);
  if (magic.startsWith(BACKUP_MAGIC)) throw new Error("it is a backup: restore it instead");
  if (magic === DATABASE_MAGIC) {
    for (const { suffix } of before) await writeFile(target + suffix, read(suffix));
  } else await withCopy(target, (connection) => loadDump(connection, read("")));
  if (JSON.stringify(filesOf(path)) !== JSON.stringify(before)) {
    throw new Error(`it changed while it was read: ${STOP_IT}`);
  }
}

/** Returns the files that hold a database's content, with the attributes that a write changes. */
function filesOf(path: string) {
  return ["", "-wal", "-journal"].flatMap((suffix) => {
    const stats = statSync(path + suffix, { throwIfNoEntry: false });
    return stats ? [{ suffix, size: stats.size, inode: stats.ino, timeMs: stats.mtimeMs }] : [];
  });
}

async function writeFile(path: string, chunks: AsyncIterable<Uint8Array>): Promise<void> {
  const file = await createPrivateFile(path);
  try {
    for await (const chunk of chunks) await file.writeFile(chunk);
  } finally {
    await file.close();
  }
}

/**
 * Returns a process that has locked the file, as every connection in WAL mode does. Only Linux
 * shows this without taking a lock, and only within one container.
 */
function lockHolder(path: string): string | undefined {
  const { dev, ino } = statSync(path);
  const isSource = (link: string): boolean => {
    const stats = attempt(() => statSync(link));
    return stats?.dev === dev && stats.ino === ino;
  };
  const locks = attempt(() => readFileSync("/proc/locks", "utf8")) ?? "";
  for (const [, pid, inode] of locks.matchAll(/ (\d+) \w+:\w+:(\d+) /g)) {
    if (Number(inode) !== ino) continue;
    // The listed device differs from that of `stat` on Btrfs and overlays, so compare open files.
    const descriptors = attempt(() => readdirSync(`/proc/${pid}/fd`));
    if (descriptors?.some((name) => isSource(`/proc/${pid}/fd/${name}`)) ?? true) return pid;
  }
  return undefined;
}

function attempt<Value>(read: () => Value): Value | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
