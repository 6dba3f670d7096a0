/** Tests the output of `examples/tenants`. */

import assert from "node:assert/strict";
import { main } from "../../examples/tenants/main.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";

fullTest("the tenants example moves a region under load", { timeout: 180_000 }, async () => {
  const lines: string[] = [];
  await main(await reservePorts(4), (line) => lines.push(line));
  assert.deepEqual(lines, [
    "regions per node: 75, 75, 75, 75",
    "tenant 1 is on nodes 2, 3, 4",
    "deposits lost or repeated: 0",
    "replicas of tenant 2: 0",
  ]);
});
