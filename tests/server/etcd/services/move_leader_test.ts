import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type EtcdError,
  memberIdOf,
  type ReplicatedNode,
} from "../../../../src/server/etcd/mod.ts";
import { TimedOutError } from "../../../../src/node/mod.ts";
import { type Served, withServer } from "../support.ts";

/** Stubs `transferLeader` to record its targets and, optionally, to fail. */
function recordTransfers({ node }: Served, failure?: Error): number[] {
  const targets: number[] = [];
  (node as ReplicatedNode).transferLeader = (target) => {
    targets.push(Number(target));
    return failure === undefined ? Promise.resolve() : Promise.reject(failure);
  };
  return targets;
}

test("MoveLeader transfers leadership to the named member", () =>
  withServer(async (served) => {
    const targets = recordTransfers(served);
    await served.client.moveLeader(memberIdOf("test", 1));
    assert.deepEqual(targets, [1]);
  }));

test("MoveLeader rejects an unknown member", () =>
  withServer(async (served) => {
    const targets = recordTransfers(served);
    await assert.rejects(served.client.moveLeader(9n), {
      code: "FAILED_PRECONDITION",
      reason: "etcdserver: bad leader transferee",
    });
    assert.deepEqual(targets, []);
  }));

test("a timed-out leadership transfer sets mayHaveTakenEffect", () =>
  withServer(async (served) => {
    recordTransfers(served, new TimedOutError("transfer", true));
    await assert.rejects(served.client.moveLeader(memberIdOf("test", 1)), (error: EtcdError) => {
      assert.equal(error.reason, "etcdserver: request timed out");
      assert.equal(error.mayHaveTakenEffect, true);
      return true;
    });
  }));

test("MoveLeader returns UNIMPLEMENTED if the node cannot transfer leadership", () =>
  withServer(async ({ client }) => {
    await assert.rejects(client.moveLeader(memberIdOf("test", 1)), { code: "UNIMPLEMENTED" });
  }));
