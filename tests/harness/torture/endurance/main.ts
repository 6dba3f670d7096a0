/**
 * `deno task torture endurance`: long-running watch and compaction tests on real processes.
 *
 * @module
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Argument } from "commander";
import { integer, task } from "../../../../scripts/options.ts";
import { runCompactionEndurance } from "./compaction.ts";
import { watchThroughKills } from "./watch.ts";

async function main(): Promise<void> {
  const command = task("torture endurance")
    .description(
      "watch: a watcher sees each revision once, in order, while members are killed in turn.\n" +
        "compaction: a store of 10,000 keys stays within twice its size after the first minute.",
    )
    .addArgument(new Argument("<scenario>").choices(["watch", "compaction"]))
    .option("--puts <n>", "puts (default: 1000000 for watch, 10000000 for compaction)", integer(1))
    .parse();
  const [scenario] = command.args;
  const { puts = scenario === "watch" ? 1_000_000 : 10_000_000 } = command.opts();
  const directory = mkdtempSync(join(tmpdir(), "flaredb-endurance-"));
  const log = console.log;
  try {
    if (scenario === "compaction") {
      await runCompactionEndurance({ directory, revisions: puts, log });
    } else {
      const { revisions, kills } = await watchThroughKills({
        directory,
        puts,
        calmMs: 10_000,
        log,
      });
      log(`passed: ${revisions} revisions, each seen once and in order, through ${kills} kills`);
    }
  } catch (error) {
    console.error(`the data and logs are kept in ${directory}`);
    throw error;
  }
  rmSync(directory, { recursive: true, force: true });
}

await main();
