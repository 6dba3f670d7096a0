/** Runs programs that import the `flaredb` package, which only Deno resolves in a checkout. */
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { entryPoints, packages } from "../../scripts/npm/manifest.ts";
import { PROJECT_ROOT } from "../../scripts/project_files.ts";

/** Runtime flags for a program that may be outside the project. */
export const RUN_FLAGS: readonly string[] = process.versions.deno === undefined
  ? []
  : ["run", "-A", "--no-check", "--config", join(PROJECT_ROOT, "deno.json")];

/**
 * Returns the absolute path of an example's main module. On Node and Bun, that is in a copy of its
 * folder in `directory`.
 */
export function runnableExample(path: string, directory: string): string {
  if (process.versions.deno !== undefined) return join(PROJECT_ROOT, path);
  const copy = join(directory, "example");
  if (!existsSync(copy)) {
    cpSync(join(PROJECT_ROOT, dirname(path)), copy, { recursive: true });
    importByUrl(copy);
  }
  return join(copy, basename(path));
}

/** Rewrites the modules in a folder outside the project to import each package by URL. */
export function importByUrl(folder: string): void {
  const sources = new Map(packages().flatMap((it) => entryPoints(it)));
  const urlOf = (specifier: string) =>
    sources.has(specifier)
      ? pathToFileURL(join(PROJECT_ROOT, sources.get(specifier)!))
      : import.meta.resolve(specifier);
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module" }));
  for (const name of readdirSync(folder, { recursive: true, encoding: "utf8" })) {
    if (!name.endsWith(".ts")) continue;
    const text = readFileSync(join(folder, name), "utf8")
      .replace(/from "(?!node:|\.)(.+)"/g, (_, specifier) => `from "${urlOf(specifier)}"`);
    writeFileSync(join(folder, name), text);
  }
}
