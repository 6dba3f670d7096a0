/** Bounds on calls that wait for a login or a session. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  EtcdClient,
  type EtcdClientOptions,
  EtcdSession,
} from "../../../../src/server/etcd/mod.ts";
import { METHODS } from "../../../../src/server/etcd/protocol/methods.ts";
import { CallRejection } from "../../../../src/server/client_port/mod.ts";
import * as pb from "../../../../src/server/proto/generated/etcd.ts";
import { streaming, unary, withMethods } from "../../client_port/support.ts";

const SHARED_CALLS: [string, string, Partial<EtcdClientOptions>][] = [
  ["login", METHODS.authenticate.path, { credentials: { user: "ann", password: "secret" } }],
  ["session", METHODS.sessionOpen.path, { session: new EtcdSession() }],
];

for (const [name, path, options] of SHARED_CALLS) {
  test(`a call keeps its deadline while it waits for the ${name} of another call`, async () => {
    const started = Promise.withResolvers<void>();
    const methods = {
      [path]: unary(() => started.resolve()),
      [METHODS.put.path]: unary((_request, _call, respond) =>
        respond({ code: 3, details: "etcdserver: user name is empty" })
      ),
    };
    await withMethods(methods, async ({ address }) => {
      const client = new EtcdClient({ endpoints: [address], ...options });
      let hasSlowCallEnded = false;
      const slow = client.put("a", "1", { timeoutMs: 20_000 })
        .catch(() => hasSlowCallEnded = true);
      try {
        await started.promise;
        await assert.rejects(client.put("b", "1", { timeoutMs: 200 }), {
          code: "DEADLINE_EXCEEDED",
        });
        assert.equal(hasSlowCallEnded, false);
      } finally {
        client.close();
        await slow;
      }
    });
  });
}

test("a write with an invalid deadline releases its sequence number", async () => {
  const session = new EtcdSession();
  const client = new EtcdClient({ endpoints: ["127.0.0.1:1"], session });
  await assert.rejects(client.put("a", "1", { timeoutMs: 0.5 }), /must be a positive integer/);
  client.close();
  const next = (await (await session.begin()).position(() => Promise.resolve("id")))!;
  const first = (await (await new EtcdSession().begin()).position(() => Promise.resolve("id")))!;
  assert.equal(next.sequence - next.acknowledged, first.sequence - first.acknowledged);
});

test("a snapshot logs in again only once if the server rejects every token", async () => {
  let logins = 0;
  const methods = {
    [METHODS.authenticate.path]: unary((_request, _call, respond) =>
      respond(null, pb.AuthService.Authenticate.response.encode({ token: `${++logins}` }))
    ),
    [METHODS.snapshot.path]: streaming(() => {
      throw new CallRejection({ code: 16, details: "etcdserver: invalid auth token" });
    }),
  };
  await withMethods(methods, async ({ address }) => {
    const credentials = { user: "ann", password: "secret" };
    const client = new EtcdClient({ endpoints: [address], credentials });
    const first = client.snapshot().next().finally(() => client.close());
    await assert.rejects(first, { code: "UNAUTHENTICATED" });
    assert.equal(logins, 2);
  });
});
