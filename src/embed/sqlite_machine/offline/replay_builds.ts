/**
 * Keeps the first start after a restore from replaying writes on another SQLite build, which could
 * compute other values. The agreed build of a cluster does not suffice: a standalone database has
 * none. The restore cannot decide it either, because it may run on another runtime than the service.
 *
 * @module
 */

import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { PRIVATE_FILE_MODE, syncFile } from "../../../base/files.ts";
import { BackupError, carriesCommand, decodeCommand } from "../../../node/mod.ts";
import type { RaftLogEntry } from "../../../raft/mod.ts";
import { localBuild } from "../build.ts";
import { GROUP_CODEC } from "../entries.ts";

/** A file in the data directory, with one build per line. */
const BUILDS_FILE = "replay-builds";

/** Passes a restored log through, and then records the builds of its writes in `data`. */
export async function* recordReplayBuilds(
  data: string,
  batches: AsyncIterable<readonly RaftLogEntry[]>,
): AsyncGenerator<readonly RaftLogEntry[]> {
  const builds = new Set<string>();
  for await (const batch of batches) {
    for (const { index, command } of batch.filter(carriesCommand)) {
      if (command.length === 0) continue;
      for (const { statements, build } of decodeCommand(GROUP_CODEC, command, index)) {
        if (statements.length > 0) builds.add(build);
      }
    }
    yield batch;
  }
  if (builds.size === 0) return;
  const path = join(data, BUILDS_FILE);
  writeFileSync(path, [...builds].join("\n"), { mode: PRIVATE_FILE_MODE });
  await syncFile(path);
}

/**
 * Checks the recorded builds, and removes the record, which must not prevent a later upgrade.
 *
 * @throws BackupError `LOG_UNUSABLE` if one is neither this runtime's nor in `compatibleBuilds`.
 */
export function acceptReplayBuilds(data: string, compatibleBuilds: readonly string[] = []): void {
  const path = join(data, BUILDS_FILE);
  if (!existsSync(path)) return;
  const accepted = [localBuild()].concat(compatibleBuilds);
  const foreign = readFileSync(path, "utf8").split("\n").filter((it) => !accepted.includes(it));
  if (foreign.length === 0) return rmSync(path, { force: true });
  throw new BackupError(
    "LOG_UNUSABLE",
    `${data} was restored with writes of SQLite build ${foreign.join(" and ")}, but this runtime ` +
      `has ${
        accepted[0]
      }: start it once on the runtime version that made them, or list that build ` +
      "in compatibleBuilds if the writes behave the same on both",
  );
}
