/** Detection of data divergence between members. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { CorruptionCheck } from "../../../src/etcd/member/corruption_check.ts";
import { memberIdOf } from "../../../src/etcd/mod.ts";
import type { CheckedServerOptions } from "../../../src/etcd/member/options.ts";
import { encodeCommand, KvStore, putRequest } from "../../../src/kv/mod.ts";
import { SingleNode } from "../support.ts";

/** Runs `action` with two members that apply the same commands. Member 2 is the leader. */
async function withMembers(
  action: (
    members: { store: KvStore; node: SingleNode; errors: string[] }[],
    check: () => Promise<void>,
  ) => Promise<void>,
): Promise<void> {
  const root = mkdtempSync(join(tmpdir(), "flaredb-data-check-"));
  const members = [1, 2].map((nodeId) => {
    const store = KvStore.open({ directory: join(root, String(nodeId)) });
    return { nodeId, store, node: new SingleNode(store), errors: [] as string[] };
  });
  const propose = async (command: Uint8Array) => {
    const [, result] = await Promise.all(members.map(({ node }) => node.propose(command)));
    return result!;
  };
  const checks = members.map(({ nodeId, store, node, errors }) => {
    const status = () => ({ ...node.status(), nodeId, leaderNodeId: 2 });
    const logger = { debug() {}, info() {}, warn() {}, error: (text: string) => errors.push(text) };
    const options = {
      node: { propose, status },
      store,
      logger,
      clusterId: "test",
      corruptCheckMs: 0,
    };
    return new CorruptionCheck(options as unknown as CheckedServerOptions);
  });
  try {
    for (const check of checks) check.start();
    await action(members, async () => {
      for (const check of checks) await check.tick();
      for (let tick = 0; tick < 20; tick++) await setImmediate();
    });
  } finally {
    for (const check of checks) check.stop();
    for (const { store } of members) store.close();
    rmSync(root, { recursive: true, force: true });
  }
}

test("only a member whose data differs from the leader's raises the CORRUPT alarm", () =>
  withMembers(async (members, check) => {
    const put = (value: string) =>
      encodeCommand("put", putRequest({ key: Buffer.from("a"), value: Buffer.from(value) }));
    for (const { node } of members) await node.propose(put("same"));
    await check();
    assert.deepEqual(members.map(({ store }) => store.alarms), [[], []]);
    await members[0]!.node.propose(put("one"));
    await members[1]!.node.propose(put("other"));
    await check();
    const alarm = { memberId: memberIdOf("test", 1), type: 2 };
    assert.deepEqual(members.map(({ store }) => store.alarms), [[alarm], [alarm]]);
    assert.match(members[0]!.errors.join(), /the KV hash at revision 3 differs from the leader's/);
    assert.deepEqual(members[1]!.errors, []);
    const outcome = await members[1]!.node.propose(put("more"));
    assert.equal(outcome.result.kind === "failure" && outcome.result.reason, "corrupt");
  }));
