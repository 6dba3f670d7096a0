/** Checksums of directories. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

/** Returns the SHA-256 of each file, except SQLite's WAL indexes and empty files such as locks. */
export function checksumsOf(directory: string): Record<string, string> {
  const sums: Record<string, string> = {};
  for (const name of (readdirSync(directory, { recursive: true }) as string[]).sort()) {
    const path = join(directory, name);
    if (name.endsWith("-shm") || !statSync(path).isFile() || statSync(path).size === 0) continue;
    sums[name.replaceAll("\\", "/")] = createHash("sha256").update(readFileSync(path)).digest(
      "hex",
    );
  }
  return sums;
}
