/** The requests that `deno task noisy:clients` plays are ones that a server takes, and it goes on. */

import assert from "node:assert/strict";
import { NOISES } from "../../scripts/bench/noisy_clients/noise.ts";
import { EtcdError } from "../../src/etcd/mod.ts";
import { withServer } from "../etcd/support.ts";
import { fullTest } from "../harness/tiers.ts";

fullTest(
  "a server answers or refuses the worst requests, and then serves others",
  () =>
    withServer(async ({ address, client }) => {
      await Promise.all(
        Array.from({ length: 300 }, (_, number) => client.put(`${number}`, "value")),
      );
      // The others last until their client ends. On a busy machine some take longer than a server waits.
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
