/**
 * Starts and queries the processes of `member.ts`.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { reservePorts } from "../../../tests/harness/reserved_ports.ts";
import { until } from "../../../tests/harness/wait.ts";
import type { RuntimeProgram } from "../cluster/cluster.ts";
import { JsonProcess } from "../json_process.ts";

const MEMBER = fileURLToPath(new URL("member.ts", import.meta.url));

/** Returns a member's command line, up to its ID. `flags` are passed to the runtime. */
export function memberCommand(
  { runtime: { name, path }, checkout }: { runtime: RuntimeProgram; checkout: string },
  flags: readonly string[] = [],
  program: string = MEMBER,
): string[] {
  // Deno resolves a checkout's dependencies through its configuration file.
  const run = name === "deno" ? ["run", "-A", "--config", join(checkout, "deno.json")] : [];
  return [path, ...run, ...flags, program, checkout];
}

/** Runs a new cluster. `command` starts a member, given its ID, directory and the addresses. */
export async function withMembers<Value>(
  command: readonly string[],
  parent: string,
  use: (members: readonly JsonProcess[]) => Promise<Value>,
): Promise<Value> {
  const directory = mkdtempSync(join(parent, "cluster-"));
  const addresses = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const members = ["1", "2", "3"].map((id) =>
    new JsonProcess([...command, id, join(directory, id), ...addresses])
  );
  try {
    return await use(members);
  } finally {
    await Promise.all(members.map((member) => member.kill()));
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Waits until a member leads, and returns it. */
export function leaderOf(members: readonly JsonProcess[]): Promise<JsonProcess> {
  return until("a leader", async () => {
    const isLeader = await Promise.all(members.map((member) => member.call<boolean>(null)));
    return members[isLeader.indexOf(true)];
  });
}
