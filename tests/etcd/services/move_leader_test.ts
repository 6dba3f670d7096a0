import assert from "node:assert/strict";
import { test } from "node:test";
import { type EtcdError, memberIdOf, type ReplicatedNode } from "../../../src/etcd/mod.ts";
import { TimedOutError } from "../../../src/node/mod.ts";
import { type Served, withServer } from "../support.ts";

/** Records who is to lead, and fails with `failure` when there is one. */
function takeTransfers({ node }: Served, failure?: Error): number[] {
  const targets: number[] = [];
  (node as ReplicatedNode).transferLeader = (target) => {
    targets.push(target);
    return failure === undefined ? Promise.resolve() : Promise.reject(failure);
  };
  return targets;
}

test("leadership is handed to the member that is named", () =>
  withServer(async (served) => {
    const targets = takeTransfers(served);
    await served.client.moveLeader(memberIdOf("test", 1));
    assert.deepEqual(targets, [1]);
  }));

test("leadership is not handed to a stranger", () =>
  withServer(async (served) => {
    const targets = takeTransfers(served);
    await assert.rejects(served.client.moveLeader(9n), {
      code: "FAILED_PRECONDITION",
      reason: "etcdserver: bad leader transferee",
    });
    assert.deepEqual(targets, []);
  }));

test("a transfer of leadership that took too long may happen yet", () =>
  withServer(async (served) => {
    takeTransfers(served, new TimedOutError("transfer", true));
    await assert.rejects(served.client.moveLeader(memberIdOf("test", 1)), (error: EtcdError) => {
      assert.equal(error.reason, "etcdserver: request timed out");
      assert.equal(error.mayHaveTakenEffect, true);
      return true;
    });
  }));

test("a node that cannot hand leadership over says so", () =>
  withServer(async ({ client }) => {
    await assert.rejects(client.moveLeader(memberIdOf("test", 1)), { code: "UNIMPLEMENTED" });
  }));
