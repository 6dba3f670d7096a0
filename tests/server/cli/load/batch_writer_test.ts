/** Concurrency limit, ordering, retries and stall timeout of `flaredb load`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type BatchWriterOptions,
  initialLoadState,
  type LoadState,
  writeRecords,
} from "../../../../src/server/cli/load/batch_writer.ts";
import type { LoadRecord } from "../../../../src/server/cli/load/records.ts";
import { CommandFailedError } from "../../../../src/server/cli/common/errors.ts";
import {
  type EtcdClient,
  EtcdError,
  EtcdSession,
  GrpcStatus,
  type WriteOptions,
} from "../../../../src/server/etcd/client/mod.ts";

const UNAVAILABLE = new EtcdError({
  status: GrpcStatus.UNAVAILABLE,
  reason: "down",
  endpoint: "a:1",
  mayHaveTakenEffect: true,
  retryable: false,
});

async function* recordsOf(keys: string[]): AsyncGenerator<LoadRecord, void, void> {
  const bytes = (text: string) => new TextEncoder().encode(text);
  for (const [index, key] of keys.entries()) {
    yield { key: bytes(key), value: bytes(`${index}`), line: index + 1, inputBytes: index + 1 };
  }
}

const text = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

async function load(
  records: AsyncGenerator<LoadRecord>,
  put: (record: Pick<LoadRecord, "key" | "value">, attempt: number) => Promise<void>,
  options: Partial<BatchWriterOptions> = {},
): Promise<{ state: LoadState; acknowledged: string[]; failed: string[] }> {
  const state = initialLoadState();
  const acknowledged: string[] = [];
  const failed: string[] = [];
  const attempts = new Map<unknown, number>();
  const client = {
    put(key: Uint8Array, value: Uint8Array, { write }: WriteOptions) {
      attempts.set(write, (attempts.get(write) ?? -1) + 1);
      return put({ key, value }, attempts.get(write)!);
    },
  } as unknown as EtcdClient;
  await writeRecords(records, state, {
    inFlight: 4,
    stallTimeoutMs: 60_000,
    signal: new AbortController().signal,
    clients: [client],
    session: new EtcdSession(),
    acknowledged: ({ key }) => acknowledged.push(text(key)),
    failed: ({ key }) => failed.push(text(key)),
    ...options,
  });
  return { state, acknowledged, failed };
}

const nextTurn = () => new Promise((resolve) => setTimeout(resolve, 0));

const keys = Array.from({ length: 50 }, (_, index) => `key-${index}`);

test("all records are written within the concurrency limit", async () => {
  let inFlight = 0;
  let most = 0;
  const { state, acknowledged } = await load(recordsOf(keys), async () => {
    most = Math.max(most, ++inFlight);
    await nextTurn();
    inFlight -= 1;
  });
  assert.equal(most, 4);
  assert.deepEqual(acknowledged.sort(), [...keys].sort());
  assert.equal(state.acknowledged, 50);
  assert.equal(state.inputBytes, 50);
  assert.equal(state.failed + state.retried, 0);
});

test("writes to one key keep their order across retries", async () => {
  const written: string[] = [];
  await load(recordsOf(["a", "a", "b", "a"]), async ({ key, value }, attempt) => {
    await Promise.resolve();
    if (text(value) === "0" && attempt < 2) throw UNAVAILABLE;
    if (text(key) === "a") written.push(text(value));
  });
  assert.deepEqual(written, ["0", "1", "3"]);
});

test("transient failures are retried, and a permanent failure does not stop other writes", async () => {
  const { state, failed } = await load(
    recordsOf(keys),
    ({ key }, attempt) => {
      if (text(key) === "key-7") return Promise.reject(new Error("permanent"));
      return attempt === 0 && text(key) === "key-9"
        ? Promise.reject(UNAVAILABLE)
        : Promise.resolve();
    },
  );
  assert.deepEqual(failed, ["key-7"]);
  assert.equal(state.acknowledged, 49);
  assert.equal(state.retried, 1);
  assert.equal(state.stoppedBecause, undefined);
});

test("the load aborts if no write is acknowledged within the timeout", async () => {
  // No write fails before all four are in flight, because the timeout may already have passed.
  const allInFlight = Promise.withResolvers<void>();
  const { state, failed } = await load(
    recordsOf(keys),
    async ({ key }) => {
      if (text(key) === "key-3") allInFlight.resolve();
      await allInFlight.promise;
      throw UNAVAILABLE;
    },
    { stallTimeoutMs: 1 },
  );
  assert.equal(state.acknowledged, 0);
  assert.equal(failed.length, 4);
  assert.match(state.stoppedBecause ?? "", /^no write was acknowledged for \d+ s: a:1: down$/);
});

test("an interrupt stops the load", async () => {
  const controller = new AbortController();
  const { state } = await load(
    recordsOf(keys),
    ({ key }) => {
      if (text(key) === "key-5") controller.abort();
      return Promise.resolve();
    },
    { signal: controller.signal },
  );
  assert.ok(state.acknowledged >= 6 && state.acknowledged < 50);
  assert.equal(state.stoppedBecause, "interrupted");
});

test("input truncated by an interrupt is neither written nor reported as complete", async () => {
  const controller = new AbortController();
  async function* cut() {
    yield* recordsOf(["a"]);
    controller.abort();
    yield* recordsOf(["truncated"]);
  }
  const { state, acknowledged } = await load(cut(), async () => {}, { signal: controller.signal });
  assert.ok(!acknowledged.includes("truncated"));
  assert.equal(state.stoppedBecause, "interrupted");
});

test("an input error ends the load after the writes in flight", async () => {
  async function* broken() {
    yield* recordsOf(["a", "b"]);
    throw new CommandFailedError("line 3: the key is empty");
  }
  const acknowledged: string[] = [];
  await assert.rejects(
    load(broken(), () => Promise.resolve(), {
      acknowledged: ({ key }) => acknowledged.push(text(key)),
    }),
    /^CommandFailedError: line 3: the key is empty$/,
  );
  assert.deepEqual(acknowledged, ["a", "b"]);
});

test("a write whose acknowledgement callback throws counts as failed, not acknowledged", async () => {
  const { state, failed } = await load(recordsOf(["a", "b"]), () => Promise.resolve(), {
    acknowledged: ({ key }) => {
      if (text(key) === "a") throw new Error("disk full");
    },
  });
  assert.deepEqual(failed, ["a"]);
  assert.equal(state.acknowledged, 1);
  assert.equal(state.failed, 1);
});
