/**
 * Starts and queries the processes of `member.ts`.
 *
 * @module
 */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "../../../tests/harness/wait.ts";
import type { RuntimeProgram } from "../cluster/cluster.ts";
import type { JsonProcess } from "../json_process.ts";

const MEMBER = fileURLToPath(new URL("member.ts", import.meta.url));

/** Returns a member's command line, up to its ID. `flags` are passed to the runtime. */
export function memberCommand(
  { runtime: { name, path }, checkout }: { runtime: RuntimeProgram; checkout: string },
  flags: readonly string[] = [],
): string[] {
  // Deno resolves a checkout's dependencies through its configuration file.
  const run = name === "deno" ? ["run", "-A", "--config", join(checkout, "deno.json")] : [];
  return [path, ...run, ...flags, MEMBER, checkout];
}

/** Waits until a member leads, and returns it. */
export function leaderOf(members: readonly JsonProcess[]): Promise<JsonProcess> {
  return until("a leader", async () => {
    const isLeader = await Promise.all(members.map((member) => member.call<boolean>(null)));
    return members[isLeader.indexOf(true)];
  });
}
