/**
 * Turns a snapshot of a `SqliteMachine`, and the log after it, into a plain SQLite file.
 *
 * @module
 */

import { setImmediate } from "node:timers/promises";
import { syncFile } from "../../../base/files.ts";
import type { ProgressOptions } from "../../../base/progress.ts";
import {
  BackupError,
  carriesCommand,
  decodeCommand,
  replayOffline,
  type SnapshotChunks,
} from "../../../node/mod.ts";
import type { RaftLogEntry } from "../../../raft/mod.ts";
import { GROUP_CODEC } from "../entries.ts";
import { IS_STANDALONE, SqliteMachine } from "../machine.ts";
import { integrityProblems, withCopy } from "./steps.ts";

/** SQL entries between two turns of the event loop, which a member in this process needs. */
const STEP_ENTRIES = 256;

/** A snapshot, and the committed entries that follow it. */
interface History {
  readonly index: number;
  readonly state: SnapshotChunks;
  readonly entries: AsyncIterable<readonly RaftLogEntry[]> | Iterable<readonly RaftLogEntry[]>;
}

/**
 * Writes, checks and syncs the database as of the last entry. Of the internal tables, it keeps only
 * that of the migrations. Leaves temporary files next to `path`.
 *
 * @throws BackupError `BACKUP` if the database is corrupt.
 * @throws BackupError `LOG_UNUSABLE` if a write comes from another SQLite build than this runtime's
 * and `compatibleBuilds`.
 */
export async function writePlainFile(
  path: string,
  { index, state, entries }: History,
  options: ProgressOptions & { readonly compatibleBuilds?: readonly string[] | undefined },
): Promise<void> {
  const { compatibleBuilds = [], signal } = options;
  const machine = new SqliteMachine({ path, compatibleBuilds, ...{ [IS_STANDALONE]: true } });
  try {
    await machine.restore(state, index);
    const steps = checkedSteps(entries, [machine.build, ...compatibleBuilds], signal);
    // SQL entries do not depend on the application's version.
    await replayOffline(machine, steps, () => 0);
  } finally {
    await machine.close();
  }
  await withCopy(path, (connection) => {
    connection.exec("DROP TABLE _flaredb_sessions; DROP TABLE _flaredb_state");
  });
  const problems = await integrityProblems(path, options);
  if (problems.length > 0) {
    throw new BackupError(
      "BACKUP",
      `the database is corrupt: ${problems[0]}: use another member, or an older backup`,
    );
  }
  await syncFile(path);
}

/** Yields the entries in short batches. Throws at a write that could have another result here. */
async function* checkedSteps(
  batches: History["entries"],
  builds: readonly string[],
  signal: AbortSignal | undefined,
): AsyncGenerator<RaftLogEntry[]> {
  for await (const batch of batches) {
    const step: RaftLogEntry[] = [];
    let count = 0;
    for (const entry of batch.filter(carriesCommand)) {
      const { index, command } = entry;
      const group = command.length === 0 ? [] : decodeCommand(GROUP_CODEC, command, index);
      const foreign = group.find((it) => it.statements.length > 0 && !builds.includes(it.build));
      if (foreign !== undefined) {
        throw new BackupError(
          "LOG_UNUSABLE",
          `the write at index ${index} was made on SQLite build ${foreign.build}, but this runtime ` +
            `has ${builds[0]}: use the service's runtime version, or list that build in ` +
            "compatibleBuilds if the writes behave the same on both",
        );
      }
      step.push(entry);
      count += group.length;
      if (count < STEP_ENTRIES) continue;
      count = 0;
      yield step.splice(0);
      await setImmediate();
      signal?.throwIfAborted();
    }
    yield step;
  }
}
