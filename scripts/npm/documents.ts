/**
 * Copies the documentation, the examples and the `.proto` files into a package.
 *
 * @module
 */

import { copyFileSync, mkdirSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

const DIRECTORIES = ["docs", "examples", "proto"];
const PAGES = ["README.md", "LICENSE", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md"];
/** Screenshots are left out for their size. */
const OMITTED = /\.png$/;

const LINK = /!?\[([^\]]+)\]\((?!https?:)([^)#\s]+)[^)\s]*\)/g;
const IMAGE_TAG = /<img src="(?!https?:)([^"]+)"[^>]*>/g;
const PICTURE = /<picture>.*?<\/picture>\n*/gs;

/** Returns the paths of the copied files, which are the same in the project and the package. */
export function documents(): string[] {
  const nested = DIRECTORIES.flatMap((directory) =>
    readdirSync(join(PROJECT_ROOT, directory), { recursive: true, encoding: "utf8" })
      .map((path) => `${directory}/${path.replaceAll("\\", "/")}`)
  ).filter((path) => !OMITTED.test(path));
  return [...PAGES, ...nested.filter((path) => statSync(join(PROJECT_ROOT, path)).isFile())].sort();
}

/** Copies the files. A link that leaves the package becomes plain text. */
export function copyDocuments(directory: string): void {
  const paths = documents();
  for (const path of paths) {
    const copy = join(directory, path);
    mkdirSync(dirname(copy), { recursive: true });
    if (!path.endsWith(".md")) {
      copyFileSync(join(PROJECT_ROOT, path), copy);
      continue;
    }
    const unlessMissing = (link: string, file: string, label: string): string => {
      const target = posix.join(posix.dirname(path), file);
      return paths.some((copied) => `${copied}/`.startsWith(`${target}/`)) ? link : label;
    };
    const text = readSource(path)
      .replace(LINK, (link, label, file) => unlessMissing(link, file, label))
      .replace(PICTURE, "")
      .replace(IMAGE_TAG, (tag, file) => unlessMissing(tag, file, ""));
    writeFileSync(copy, text);
  }
}
