/** Runs examples that import the `flaredb` package, which only Deno resolves in a checkout. */
import { existsSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { entryPoints, packages } from "../../scripts/npm/manifest.ts";
import { PROJECT_ROOT, readSource } from "../../scripts/project_files.ts";

/**
 * Returns the absolute path of an example's main module. On Node and Bun, that is a copy in
 * `directory` that imports each module by URL.
 */
export function runnableExample(path: string, directory: string): string {
  if (process.versions.deno !== undefined) return join(PROJECT_ROOT, path);
  const copy = join(directory, "main.mts");
  if (existsSync(copy)) return copy;
  const sources = new Map(packages().flatMap((it) => entryPoints(it)));
  const text = readSource(path).replace(/from "(?!node:)(.+)"/g, (_, specifier) => {
    const source = sources.get(specifier) ?? join(dirname(path), specifier);
    return `from "${pathToFileURL(join(PROJECT_ROOT, source))}"`;
  });
  writeFileSync(copy, text);
  return copy;
}
