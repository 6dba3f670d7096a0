import assert from "node:assert/strict";
import { test } from "node:test";
import { EtcdError, EtcdSession } from "../../../../src/server/etcd/mod.ts";
import { writeExactlyOnce } from "../../../../src/server/etcd/client/exactly_once.ts";
import { GrpcStatus } from "../../../../src/transport/net/status.ts";

const LATE = new EtcdError({
  status: GrpcStatus.DEADLINE_EXCEEDED,
  reason: "late",
  endpoint: "127.0.0.1:1",
  mayHaveTakenEffect: false,
  retryable: false,
});

test("a write past its deadline uses a 1 ms timeout and reports the timeout", async () => {
  const deadlines: number[] = [];
  const late = (timeoutMs: number): Promise<never> => {
    deadlines.push(timeoutMs);
    return Promise.reject(LATE);
  };
  const calls = { open: late, plain: late, attempt: () => Promise.reject(LATE), moveOn: () => {} };
  const over = Date.now() - 1_000;
  const isLate = (error: unknown): boolean => error instanceof EtcdError && error.reason === "late";
  await assert.rejects(writeExactlyOnce(await new EtcdSession().begin(), over, calls), isLate);

  const withoutSessions = {
    ...calls,
    open: () => Promise.reject(new EtcdError({ ...LATE, status: GrpcStatus.UNIMPLEMENTED })),
  };
  const write = await new EtcdSession().begin();
  await assert.rejects(writeExactlyOnce(write, over, withoutSessions), isLate);
  assert.deepEqual(deadlines, [1, 1]);
});
