/** Tests that a server stays available under the requests of `deno task bench noisy-clients`. */

import assert from "node:assert/strict";
import { NOISES } from "../../scripts/bench/noisy_clients/noise.ts";
import { EtcdError } from "../../src/etcd/mod.ts";
import { withServer } from "../etcd/support.ts";
import { fullTest } from "../harness/tiers.ts";

fullTest(
  "a server serves or rejects expensive requests and stays available",
  () =>
    withServer(async ({ address, client }) => {
      await Promise.all(
        Array.from({ length: 300 }, (_, number) => client.put(`${number}`, "value")),
      );
      // The omitted clients run until they are closed. On a busy machine, these may time out.
      for (const name of ["ranges", "sorted", "reads", "nested", "cancelled"]) {
        await Promise.all(Array.from({ length: 3 }, async () => {
          try {
            await NOISES[name](client, address);
          } catch (error) {
            assert.ok(error instanceof EtcdError, name);
            assert.match(error.code, /^(RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED|UNAVAILABLE)$/, name);
          }
        }));
        await client.put("after", name);
      }
    }),
);
