/** Tests which threads sync the log, by tracing `sync_process.ts` with `strace`. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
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

function countSyncs(mode: "alone" | "external-checkpoint" | "bun-on-macos"): Promise<Syncs> {
  return withDirectory(async (directory) => {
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
