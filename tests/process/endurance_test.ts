/** Short run of the watch endurance test. */

import assert from "node:assert/strict";
import { watchThroughKills } from "../harness/torture/endurance/watch.ts";
import { fullTest } from "../harness/tiers.ts";
import { withSandbox } from "./support.ts";

fullTest(
  "a watcher sees every revision once, in order, while each member is killed",
  () =>
    withSandbox(async ({ directory }) => {
      const run = { directory, puts: 100, calmMs: 0, log: () => {} };
      const { revisions, kills } = await watchThroughKills(run);
      assert.ok(revisions > 100 && kills >= 3, `${revisions} revisions, ${kills} kills`);
    }),
);
