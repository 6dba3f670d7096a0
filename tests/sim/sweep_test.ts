import assert from "node:assert/strict";
import { runSeeds } from "../harness/sim/seeds.ts";
import { Coverage, RARE_EVENTS, type SimulationOptions } from "../../src/sim/mod.ts";
import { fullTest, integrationTest } from "../harness/tiers.ts";

const SEEDS = 500;
/** Threshold for a coverage event to count as reliably reached by 500 seeds. */
const OFTEN = 20;

fullTest(
  "500 seeds of 3 and 5 nodes satisfy all invariants, averaging three elections each",
  async () => {
    const summary = await runSeeds(0, SEEDS, {});
    assert.deepEqual(summary.failed, []);
    assert.equal(summary.seeds, SEEDS);
    assert.equal(summary.undecided, 0);
    assert.ok(summary.events >= 2000 * SEEDS, `only ${summary.events} events`);
    const coverage = new Coverage();
    coverage.addAll(summary.coverage);
    assert.ok(coverage.get("elections") >= 3 * SEEDS, `${coverage.get("elections")} elections`);
    const reached = RARE_EVENTS.filter((event) => coverage.get(event) >= OFTEN).length;
    assert.ok(reached >= RARE_EVENTS.length * 0.8, `only ${reached} rare events reached often`);
    console.log(`${summary.events} events, ${coverage.get("elections")} elections`);
  },
);

/** Three nodes whose disks stall while the members are replaced one by one. */
const REPLACING: Partial<SimulationOptions> = {
  nodes: 3,
  regions: 1,
  steps: 2000,
  faults: {
    intervalUs: 12_000,
    weights: {
      "disk-stall": 4,
      "slow-machine": 1,
      "add-learner": 5,
      "promote": 1,
      "replace": 8,
      "remove": 1,
    },
  },
  environment: {
    checkpointPerMille: 900,
    thinkMaxUs: 15_000,
    delayMinUs: 300,
    diskMinUs: 200,
    diskMaxUs: 1_500,
    applyMaxUs: 3_000,
  },
};

/**
 * Seeds that once violated an invariant, with the cause. These are only smoke tests, because
 * simulator changes may have altered their scenarios. A mutant covers the bug of seed 671, and
 * `tests/node/membership/superseded_changes_test.ts` covers seed 80. The others were simulator
 * bugs.
 */
const REGRESSIONS: readonly (readonly [
  seed: number,
  what: string,
  options?: Partial<SimulationOptions>,
])[] = [
  [671, "a candidate that forgot its term was elected again in it"],
  [3177, "the final writes had no deadline and filled all members' queues"],
  [39113, "a check took the state machine of a new region to be behind the initial index"],
  [46369, "a forced election preempted the leader lease before all followers knew the leader"],
  [80, "a change superseded by a snapshot was reported as dropped", REPLACING],
  [196359, "only the removed leader knew of its removal, so the others waited for its vote", {
    steps: 2000,
  }],
  [175682, "a node that crashed in a nested turn continued the outer turn", {
    steps: 2000,
  }],
  [124649, "operators did not see a leader that was a learner and had lost its data", {
    steps: 2000,
  }],
  [4747, "a wiped pod that had not joined again counted as converged", {
    steps: 2000,
    nodes: 3,
    regions: 1,
    autoJoin: true,
  }],
  [1347, "the operator kept a removed pod that knew none of the current members", {
    steps: 3000,
    nodes: 3,
    regions: 1,
    autoJoin: true,
  }],
  // Bugs of the node.
  [14487, "a member kept requesting a snapshot after its rebuild had failed"],
  [16062, "a member refused a stored snapshot in which its rebuild was still running"],
];

for (const [seed, what, options] of REGRESSIONS) {
  integrationTest(`seed ${seed} passes: ${what}`, async () => {
    const { failed, undecided } = await runSeeds(seed, seed + 1, options ?? {});
    assert.deepEqual(failed, []);
    assert.equal(undecided, 0);
  });
}
