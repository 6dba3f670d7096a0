/**
 * Compares the SQLite log with appending the same bytes to a plain file, with as many syncs.
 *
 * @module
 */

import { closeSync, fdatasyncSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import type { RaftLogEntry } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage } from "../../../src/storage/sqlite/mod.ts";
import { withDirectory } from "../../../tests/harness/temporary_directory.ts";
import { compare, type Comparison, cpuTime, elapsedTime } from "./measure.ts";

const COMMAND = new Uint8Array(256).fill(0x61);

function entriesFrom(first: number, count: number): RaftLogEntry[] {
  return Array.from(
    { length: count },
    (_, at) => ({
      index: first + at,
      term: 1,
      type: "normal",
      command: COMMAND,
      context: undefined,
    }),
  );
}

/** Measures the log. */
export function benchLog(): Promise<Comparison[]> {
  return withDirectory(async (directory) => {
    const identity = { cluster: "bench", id: 1 };
    const storage = await SqliteNodeStorage.open({
      data: directory,
      ...identity,
    });
    const region = await storage.createRegion({ regionId: 1, peerId: 1 });
    const file = openSync(join(directory, "plain"), "w");
    const measured: Comparison[] = [];
    for (const [clock, batch] of [["time", 1], ["time", 64], ["CPU", 64]] as const) {
      const cost = clock === "time" ? elapsedTime : cpuTime;
      const bytes = new Uint8Array(COMMAND.length * batch);
      const append = async (times: number): Promise<void> => {
        for (let done = 0; done < times; done += batch) {
          const commitIndex = region.lastIndex();
          await region.append({
            entries: entriesFrom(commitIndex + 1, batch),
            hardState: { currentTerm: 1, votedFor: 1, commitIndex },
          });
        }
      };
      const appendPlain = (times: number): void => {
        for (let done = 0; done < times; done += batch) {
          writeSync(file, bytes);
          fdatasyncSync(file);
        }
      };
      const name = `log: append, ${batch} per sync${clock === "time" ? ", wall time" : ""}`;
      measured.push(await compare(name, cost(append), "append and fdatasync", cost(appendPlain)));
    }
    closeSync(file);
    await storage.close();
    return measured;
  });
}
