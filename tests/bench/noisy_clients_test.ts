/** Tests the clients and pass criteria of `deno task bench noisy-clients`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { NOISES } from "../../scripts/bench/noisy_clients/noise.ts";
import { holdLock } from "../../scripts/bench/noisy_clients/observe.ts";
import {
  documentedMib,
  type Report,
  violationsOf,
} from "../../scripts/bench/noisy_clients/report.ts";
import { BULK_PREFIX, enableAuth, fill, ROOT } from "../../scripts/bench/noisy_clients/setup.ts";
import { readSource } from "../../scripts/project_files.ts";
import { EtcdError } from "../../src/server/etcd/mod.ts";
import { withServer } from "../server/etcd/support.ts";
import { withClient } from "../harness/process_cluster.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";

fullTest(
  "a server serves or rejects expensive requests and stays available",
  () =>
    withServer(async ({ address, client }) => {
      await Promise.all(
        Array.from({ length: 300 }, (_, number) => client.put(`${number}`, "value")),
      );
      // On a busy machine, these requests may time out.
      for (const name of ["ranges", "sorted", "reads", "nested", "cancelled"]) {
        await Promise.all(Array.from({ length: 3 }, async () => {
          try {
            await NOISES[name]({
              client,
              endpoint: address,
              bulkKeys: 0,
              record() {},
              async hold() {},
            });
          } catch (error) {
            assert.ok(error instanceof EtcdError, name);
            assert.match(error.code, /^(RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED|UNAVAILABLE)$/, name);
          }
        }));
        await client.put("after", name);
      }
    }),
);

const LATENCIES = { requests: 1, errors: [], p50: 1, p99: 1, longest: 1 };
const PASSED: Report = {
  calm: LATENCIES,
  noisy: LATENCIES,
  elections: 0,
  locksLost: 0,
  peakMib: [100, 200],
  boundMib: 200,
  outcomes: {},
};

fullTest(
  "each misbehaving client reaches its scenario",
  () =>
    withServer(async ({ address: endpoint, client: anonymous }) => {
      const bulkKeys = 200;
      await fill(anonymous, BULK_PREFIX, bulkKeys);
      await enableAuth(anonymous);
      await withClient([endpoint], async (client) => {
        for (const name of ["frozen", "unread", "unauthenticated", "deletions", "deletions"]) {
          const seen: Record<string, number> = {};
          const record = (outcome: string) => seen[outcome] = 1;
          const hold = () => until("a response", () => Object.keys(seen).length > 0);
          await NOISES[name]({ client, endpoint, bulkKeys, record, hold });
          assert.deepEqual(violationsOf({ ...PASSED, outcomes: { [name]: seen } }), []);
        }
      }, { credentials: ROOT });
    }),
);

test("holdLock() reports a lock whose key is gone", () =>
  withServer(async ({ client }) => {
    const release = await holdLock(client, "lock");
    await client.delete("lock", { prefix: true });
    assert.equal(await release(), true);
  }));

test("documentedMib() sums the tuning guide's memory list", () => {
  assert.equal(documentedMib("- 1,000 MiB for clients\n- 8 MiB for each slow peer\n"), 1_016);
  assert.ok(documentedMib(readSource("docs/server/tuning.md")) > 0);
});

test("violationsOf() reports each failed criterion", () => {
  assert.deepEqual(violationsOf(PASSED), []);
  const cases: [Partial<Report>, RegExp][] = [
    [{ elections: 1 }, /term rose by 1/],
    [{ locksLost: 1 }, /locks were lost/],
    [{ peakMib: [100, 201] }, /peak RSS is 201/],
    [{ peakMib: [100, NaN] }, /peak RSS is NaN/],
    [{ noisy: { ...LATENCIES, p99: 1_000 } }, /p99 is 1000/],
    [{ noisy: { ...LATENCIES, errors: ["timeout"] } }, /requests failed; first: timeout/],
    [{ outcomes: { unauthenticated: { UNAUTHENTICATED: 1, OK: 1 } } }, /call succeeded/],
    [{ outcomes: { deletions: { UNAVAILABLE: 1 } } }, /"deletions" never received OK/],
  ];
  for (const [change, message] of cases) {
    assert.match(violationsOf({ ...PASSED, ...change }).join(), message);
  }
});
