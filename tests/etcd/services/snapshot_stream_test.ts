/** `Maintenance.Snapshot` and clients that take it slowly, or not at all. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import * as grpc from "@grpc/grpc-js";
import {
  checkServerOptions,
  type EtcdClient,
  type EtcdServerOptions,
} from "../../../src/etcd/mod.ts";
import { METHODS } from "../../../src/etcd/api/methods.ts";
import { SnapshotPace } from "../../../src/etcd/services/snapshot_deadline.ts";
import { SILENT_LOGGER } from "../../../src/raft/mod.ts";
import { until } from "../../process/support.ts";
import { LoopbackProxy } from "../../transport/loopback_proxy.ts";
import { fullTest } from "../../harness/tiers.ts";
import { withServer } from "../support.ts";
import { withReference } from "../oracle.ts";

const VALUE_BYTES = 64 * 1024;

/** Puts more than a connection takes without its client: `count` values of 64 KiB. */
async function fill(client: EtcdClient, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await client.put(`key-${at}`, new Uint8Array(VALUE_BYTES).fill(at));
  }
}

/** Asks for a snapshot, and reads none of it yet. */
async function withCall<T>(
  address: string,
  action: (call: grpc.ClientReadableStream<Uint8Array>) => Promise<T>,
): Promise<T> {
  const client = new grpc.Client(address, grpc.credentials.createInsecure(), {
    "grpc.use_local_subchannel_pool": 1,
  });
  const path = "/etcdserverpb.Maintenance/Snapshot";
  try {
    const call = client.makeServerStreamRequest(
      path,
      () => Buffer.alloc(0),
      (bytes) => METHODS.snapshot.response.decode(bytes).blob,
      {},
    );
    return await action(call);
  } finally {
    client.close();
  }
}

/** Reads all of it. */
async function readAll(call: AsyncIterable<Uint8Array>, restMs?: number): Promise<Buffer> {
  const blobs: Uint8Array[] = [];
  for await (const blob of call) {
    blobs.push(blob);
    if (restMs !== undefined) await setTimeout(restMs);
  }
  return Buffer.concat(blobs);
}

test("no bytes remain when only the checksum follows, which is a message of its own", () =>
  withReference(async (client, { address }) => {
    const responses = await client.collect("Maintenance/Snapshot");
    const left = responses.map(({ remainingBytes = "0" }) => remainingBytes !== "0");
    assert.deepEqual(left, [...Array(left.length - 2).fill(true), false, false]);
    await withCall(address, async (call) => {
      const blobs = await Array.fromAsync(call as AsyncIterable<Uint8Array>);
      assert.equal(blobs.at(-1)!.length, 32);
    });
  }));

test("a client that takes nothing of a snapshot any more is given up, and the store is free again", () => {
  const warnings: string[] = [];
  const logger = { ...SILENT_LOGGER, warn: (text: string) => void warnings.push(text) };
  return withServer(async ({ client, store, address }) => {
    await fill(client, 128);
    const proxy = await LoopbackProxy.start(address);
    try {
      await withCall(proxy.address, async (call) => {
        // As where the client was stopped: nothing reaches it any more, and it says nothing.
        proxy.backward.onBytes = () => {
          if (proxy.backward.bytes > VALUE_BYTES) proxy.backward.hold();
        };
        const read = readAll(call);
        await until("the client to be stopped", () => proxy.backward.isHeld);
        await client.put("meanwhile", "1");
        const warning = await until("a warning", () => warnings[0]);
        assert.match(
          warning,
          /^A snapshot for \S+ is given up at \d+ bytes: its client took nothing of it for 500 ms$/,
        );
        store.flush();
        assert.equal(store.durableIndex(), store.lastApplied(), "a checkpoint is complete");
        proxy.backward.onBytes = () => {};
        proxy.backward.release();
        await assert.rejects(read, {
          code: grpc.status.ABORTED,
          details: "the snapshot is given up: its client took nothing of it for 500 ms",
        });
        assert.equal(warnings.length, 1);
      });
    } finally {
      await proxy.close();
    }
  }, { snapshotStallMs: 500, logger });
});

fullTest(
  "a client that takes a snapshot slowly and steadily gets all of it",
  () =>
    withServer(async ({ client, address }) => {
      await fill(client, 128);
      await withCall(address, async (call) => {
        const startMs = performance.now();
        const backup = await readAll(call, 15);
        assert.ok(performance.now() - startMs > 1500, "it took longer than a client may stall");
        assert.ok(backup.length > 128 * VALUE_BYTES);
        const sum = createHash("sha256").update(backup.subarray(0, -32)).digest();
        assert.deepEqual(backup.subarray(-32), sum);
      });
    }, { snapshotStallMs: 1500 }),
);

test("how long a client may stall must be a positive integer that a timer can wait", () => {
  for (const snapshotStallMs of [0, -1, 1.5, Number.NaN, 2 ** 31]) {
    const options = { listen: "127.0.0.1:0", snapshotStallMs } as unknown as EtcdServerOptions;
    assert.throws(() => checkServerOptions(options), { code: "INVALID_CONFIG" });
  }
  const longest = { listen: "127.0.0.1:0", snapshotStallMs: 2 ** 31 - 1 };
  assert.equal(
    checkServerOptions(longest as unknown as EtcdServerOptions).snapshotStallMs,
    2 ** 31 - 1,
  );
});

fullTest(
  "two clients read snapshots at a time; a third is told to wait, until one has ended",
  () =>
    withServer(async ({ client, address }) => {
      await fill(client, 128);
      await withCall(address, (first) =>
        withCall(address, async (second) => {
          // Each has a part of it, and waits for its client.
          for (const call of [first, second]) {
            await new Promise((resolve) => call.once("data", resolve));
          }
          for (const call of [first, second]) call.pause();
          const third = () => withCall(address, (call) => readAll(call));
          await assert.rejects(third(), {
            code: grpc.status.RESOURCE_EXHAUSTED,
            details: "2 snapshots are read by clients already: try again later",
          });
          first.on("error", () => {});
          first.cancel();
          await until("room for another", () => third().then(() => true, () => false));
          second.on("error", () => {});
          second.cancel();
        }));
    }),
);

test("a client is given up that is slow over a minute, or for whom the log has grown too much", () => {
  const megabytes = (count: number) => count * 2 ** 20;
  let logBytes = megabytes(10);
  const pace = new SnapshotPace(() => logBytes, 0);
  assert.equal(pace.took(megabytes(1), 59_999), undefined);
  assert.equal(pace.took(megabytes(60), 60_000), undefined);
  logBytes = megabytes(256);
  assert.equal(pace.took(megabytes(61), 100_000), undefined);
  const slow = /^its client took 1023 KiB a second, which is less than 1024$/;
  assert.match(pace.took(megabytes(119.95), 120_000) ?? "", slow);
  logBytes++;
  assert.match(new SnapshotPace(() => 0, 0).took(0, 60_000) ?? "", /took 0 KiB/);
  const other = new SnapshotPace(() => logBytes, 0);
  assert.equal(other.took(megabytes(1), 1_000), undefined, "it was as long before");
  logBytes += megabytes(1);
  assert.equal(other.took(megabytes(1), 1_999), undefined);
  assert.match(other.took(megabytes(1), 2_000) ?? "", /^the write-ahead log grew to 257 MiB/);
});
