/** Tests of the cloned-disk fault. */

import assert from "node:assert/strict";
import { Coverage } from "../../../src/sim/mod.ts";
import { runSeeds } from "../../harness/sim/seeds.ts";
import { fullTest } from "../../harness/tiers.ts";

for (const options of [{ regions: 1 }, { regions: 2 }, { autoJoin: true }]) {
  fullTest(
    `no clone is accepted while its original responds: ${JSON.stringify(options)}`,
    async () => {
      const weights = { clone: 6, crash: 3, pause: 2, partition: 2 };
      const summary = await runSeeds(0, 12, { ...options, faults: { weights } });
      assert.deepEqual(summary.failed, []);
      const coverage = new Coverage();
      coverage.addAll(summary.coverage);
      const events = [
        "clones rejected",
        "clones rejected while the original is down",
        "clones taken for a move",
      ] as const;
      assert.deepEqual(events.filter((event) => coverage.get(event) === 0), []);
    },
  );
}
