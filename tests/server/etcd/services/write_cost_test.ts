import assert from "node:assert/strict";
import { test } from "node:test";
import {
  COSTLY_WRITES_MAX,
  isCostly,
  storedBytes,
} from "../../../../src/server/etcd/services/write_cost.ts";
import {
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  putRequest,
  type TxnOperation,
} from "../../../../src/server/kv/mod.ts";
import { withServer } from "../support.ts";
import { until } from "../../../harness/wait.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** A transaction that puts a key after comparing every key in a range. */
function comparing(rangeEnd: string) {
  const [target, result] = [CompareTarget.version, CompareResult.greater];
  const compare = [{ key: bytes("a"), rangeEnd: bytes(rangeEnd), target, result, operand: 0 }];
  const put = { kind: "put", request: putRequest({ key: bytes("z") }) } as const;
  return { compare, success: [put], failure: [] };
}

test("range-comparing transactions have limited concurrency, and other writes bypass them", () =>
  withServer(async ({ client, node }) => {
    await client.put("a", "1");
    const propose = node.propose.bind(node);
    const held: (() => void)[] = [];
    node.propose = async (command, options) => {
      await new Promise<void>((resolve) => held.push(resolve));
      return await propose(command, options);
    };
    const count = COSTLY_WRITES_MAX + 3;
    const ranges = Array.from({ length: count }, () => client.txn(comparing("b")));
    // A transaction that times out in the queue is never proposed.
    const late = assert.rejects(client.txn(comparing("b"), { timeoutMs: 200 }));
    await until("the first range comparisons", () => held.length === COSTLY_WRITES_MAX);
    const single = client.txn(comparing(""));
    await until("the single-key comparison", () => held.length === COSTLY_WRITES_MAX + 1);
    await late;
    // The response to a later call proves that the cancellation has arrived.
    await client.status();
    let proposed = 0;
    await until("all proposals", () => {
      proposed += held.length;
      for (const go of held.splice(0)) go();
      return proposed === count + 1;
    });
    await single;
    assert.deepEqual(
      (await Promise.all(ranges)).map(({ succeeded }) => succeeded),
      Array(count).fill(true),
    );
  }));

test("range deletions and kept values are costly at any depth, and only puts use quota", () => {
  const key = bytes("a");
  const nested = (operation: TxnOperation): TxnOperation => ({
    kind: "txn",
    request: { compare: [], success: [], failure: [operation] },
  });
  const writes: TxnOperation[] = [
    { kind: "put", request: putRequest({ key }) },
    { kind: "put", request: putRequest({ key, ignoreValue: true }) },
    { kind: "delete-range", request: deleteRangeRequest({ key }) },
    { kind: "delete-range", request: deleteRangeRequest({ key, rangeEnd: bytes("b") }) },
  ];
  for (const all of [writes, writes.map(nested).map(nested)]) {
    assert.deepEqual(all.map(isCostly), [false, true, false, true]);
    assert.deepEqual(all.map((write) => storedBytes(write, { valueBytes: () => 1000 }, 2000)), [
      257,
      1257,
      0,
      0,
    ]);
  }
});

test("ignoreValueBytesMax limits a transaction, and the error names the option", () =>
  withServer(async ({ client, store }) => {
    const keeping = (...keys: string[]) => ({
      compare: [],
      success: keys.map((key): TxnOperation => ({
        kind: "put",
        request: putRequest({ key: bytes(key), ignoreValue: true }),
      })),
      failure: [],
    });
    for (const key of ["a", "b", "c"]) await client.put(key, "12345");
    await client.txn(keeping("a", "b"));
    const { revision } = store;
    await assert.rejects(client.txn(keeping("a", "b", "c")), /raise --max-ignore-value-bytes/);
    assert.equal(store.revision, revision);
  }, { ignoreValueBytesMax: 10 }));
