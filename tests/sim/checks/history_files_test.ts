import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseSimArguments, runOfSeed } from "../../harness/sim/arguments.ts";
import { oneRun } from "../../harness/sim/one_run.ts";
import {
  checkLinearizability,
  type HistoryOperation,
  KvModel,
  type Model,
} from "../../../src/sim/mod.ts";
import { historyFromJson } from "../../harness/sim/history_json.ts";
import { integrationTest } from "../../harness/tiers.ts";

/** Runs a seed and returns the histories it wrote, by file name. */
async function writtenHistories(seed: number): Promise<Map<string, HistoryOperation[]>> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-histories-"));
  try {
    const file = join(directory, "history.json");
    // Clients of two regions are mostly idle, so that the regions quiesce.
    const args = parseSimArguments(["--seed", String(seed), "--history", file, "--steps", "8000"]);
    assert.equal(await oneRun(runOfSeed(seed, args.options), args, () => {}), 0);
    return new Map(
      readdirSync(directory).sort().map((name) => {
        return [name, historyFromJson(readFileSync(join(directory, name), "utf8"))];
      }),
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
}

integrationTest(
  "each region's history is written to its own file and is linearizable",
  async () => {
    const histories = await writtenHistories(8);
    assert.deepEqual([...histories.keys()], ["history.json", "history.json.2"]);
    for (const [name, history] of histories) {
      assert.ok(history.length > 10, `${name} has ${history.length} operations`);
      const model = new KvModel() as unknown as Model;
      assert.equal(checkLinearizability(history, model).verdict, "linearizable", name);
    }
  },
);

integrationTest("a single region's history is written to one file", async () => {
  assert.deepEqual([...(await writtenHistories(5)).keys()], ["history.json"]);
});
