/** `Maintenance.Snapshot` with slow and stalled clients. */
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
} from "../../../../src/server/etcd/mod.ts";
import { METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import { Slots, SnapshotMonitor } from "../../../../src/server/etcd/services/snapshot_deadline.ts";
import { SILENT_LOGGER } from "../../../../src/raft/mod.ts";
import { LoopbackProxy } from "../../../transport/loopback_proxy.ts";
import { fullTest } from "../../../harness/tiers.ts";
import { withServer } from "../support.ts";
import { withReference } from "../oracle.ts";
import { until } from "../../../harness/wait.ts";

const VALUE_BYTES = 64 * 1024;

/** Writes `count` values of 64 KiB, so that a snapshot exceeds the connection's buffers. */
async function fill(client: EtcdClient, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await client.put(`key-${at}`, new Uint8Array(VALUE_BYTES).fill(at));
  }
}

/** Requests a snapshot and passes the unread stream to `action`. */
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

/** Reads a whole snapshot, optionally pausing after each chunk. */
async function readAll(call: AsyncIterable<Uint8Array>, pauseMs?: number): Promise<Buffer> {
  const blobs: Uint8Array[] = [];
  for await (const blob of call) {
    blobs.push(blob);
    if (pauseMs !== undefined) await setTimeout(pauseMs);
  }
  return Buffer.concat(blobs);
}

test("remainingBytes reaches 0 just before the checksum, which is a separate message", () =>
  withReference(async (client, { address }) => {
    const responses = await client.collect("Maintenance/Snapshot");
    const left = responses.map(({ remainingBytes = "0" }) => remainingBytes !== "0");
    assert.deepEqual(left, [...Array(left.length - 2).fill(true), false, false]);
    await withCall(address, async (call) => {
      const blobs = await Array.fromAsync(call as AsyncIterable<Uint8Array>);
      assert.equal(blobs.at(-1)!.length, 32);
    });
  }));

test("a stalled snapshot stream is aborted and releases the store", () => {
  const warnings: string[] = [];
  const logger = { ...SILENT_LOGGER, warn: (text: string) => void warnings.push(text) };
  return withServer(async ({ client, store, address }) => {
    await fill(client, 128);
    const proxy = await LoopbackProxy.start(address);
    try {
      await withCall(proxy.address, async (call) => {
        // Simulate a suspended client, which neither receives nor sends.
        proxy.backward.onBytes = () => {
          if (proxy.backward.bytes > VALUE_BYTES) proxy.backward.hold();
        };
        const read = readAll(call);
        await until("the client to be stopped", () => proxy.backward.isHeld);
        await client.put("meanwhile", "1");
        const warning = await until("a warning", () => warnings[0]);
        assert.match(
          warning,
          /^aborted the snapshot for \S+ after \d+ bytes: the client read nothing for 500 ms$/,
        );
        store.flush();
        assert.equal(store.durableIndex(), store.lastApplied(), "a checkpoint is complete");
        proxy.backward.onBytes = () => {};
        proxy.backward.release();
        await assert.rejects(read, {
          code: grpc.status.ABORTED,
          details: "snapshot aborted: the client read nothing for 500 ms",
        });
        assert.equal(warnings.length, 1);
      });
    } finally {
      await proxy.close();
    }
  }, { snapshotStallMs: 500, logger });
});

fullTest(
  "a slow but steady client receives the whole snapshot",
  () =>
    withServer(async ({ client, address }) => {
      await fill(client, 128);
      await withCall(address, async (call) => {
        const startMs = performance.now();
        const backup = await readAll(call, 15);
        assert.ok(performance.now() - startMs > 1500, "the transfer outlasted the stall timeout");
        assert.ok(backup.length > 128 * VALUE_BYTES);
        const sum = createHash("sha256").update(backup.subarray(0, -32)).digest();
        assert.deepEqual(backup.subarray(-32), sum);
      });
    }, { snapshotStallMs: 1500 }),
);

test("snapshotStallMs must be a positive integer within the timer range", () => {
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
  "a third concurrent snapshot waits until another ends",
  () =>
    withServer(async ({ client, address }) => {
      await fill(client, 128);
      await withCall(address, (first) =>
        withCall(address, async (second) => {
          // Start both streams, then leave them blocked on backpressure.
          for (const call of [first, second]) {
            await new Promise((resolve) => call.once("data", resolve));
          }
          for (const call of [first, second]) call.pause();
          let isStarted = false;
          const third = withCall(address, async (call) => {
            const blobs: Uint8Array[] = [];
            for await (const blob of call) isStarted = blobs.push(blob) > 0;
            return Buffer.concat(blobs).length;
          });
          // These round trips would give an admitted snapshot time to start.
          for (let count = 0; count < 20; count++) await client.put("meanwhile", "1");
          assert.equal(isStarted, false);
          first.on("error", () => {});
          first.cancel();
          assert.ok(await third > 128 * VALUE_BYTES);
          second.on("error", () => {});
          second.cancel();
        }));
    }),
);

test("a snapshot is aborted if it is too slow while others are queued, or the write-ahead log grows too large", () => {
  const megabytes = (count: number) => count * 2 ** 20;
  let logBytes = megabytes(10);
  const monitor = new SnapshotMonitor(() => logBytes, 0);
  assert.equal(monitor.record(megabytes(1), 59_999, true), undefined);
  assert.equal(monitor.record(megabytes(60), 60_000, true), undefined);
  logBytes = megabytes(256);
  assert.equal(monitor.record(megabytes(61), 100_000, true), undefined);
  const slow = /^the client read 1023 KiB\/s, below the minimum of 1024 KiB\/s while other/;
  assert.match(monitor.record(megabytes(119.95), 120_000, true) ?? "", slow);
  logBytes++;
  assert.match(new SnapshotMonitor(() => 0, 0).record(0, 60_000, true) ?? "", /read 0 KiB/);
  const other = new SnapshotMonitor(() => logBytes, 0);
  assert.equal(
    other.record(megabytes(1), 1_000, true),
    undefined,
    "the log was already this large",
  );
  logBytes += megabytes(1);
  assert.equal(other.record(megabytes(1), 1_999, true), undefined);
  assert.match(
    other.record(megabytes(1), 2_000, true) ?? "",
    /^the write-ahead log grew to 257 MiB/,
  );
});

test("a slow snapshot continues if none is queued, up to the configured log size", () => {
  let logBytes = 0;
  const monitor = new SnapshotMonitor(() => logBytes, 0, { bytes: 2 ** 30, option: "--limit" });
  logBytes = 2 ** 30;
  assert.equal(monitor.record(1, 60_000, false), undefined);
  logBytes++;
  assert.match(monitor.record(2, 61_000, false) ?? "", /grew to 1024 MiB .* raise --limit$/);
});

test("a call that is cancelled in the queue neither takes a slot nor counts as queued", async () => {
  const slots = new Slots();
  const { signal } = new AbortController();
  const cancelled = new AbortController();
  const taken = [signal, signal, cancelled.signal].map((signal) => slots.take(signal));
  assert.equal(slots.isContended, true);
  cancelled.abort();
  assert.deepEqual([await Promise.all(taken), slots.isContended], [[true, true, false], false]);
  slots.release();
  assert.equal(await slots.take(signal), true);
});
