/** The adapter for bidirectional streams. */

import type { Authenticator } from "../../../../src/server/etcd/auth/authenticator.ts";
import { duplexMethod } from "../../../../src/server/etcd/rpc/grpc_methods.ts";
import type { StreamCall } from "../../../../src/server/client_port/mod.ts";
import { garbageCollector } from "../../../harness/garbage_collector.ts";
import { until } from "../../../harness/wait.ts";
import { integrationTest } from "../../../harness/tiers.ts";

const STREAMS = 20;

integrationTest("idle streams do not retain their last request", async () => {
  const requests: WeakRef<Uint8Array>[] = [];
  const message = (bytes: Uint8Array) => void requests.push(new WeakRef(bytes));
  const handler = { message, drained() {}, halfClosed() {}, closed() {} };
  const method = duplexMethod(() => handler, {} as Authenticator);
  const idle: (() => void)[] = [];
  const done = new AbortController();
  const handled = Array.from({ length: STREAMS }, () => {
    const unread = [new Uint8Array(8)];
    const next = () =>
      unread.length > 0
        ? Promise.resolve({ done: false, value: unread.pop() })
        : new Promise((resolve) => idle.push(() => resolve({ done: true })));
    const call = { signal: done.signal, requests: { [Symbol.asyncIterator]: () => ({ next }) } };
    return method.handle(call as StreamCall<Uint8Array, Uint8Array>);
  });
  await until("idle streams", () => idle.length === STREAMS);
  const collect = garbageCollector();
  // Bun scans the stack conservatively, which may keep a few requests alive.
  await until(
    "the release of the requests",
    () => {
      collect("full");
      return requests.filter((request) => request.deref()).length < STREAMS / 2;
    },
    undefined,
    10,
  );
  done.abort();
  for (const end of idle) end();
  await Promise.all(handled);
});
