/**
 * `deno task doc`: builds the API reference of both packages into `api-reference/`.
 *
 * `deno doc` names a module after its key in `exports`, and prints that name in import statements.
 * It therefore runs on a copy, with a `deno.json` whose keys are the full import paths.
 *
 * @module
 */

import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import process from "node:process";
import { entryPoints, packages } from "./npm/manifest.ts";
import { PROJECT_ROOT, readSource, sourceFiles } from "./project_files.ts";

const OUTPUT = join(PROJECT_ROOT, "api-reference");

/** A key of `exports` cannot contain `@`, so the scope has a placeholder during the build. */
const SCOPE = "@flaredb";
const PLACEHOLDER = "_at_flaredb";

/** A link to a source file in the temporary copy. */
const SOURCE_LINK = /<a\s[^>]*href="file:[^>]*>.*?<\/a>/gs;

/** Returns the first sentence of a file's module comment. */
function summary(source: string): string {
  const text = readSource(source).replaceAll(/^\/\*\*|\n \*/g, "");
  return /^.*?\.(?= )/.exec(text)![0].trim().replaceAll(/\{@linkcode (\w+)\}/g, "`$1`");
}

/** Returns a module whose comment is the front page: the entry points of each package. */
function frontPage(): string {
  const lines = packages().flatMap((built) => [
    `## ${built.name}`,
    built.description,
    ...entryPoints(built).map(([specifier, source]) =>
      `- [${specifier}](./${specifier}/index.html): ${summary(source)}`
    ),
    "",
  ]);
  const comment = ["API reference of both packages, by import path.", ...lines, "@module"];
  return `/**\n${comment.map((line) => ` * ${line}\n`).join("")} */`;
}

/** Copies the sources. `deno doc` would list `@internal` members as API, but omits `@ignore`. */
function copySources(directory: string): void {
  for (const path of ["mod.ts", ...sourceFiles("src")]) {
    fs.mkdirSync(dirname(join(directory, path)), { recursive: true });
    fs.writeFileSync(join(directory, path), readSource(path).replaceAll("@internal", "@ignore"));
  }
}

function runDenoDoc(directory: string): void {
  const exports: Record<string, string> = { ".": "./index.ts" };
  for (const [specifier, source] of packages().flatMap((built) => entryPoints(built))) {
    exports[`./${specifier.replace(SCOPE, PLACEHOLDER)}`] = source;
  }
  fs.writeFileSync(join(directory, "deno.json"), JSON.stringify({ exports }));
  fs.writeFileSync(join(directory, "index.ts"), frontPage());
  // `--quiet` hides a warning for each import of an npm package, whose types need no pages.
  const args = ["doc", "--quiet", "--html", "--name=FlareDB", `--output=${OUTPUT}`];
  execFileSync(process.execPath, [...args, ...Object.values(exports)], { cwd: directory });
}

function finishPages(): void {
  fs.renameSync(join(OUTPUT, PLACEHOLDER), join(OUTPUT, SCOPE));
  for (const name of fs.readdirSync(OUTPUT, { recursive: true, encoding: "utf8" })) {
    if (!/\.(html|js)$/.test(name)) continue;
    const text = fs.readFileSync(join(OUTPUT, name), "utf8");
    const finished = text.replaceAll(PLACEHOLDER, SCOPE).replaceAll(SOURCE_LINK, "");
    fs.writeFileSync(join(OUTPUT, name), finished);
  }
}

const directory = fs.mkdtempSync(join(tmpdir(), "api-reference-"));
try {
  fs.rmSync(OUTPUT, { recursive: true, force: true });
  copySources(directory);
  runDenoDoc(directory);
  finishPages();
  console.log(join(OUTPUT, "index.html"));
} finally {
  fs.rmSync(directory, { recursive: true });
}
