/**
 * Copies the documentation, the examples and the `.proto` files into the package.
 *
 * @module
 */

import { copyFileSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

const DIRECTORIES = ["docs", "examples", "proto"];
const PAGES = ["README.md", "LICENSE", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];

/** Returns the paths of the copied files, which are the same in the project and the package. */
export function documents(): string[] {
  const nested = DIRECTORIES.flatMap((directory) =>
    readdirSync(join(PROJECT_ROOT, directory), { recursive: true, encoding: "utf8" })
      .map((path) => `${directory}/${path.replaceAll("\\", "/")}`)
  );
  return [...PAGES, ...nested.filter((path) => statSync(join(PROJECT_ROOT, path)).isFile())].sort();
}

/** Copies the files and returns their paths. A link that leaves the package becomes plain text. */
export function copyDocuments(directory: string): string[] {
  const paths = documents();
  for (const path of paths) {
    const copy = join(directory, path);
    mkdirSync(dirname(copy), { recursive: true });
    if (!path.endsWith(".md")) {
      copyFileSync(join(PROJECT_ROOT, path), copy);
      continue;
    }
    const links = /\[([^\]]+)\]\((?!https?:)([^)#\s]+)[^)\s]*\)/g;
    const text = readSource(path).replace(links, (link, label, file) => {
      const target = posix.join(posix.dirname(path), file);
      return paths.some((copied) => `${copied}/`.startsWith(`${target}/`)) ? link : label;
    });
    writeFileSync(copy, text);
  }
  return paths;
}
