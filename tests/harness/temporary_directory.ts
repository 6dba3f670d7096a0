/**
 * Temporary directories for tests.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** Creates a temporary directory. Call `remove` when done. */
export function temporaryDirectory(): { path: string; remove(): void } {
  const path = mkdtempSync(join(tmpdir(), "flaredb-test-"));
  return { path, remove: () => rmSync(path, { recursive: true, force: true }) };
}

/** Runs `work` with a new directory, which is removed afterwards. */
export async function withDirectory<T>(work: (path: string) => Promise<T> | T): Promise<T> {
  const directory = temporaryDirectory();
  try {
    return await work(directory.path);
  } finally {
    directory.remove();
  }
}
