/**
 * The mutation runner: applies each mutant to a temporary copy of the sources and runs a detector
 * on that copy.
 *
 * @module
 */

import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PROJECT_ROOT, readSource } from "../../../scripts/project_files.ts";
import type { Mutant } from "./mutant.ts";

const COPIED = ["mod.ts", "src", "proto", "scripts", "tests/harness", "tests/raft", "package.json"];

/** Result of testing one mutant. */
export type Verdict =
  /** A check failed. `seeds` is the number of seeds that the simulator needed. */
  | { readonly kind: "killed"; readonly seeds?: number; readonly message: string }
  | { readonly kind: "survived" }
  /** The mutated sources do not run, so the mutant must be fixed. */
  | { readonly kind: "unusable"; readonly message: string };

/** Tests the copy of the project at `root`. */
export type Detector = (root: string, mutant: Mutant | undefined) => Promise<Verdict>;

/** Tests one mutant, or the unmodified sources if `mutant` is undefined. */
export async function runMutant(mutant: Mutant | undefined, detect: Detector): Promise<Verdict> {
  const root = mkdtempSync(join(tmpdir(), "flaredb-mutation-"));
  try {
    for (const path of COPIED) {
      cpSync(join(PROJECT_ROOT, path), join(root, path), { recursive: true });
    }
    symlinkSync(join(PROJECT_ROOT, "node_modules"), join(root, "node_modules"));
    writeFileSync(join(root, "deno.json"), `{"nodeModulesDir":"manual"}`);
    if (mutant !== undefined) writeFileSync(join(root, "src", mutant.file), mutatedSource(mutant));
    return await detect(root, mutant);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

/**
 * Tests mutants, `jobs` at a time, and prints a table row for each. Returns one line per surviving
 * or unusable mutant.
 */
export async function runMutants(
  mutants: readonly Mutant[],
  jobs: number,
  detect: Detector,
  print: (line: string) => void,
): Promise<string[]> {
  const waiting = [...mutants];
  const failures: string[] = [];
  const work = async (): Promise<void> => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const verdict = await runMutant(mutant, detect);
      print(rowOf(mutant, verdict));
      const failure = failureOf(mutant, verdict);
      if (failure !== undefined) failures.push(failure);
    }
  };
  print("| file | mutant | seeds | killed by |\n|---|---|---|---|");
  await Promise.all(Array.from({ length: jobs }, work));
  return failures;
}

function rowOf({ file, name }: Mutant, verdict: Verdict): string {
  const message = verdict.kind === "survived" ? "SURVIVED" : verdict.message.split("\n")[0];
  const result = verdict.kind === "unusable" ? `UNUSABLE: ${message}` : message;
  const seeds = verdict.kind === "killed" ? verdict.seeds ?? "-" : "-";
  return `| ${file} | ${name} | ${seeds} | ${result.slice(0, 150)} |`;
}

function failureOf({ file, name }: Mutant, verdict: Verdict): string | undefined {
  switch (verdict.kind) {
    case "killed":
      return undefined;
    case "survived":
      return `SURVIVED: ${file}: ${name}`;
    case "unusable":
      return `UNUSABLE: ${file}: ${name}: ${verdict.message}`;
  }
}

/** Throws unless names are unique and each search text occurs exactly once in its file. */
export function checkMutants(mutants: readonly Mutant[]): void {
  const names = new Set<string>();
  for (const mutant of mutants) {
    if (names.has(mutant.name)) throw new Error(`duplicate mutant name "${mutant.name}"`);
    names.add(mutant.name);
    mutatedSource(mutant);
  }
}

function mutatedSource({ name, file, search, replace }: Mutant): string {
  const source = readSource(`src/${file}`);
  const count = source.split(search).length - 1;
  if (count !== 1) {
    throw new Error(
      `cannot apply mutant "${name}": its text occurs ${count} times in ${file}:\n${search}`,
    );
  }
  return source.replace(search, () => replace);
}
