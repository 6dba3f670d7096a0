/**
 * Checks the public API, offline. The exported names must match the checked-in list.
 * `deno doc --lint` requires doc comments, and that each entry point exports the types in its
 * signatures. `deno publish --dry-run` requires explicit types.
 *
 * @module
 */

import { spawnSync } from "node:child_process";
import process from "node:process";
import { EXPORTS_LIST, exportsList } from "../generate/exports.ts";
import { packages } from "../npm/manifest.ts";
import { PROJECT_ROOT, readSource } from "../project_files.ts";

function run(args: readonly string[]): boolean {
  const { status, stdout, stderr } = spawnSync(process.execPath, [...args], {
    cwd: PROJECT_ROOT,
    encoding: "utf8",
    env: { ...process.env, NO_COLOR: "1" },
  });
  if (status !== 0) console.error(`deno ${args.join(" ")}\n${stdout}${stderr}`);
  return status === 0;
}

function listIsCurrent(): boolean {
  if (readSource(EXPORTS_LIST) === exportsList()) return true;
  console.error(`${EXPORTS_LIST} is out of date: run \`deno task generate exports\``);
  return false;
}

const modules = packages().flatMap(({ exports }) => Object.values(exports));
const good = [
  listIsCurrent(),
  ...modules.map((module) => run(["doc", "--quiet", "--lint", module])),
  run(["publish", "--quiet", "--dry-run", "--allow-dirty"]),
];
if (good.includes(false)) process.exit(1);
console.log("exports: ok");
