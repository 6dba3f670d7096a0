/**
 * The conformance runner's CLI: finds trace files, runs them and reports the results.
 *
 * @module
 */

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { CommanderError, Option } from "commander";
import { task } from "../../../../scripts/options.ts";
import { STORAGE_KINDS, type StorageKind } from "./disks.ts";
import { type BlockFailure, type FileResult, rewriteFile, runFile } from "./runner.ts";

/** Files to skip when searching a directory for traces. */
const OTHER_FILES = /(^\.|\.(md|ts)$)/;

/** The parsed command line. */
interface Request {
  readonly paths: readonly string[];
  readonly storage: StorageKind;
  readonly rewrite: boolean;
}

/** Prints a line of runner output. */
export type Print = (line: string) => void;

/**
 * Runs the CLI. Returns exit status 0 if every file passed, or 1 if a file failed, no trace was
 * found or the arguments are invalid.
 */
export async function main(parameters: readonly string[], print: Print): Promise<number> {
  try {
    const request = readRequest(parameters, print);
    const files = await findTraces(request.paths);
    if (files.length === 0) throw new Error(`no trace found in ${request.paths.join(", ")}`);
    return request.rewrite
      ? await rewriteAll(files, request.storage, print)
      : await runAll(files, request.storage, print);
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode;
    print(error instanceof Error ? error.message : String(error));
    return 1;
  }
}

function readRequest(parameters: readonly string[], print: Print): Request {
  const write = (text: string) => print(text.trimEnd());
  const command = task("compat conformance")
    .exitOverride().configureOutput({ writeOut: write, writeErr: write })
    .argument("<paths...>", "trace files or directories")
    .addOption(
      new Option("--storage <kind>", "log storage").choices(STORAGE_KINDS).default("memory"),
    )
    .option("--rewrite", "replace the expected output with the actual output", false)
    .parse(parameters, { from: "user" });
  return { ...command.opts<Omit<Request, "paths">>(), paths: command.args };
}

/**
 * Expands `paths` to a list of unique trace files. Directories are searched recursively in sorted
 * order, skipping `.md`, `.ts` and hidden files.
 *
 * @throws Error if a path does not exist.
 */
export async function findTraces(paths: readonly string[]): Promise<string[]> {
  const files = new Set<string>();
  for (const path of paths) {
    if ((await stat(path)).isDirectory()) await collect(path, files);
    else files.add(path);
  }
  return [...files];
}

async function collect(directory: string, files: Set<string>): Promise<void> {
  for (const name of (await readdir(directory)).sort()) {
    if (OTHER_FILES.test(name)) continue;
    const path = join(directory, name);
    const found = await stat(path);
    if (found.isDirectory()) await collect(path, files);
    else if (found.isFile()) files.add(path);
  }
}

async function runAll(files: readonly string[], storage: StorageKind, print: Print) {
  let failed = 0;
  for (const file of files) {
    const result = await runFile(file, storage);
    if (result.failures.length > 0) failed++;
    report(result, print);
  }
  print(`${files.length - failed} passed, ${failed} failed`);
  return failed > 0 ? 1 : 0;
}

function report({ file, failures }: FileResult, print: Print): void {
  for (const failure of failures) print(describeFailure(file, failure));
}

/** Formats a failed block's location, expected output and actual output. */
export function describeFailure(file: string, failure: BlockFailure): string {
  const { line, differsAtLine, commandLine, expected, actual } = failure;
  return `${file}:${line}: ${commandLine}\n` +
    `${file}:${differsAtLine}: the first difference\n` +
    `expected:\n${expected}actual:\n${actual}`;
}

/** Rewrites each file's expected output. Files that fail are reported and left unchanged. */
async function rewriteAll(files: readonly string[], storage: StorageKind, print: Print) {
  let failed = 0;
  for (const file of files) {
    try {
      const changed = await rewriteFile(file, storage);
      if (changed > 0) print(`${file}: ${changed} blocks rewritten`);
    } catch (error) {
      failed++;
      if (error instanceof CommanderError) return error.exitCode;
      print(error instanceof Error ? error.message : String(error));
    }
  }
  return failed > 0 ? 1 : 0;
}
