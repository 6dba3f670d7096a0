import assert from "node:assert/strict";
import { type EtcdClient, EtcdError } from "../../../../src/server/etcd/mod.ts";
import {
  CompareResult,
  CompareTarget,
  putRequest,
  rangeRequest,
  SortOrder,
  SortTarget,
  type TxnOperation,
} from "../../../../src/server/kv/mod.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { withServer } from "../support.ts";

const LONG = { timeoutMs: 120_000 };
const ALL = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };
const BY_VALUE = { sortTarget: SortTarget.value, sortOrder: SortOrder.descend };

function ranges(length: number): TxnOperation[] {
  return Array.from({ length }, () => ({ kind: "range", request: rangeRequest(ALL) }));
}

const REQUESTS: Record<string, (client: EtcdClient) => Promise<unknown>> = {
  ranges: (client) => client.range(rangeRequest(ALL)),
  sorted: (client) => client.range(rangeRequest({ ...ALL, ...BY_VALUE, limit: 1 })),
  reads: (client) => client.txn({ compare: [], success: ranges(128), failure: [] }),
  nested: (client) =>
    client.txn({
      compare: [{
        ...ALL,
        target: CompareTarget.version,
        result: CompareResult.greater,
        operand: 0,
      }],
      success: [
        { kind: "put", request: putRequest({ key: Uint8Array.of(1) }) },
        { kind: "txn", request: { compare: [], success: ranges(100), failure: [] } },
      ],
      failure: [],
    }),
  cancelled: (client) => client.range(rangeRequest(ALL), { timeoutMs: 50 }),
};

fullTest(
  "a server serves or rejects expensive requests and stays available",
  () =>
    withServer(async ({ client }) => {
      await Promise.all(
        Array.from({ length: 300 }, (_, key) => client.put(`${key}`, "value", LONG)),
      );
      for (const [name, send] of Object.entries(REQUESTS)) {
        for (
          const outcome of await Promise.allSettled([send(client), send(client), send(client)])
        ) {
          if (outcome.status === "fulfilled") continue;
          assert.ok(outcome.reason instanceof EtcdError, name);
          // On a busy machine, these requests may time out.
          assert.match(
            outcome.reason.code,
            /^(RESOURCE_EXHAUSTED|DEADLINE_EXCEEDED|UNAVAILABLE)$/,
            name,
          );
        }
        await client.put("after", name, LONG);
      }
    }),
);
