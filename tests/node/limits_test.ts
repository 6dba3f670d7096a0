import assert from "node:assert/strict";
import { test } from "node:test";
import { checkLimits, Node, type PeerLimits } from "../../src/node/mod.ts";
import { INBOX_MESSAGES_MAX } from "../../src/node/region/inbox.ts";
import { MemorySnapshotStore } from "../../src/storage/memory_snapshots.ts";
import { createMessage } from "../../src/raft/mod.ts";
import { MemoryNodeStorage } from "../../src/storage/mod.ts";
import type { TransportHandler } from "../../src/transport/contract.ts";
import { MemoryNetwork } from "../../src/transport/mod.ts";
import { bootstrappedBy, ManualCluster } from "../harness/manual_cluster.ts";
import { ListMachine } from "../harness/list_machine.ts";
import { integrationTest } from "../harness/tiers.ts";

test("replica limits are positive integers with defaults", () => {
  const defaults = checkLimits();
  for (const name of Object.keys(defaults) as (keyof PeerLimits)[]) {
    assert.ok(defaults[name] >= 1, name);
    assert.equal(checkLimits({ [name]: 1 })[name], 1);
    for (const value of [0, -1, 1.5, Number.NaN, Infinity, 2 ** 53]) {
      assert.throws(() => checkLimits({ [name]: value }), { code: "INVALID_CONFIG" }, name);
    }
  }
  assert.equal(checkLimits({ pendingProposalsMax: 32_768 }).pendingProposalsMax, 32_768);
  const beyond = { pendingProposalsMax: 32_769 };
  assert.throws(() => checkLimits(beyond), { code: "INVALID_CONFIG" });
});

integrationTest(
  "a region's inbox holds 16,384 messages, and drops and counts the rest",
  async () => {
    const transport = new MemoryNetwork().transport(1);
    let handler: TransportHandler | undefined;
    const start = transport.start.bind(transport);
    transport.start = (given) => start(handler = given);
    const storage = new MemoryNodeStorage({ cluster: "limits", id: 1 });
    await storage.saveBootstrapRecord(bootstrappedBy(1, [1, 2]));
    const node = await Node.open({
      id: 1,
      storage,
      transport,
      regions: [{
        machine: new ListMachine(),
        members: [{ peerId: 1 }, { peerId: 2, address: "memory:1" }],
      }],
      tickMs: 60_000,
    });
    try {
      const message = createMessage({ type: "heartbeat-response", to: 1, from: 2, term: 1 });
      const batch = (count: number) => Array(count).fill({ regionId: 1, message });
      assert.equal(INBOX_MESSAGES_MAX, 16_384);
      handler!.receive(2, batch(16_384));
      assert.equal(node.status().nodeCounters.messagesOverflowed, 0);
      handler!.receive(2, batch(1));
      assert.equal(node.status().nodeCounters.messagesOverflowed, 1);
    } finally {
      await node.stop();
    }
  },
);

test("an in-memory snapshot has no size limit, which would stop log compaction", async () => {
  const metadata = { index: 2, term: 1 } as Parameters<MemorySnapshotStore["create"]>[1];
  const writer = await new MemorySnapshotStore().create(1, metadata);
  const part = new Uint8Array(1 << 20);
  for (let count = 0; count < 65; count++) await writer.write(part);
  assert.equal((await writer.seal()).bytes, 65 << 20);
});

test("appendBytesMax must stay below the transport's message limit", async () => {
  const node = { limits: { appendBytesMax: 16 * 1024 * 1024 + 1 } };
  await assert.rejects(ManualCluster.open({ node }), /limits.appendBytesMax/);
});
