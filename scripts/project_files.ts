/**
 * Helpers for listing and reading the project's source files.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

/** Absolute path of the repository root. */
export const PROJECT_ROOT: string = fileURLToPath(new URL("..", import.meta.url)).replace(
  /[\\/]$/,
  "",
);

/** Lists the `.ts` files under a directory, as sorted paths relative to the project root. */
export function sourceFiles(directory: string): string[] {
  const names = readdirSync(join(PROJECT_ROOT, directory), {
    recursive: true,
    withFileTypes: true,
  });
  return names
    .filter((entry) => entry.isFile() && entry.name.endsWith(".ts"))
    .map((entry) =>
      relative(PROJECT_ROOT, join(entry.parentPath, entry.name)).replaceAll("\\", "/")
    )
    .sort();
}

/** Lists the existing files that git tracks, relative to the project root. */
export function trackedFiles(): string[] {
  return execFileSync("git", ["ls-files"], { cwd: PROJECT_ROOT, encoding: "utf8" })
    .trimEnd().split("\n").filter((path) => existsSync(join(PROJECT_ROOT, path)));
}

/** Reads a file relative to the project root. */
export function readSource(path: string): string {
  return readFileSync(join(PROJECT_ROOT, path), "utf8");
}

/** Prints a check's violations and exits: with 1 if there are any, otherwise with 0. */
export function conclude(subject: string, violations: readonly string[]): never {
  for (const violation of violations) console.error(violation);
  if (violations.length > 0) {
    console.error(`${subject}: ${violations.length} violations`);
    process.exit(1);
  }
  console.log(`${subject}: ok`);
  process.exit(0);
}
