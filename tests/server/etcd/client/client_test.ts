import assert from "node:assert/strict";
import { createServer } from "node:net";
import { test } from "node:test";
import { toEtcdError } from "../../../../src/server/etcd/client/endpoint.ts";
import { EtcdStatus } from "../../../../src/server/etcd/protocol/statuses.ts";
import { EtcdClient, type EtcdError } from "../../../../src/server/etcd/mod.ts";
import {
  CompareResult,
  CompareTarget,
  NO_BYTES,
  putRequest,
  rangeRequest,
} from "../../../../src/server/kv/mod.ts";
import { MembershipError, TimedOutError } from "../../../../src/node/contract/errors.ts";
import { withServer } from "../support.ts";

/** Returns an address that refuses connections. */
async function deadAddress(): Promise<string> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  await new Promise((resolve) => server.close(resolve));
  return `127.0.0.1:${port}`;
}

async function withClient<T>(
  endpoints: string[],
  action: (client: EtcdClient) => Promise<T>,
): Promise<T> {
  const client = new EtcdClient({ endpoints, timeoutMs: 10_000 });
  try {
    return await action(client);
  } finally {
    client.close();
  }
}

test("reads and writes fail over from an unreachable endpoint", () =>
  withServer(async ({ address }) =>
    withClient([await deadAddress(), address], async (client) => {
      await client.put("a", "1");
      const { kvs } = await client.get("a");
      assert.equal(new TextDecoder().decode(kvs[0]!.value), "1");
      assert.equal((await client.delete("", { prefix: true })).deleted, 1);
      assert.equal((await client.memberList()).members.length, 2);
    })
  ));

test("txn() executes the branch that its comparison selects and returns the results", () =>
  withServer(async ({ client }) => {
    const key = new TextEncoder().encode("a");
    const takeOver = {
      compare: [{
        result: CompareResult.equal,
        target: CompareTarget.create,
        key,
        rangeEnd: NO_BYTES,
        operand: 0,
      }],
      success: [{ kind: "put" as const, request: putRequest({ key, value: key }) }],
      failure: [{ kind: "range" as const, request: rangeRequest({ key }) }],
    };
    const [first, second] = [await client.txn(takeOver), await client.txn(takeOver)];
    assert.deepEqual([first.succeeded, second.succeeded], [true, false]);
    const [found] = second.responses;
    assert.ok(found?.kind === "range");
    assert.equal(found.response.kvs[0]?.modRevision, first.header.revision);
  }));

test("a write that was definitely rejected is retried on another endpoint", () =>
  withServer((first) =>
    withServer((second) =>
      withClient([first.address, second.address], async (client) => {
        first.node.failure = new MembershipError("DROPPED", "it was lost", false);
        await client.put("a", "1");
        assert.equal(first.store.revision, 1);
        assert.equal(second.store.revision, 2);
      })
    )
  ));

test("a write with an unknown outcome is not retried and sets mayHaveTakenEffect", () =>
  withServer((first) =>
    withServer((second) =>
      withClient([first.address, second.address], async (client) => {
        first.node.failure = new TimedOutError("proposal", true);
        await assert.rejects(client.put("a", "1"), (error: EtcdError) => {
          assert.equal(error.code, "UNAVAILABLE");
          assert.equal(error.reason, "etcdserver: request timed out");
          assert.equal(error.endpoint, first.address);
          assert.equal(error.mayHaveTakenEffect, true);
          assert.match(error.message, /may have taken effect/);
          return true;
        });
        assert.equal(second.store.revision, 1);
      })
    )
  ));

test("a read is retried on another endpoint after any UNAVAILABLE error", () =>
  withServer((first) =>
    withServer((second) =>
      withClient([first.address, second.address], async (client) => {
        await second.client.put("a", "1");
        first.node.failure = new TimedOutError("read", false);
        assert.equal((await client.get("a")).count, 1);
      })
    )
  ));

test("a call that names an endpoint does not fail over", () =>
  withServer(async ({ address }) => {
    const dead = await deadAddress();
    await withClient([dead, address], async (client) => {
      assert.equal((await client.status({ endpoint: address })).leaderNodeId, 2);
      await assert.rejects(client.status({ endpoint: dead, timeoutMs: 300 }), {
        code: "UNAVAILABLE",
        mayHaveTakenEffect: false,
      });
      await assert.rejects(client.status({ endpoint: "10.0.0.1:1" }), { code: "INVALID_CONFIG" });
    });
  }));

test("a write that reaches no endpoint fails with mayHaveTakenEffect false", async () => {
  await withClient([await deadAddress()], async (client) => {
    await assert.rejects(client.put("a", "1", { timeoutMs: 300 }), (error: EtcdError) => {
      assert.equal(error.mayHaveTakenEffect, false);
      return true;
    });
  });
});

test("invalid endpoints and deadlines are rejected", () => {
  for (const endpoints of [[], ["localhost"], ["ftp://a:1"], ["http://a"], [""]]) {
    assert.throws(() => new EtcdClient({ endpoints }), { code: "INVALID_CONFIG" });
  }
  assert.throws(() => new EtcdClient({ endpoints: ["a:1"], timeoutMs: 0 }), {
    code: "INVALID_CONFIG",
  });
});

test("close() cancels pending retries and later calls", async () => {
  const client = new EtcdClient({ endpoints: [await deadAddress()] });
  const trying = client.put("a", "1", { timeoutMs: 60_000 });
  const retried = assert.rejects(trying, { name: "EtcdError" });
  await new Promise((resolve) => setImmediate(resolve));
  client.close();
  await retried;
  await assert.rejects(client.get("a"), { code: "CANCELLED", mayHaveTakenEffect: false });
});

test("a write that fails with NOSPACE may have taken effect, as it can on etcd", () => {
  const exhausted = { status: 8, details: "", notProcessed: false, isResponse: true };
  const error = toEtcdError({ ...exhausted, details: EtcdStatus.noSpace.details }, "a:1", true);
  assert.deepEqual([error.mayHaveTakenEffect, error.retryable], [true, false]);
  assert.equal(toEtcdError(exhausted, "a:1", true).mayHaveTakenEffect, false);
});
