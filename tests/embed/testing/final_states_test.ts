/** The comparison of the members when a `TestCluster` closes. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { json } from "../../../mod.ts";
import { TestCluster } from "../../../src/api/testing.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { integrationTest } from "../../harness/tiers.ts";

/** Applies one command, which has another effect on member 3, while that member is cut off. */
async function diverge(hasDigest: boolean, allowDivergence?: boolean) {
  const machine = ({ id }: { id: number }) => {
    let sum = 0;
    return {
      apply: () => void (sum += id === 3 ? 2 : 1),
      snapshot: () => json().encode(hasDigest ? 0 : sum),
      restore() {},
      ...(hasDigest && { digest: () => `${sum}` }),
    };
  };
  const cluster = await TestCluster.open({ machine, allowDivergence, logger: SILENT_LOGGER });
  cluster.partition([3]);
  await (await cluster.leader()).node.propose(Uint8Array.of(1), { timeoutMs: 60_000 });
  return cluster;
}

for (const kind of ["digest", "snapshot"]) {
  integrationTest(`close() fails if a member's ${kind} differs, and still cleans up`, async () => {
    const cluster = await diverge(kind === "digest");
    const { data } = cluster.member(1);
    await assert.rejects(cluster.close(), { code: "STATE_MACHINE", message: /1 and 3 differ/ });
    assert.deepEqual([cluster.members, existsSync(data)], [[], false]);
    await cluster.close();
  });
}

integrationTest("close() accepts different states with allowDivergence", async () => {
  await (await diverge(false, true)).close();
});
