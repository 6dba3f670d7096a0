/** Tests of the operator who wipes disks, puts back older copies and restores single members. */

import assert from "node:assert/strict";
import { Coverage, type RareEvent, simulate } from "../../../src/sim/mod.ts";
import { fullTest } from "../../harness/tiers.ts";

const EVENTS: readonly RareEvent[] = [
  "older copies refused",
  "older copies needed for a majority",
  "clusters started from copies of different ages",
  "copies of a sole voter refused",
  "wiped added members refused",
  "wiped sole first members refused",
  "restored members refused",
  "second clusters behind a partition",
];

fullTest("clusters that began with one member recognize each kind of lost state", async () => {
  const coverage = new Coverage();
  const missed = () => EVENTS.filter((event) => coverage.get(event) === 0);
  for (let seed = 0; seed < 200 && missed().length > 0; seed++) {
    const result = await simulate({ seed, nodes: 1, regions: 1 + seed % 2, steps: 200 });
    assert.equal(result.violation, undefined, `seed ${seed}`);
    coverage.addAll(result.coverage);
  }
  assert.deepEqual(missed(), []);
});
