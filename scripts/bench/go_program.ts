/**
 * The program in `go/`: the core of etcd-io/raft, and a load through etcd's client.
 *
 * @module
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildGo } from "../../tests/harness/compat/clients/programs.ts";

let built: { readonly path?: string } | undefined;

/** Its path, after it was built where it had to be; undefined, which is told once, where Go cannot. */
export function goProgram(): string | undefined {
  built ??= build();
  return built.path;
}

function build(): { readonly path?: string } {
  try {
    const folder = buildGo("bench", fileURLToPath(new URL("go", import.meta.url)));
    return { path: join(folder, "bench") };
  } catch (error) {
    console.error(`SKIPPED what is written in Go: ${(error as Error).message}`);
    return {};
  }
}
