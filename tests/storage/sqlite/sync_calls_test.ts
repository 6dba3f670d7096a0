/** Tests what the log syncs and on which threads, by tracing `sync_process.ts` with `strace`. */

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, realpathSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { commandOf, runProcess, straceMissing } from "../../harness/sweeps/sweep.ts";
import { fullTest } from "../../harness/tiers.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";

const OPTIONS = { timeout: 300_000, skip: straceMissing() };

/** Numbers of sync calls between open and close. */
interface Syncs {
  readonly eventLoop: number;
  /** Syncs of each file by other threads. */
  readonly database: number;
  readonly wal: number;
}

type Mode = "alone" | "external-checkpoint" | "bun-on-macos";

/** Runs the process. Returns its trace, and the line numbers of its two markers. */
async function traceProcess(mode: Mode, directory: string) {
  const trace = join(directory, "trace");
  const { code, errors } = await runProcess([
    "strace",
    ...["-f", "--seccomp-bpf", "-y", "-o", trace, "-e", "trace=fsync,fdatasync,openat"],
    ...commandOf("../../storage/sqlite/sync_process.ts", [mode, directory]),
  ]);
  assert.equal(code, 0, errors);
  const lines = readFileSync(trace, "latin1").split("\n");
  const [begin, end] = ["begin", "end"].map((marker) =>
    lines.findIndex((line) => line.includes(join(directory, marker)))
  );
  assert.ok(begin >= 0 && end > begin);
  return { lines, begin, end };
}

function countSyncs(mode: Mode): Promise<Syncs> {
  return withDirectory(async (directory) => {
    const { lines, begin, end } = await traceProcess(mode, directory);
    const eventLoopId = parseInt(lines[begin]);
    const syncs = lines.slice(begin, end).filter((line) => /^\d+ +f(data)?sync\(/.test(line));
    const others = syncs.filter((line) => parseInt(line) !== eventLoopId);
    return {
      eventLoop: syncs.length - others.length,
      database: others.filter((line) => line.includes("raft.db>")).length,
      wal: others.filter((line) => line.includes("raft.db-wal>")).length,
    };
  });
}

fullTest(
  "the event loop never syncs while the log is written and checkpointed",
  OPTIONS,
  async () => {
    const { eventLoop, database, wal } = await countSyncs("alone");
    assert.equal(eventLoop, 0);
    assert.ok(database >= 5, `${database} syncs of the database`);
    assert.ok(wal >= 40, `${wal} syncs of the WAL`);
  },
);

fullTest(
  "after an external checkpoint, the next two WAL resets sync the header",
  OPTIONS,
  async () => {
    // An ordinary transaction overwrites the reset frame, and a reset transaction then restores it.
    assert.equal((await countSyncs("external-checkpoint")).eventLoop, 2);
  },
);

fullTest("on Bun for macOS, SQLite syncs every transaction itself", OPTIONS, async () => {
  const { eventLoop, database } = await countSyncs("bun-on-macos");
  // Each checkpoint adds two syncs, of the WAL header and of the reset transaction.
  assert.ok(database >= 5 && eventLoop >= 40 + database, `${eventLoop} and ${database} syncs`);
});

fullTest(
  "a new log syncs the path to a directory that its caller created",
  OPTIONS,
  () =>
    withDirectory(async (temporary) => {
      const root = realpathSync(temporary);
      const data = join(root, "service", "data");
      const target = join(root, "volume", "data");
      for (const path of [dirname(data), target]) mkdirSync(path, { recursive: true });
      symlinkSync(target, data);
      const { lines, begin } = await traceProcess("alone", data);
      const synced = lines.slice(0, begin).map((line) => /fsync\(\d+<(.*?)>/.exec(line)?.[1]);
      const expected = [target, dirname(target), dirname(data), root];
      assert.deepEqual(expected.filter((path) => !synced.includes(path)), []);
    }),
);
