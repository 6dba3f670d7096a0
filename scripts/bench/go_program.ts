/**
 * Builds the program in `go/`: two clientv3 load generators.
 *
 * @module
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildGo } from "../../tests/harness/compat/clients/programs.ts";

let built: { readonly path?: string } | undefined;

/**
 * Builds the Go program once and returns its path. Warns and returns undefined if the build fails.
 */
export function goProgram(): string | undefined {
  built ??= build();
  return built.path;
}

function build(): { readonly path?: string } {
  try {
    const directory = buildGo("bench", fileURLToPath(new URL("go", import.meta.url)));
    return { path: join(directory, "bench") };
  } catch (error) {
    console.error(`SKIPPED the Go benchmarks: ${(error as Error).message}`);
    return {};
  }
}
