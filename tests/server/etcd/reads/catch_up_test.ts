/** Watches and serializable reads on a member that is behind, and watches with an invalid token. */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { CatchUp } from "../../../../src/server/etcd/reads/catch_up.ts";
import { encodeCommand, KvStore, putRequest } from "../../../../src/server/kv/mod.ts";
import { TimedOutError } from "../../../../src/node/mod.ts";
import { type Plain, ReferenceClient } from "../reference_client.ts";
import { type Served, type SingleNode, withServer } from "../support.ts";
import { withUsers } from "../users.ts";

/** Returns the responses to watch requests on one stream. */
async function create(address: string, requests: Plain[], token?: string): Promise<Plain[]> {
  const client = new ReferenceClient(address, token);
  try {
    const stream = client.stream("Watch/Watch");
    const responses: Plain[] = [];
    for (const createRequest of requests) {
      stream.send({ createRequest });
      responses.push(await stream.next());
    }
    stream.cancel();
    return responses;
  } finally {
    client.close();
  }
}

/** Makes the node a follower that applies one write only at its next read barrier. */
function lag({ node }: Served): void {
  node.leaderNodeId = 1;
  node.read = async () => {
    await node.propose(encodeCommand("put", putRequest({ key: Uint8Array.of(1) })));
  };
}

test("a watch from a future revision is told the store's revision", () =>
  withServer(async ({ address, client }) => {
    const [{ header }] = await create(address, [{ key: "a", startRevision: 1000 }]);
    assert.equal(Number(header.revision), 1);
    const watch = client.watch("a", { startRevision: 1000 });
    assert.equal(await watch.created, 999);
    watch.end();
  }));

test("a follower catches up before the first watch of a stream", () =>
  withServer(async (served) => {
    lag(served);
    const responses = await create(served.address, [{ key: "a" }, { key: "b" }]);
    assert.deepEqual(responses.map(({ header }) => Number(header.revision)), [2, 2]);
  }));

test("a follower that cannot reach its leader still creates a watch", () =>
  withServer(async ({ address, node }) => {
    node.leaderNodeId = 1;
    node.failure = new TimedOutError("read", false);
    const [{ created, canceled }] = await create(address, [{ key: "a" }]);
    assert.ok(created && !canceled);
  }));

test("a member serves no local state until it has applied the log that it started with", () => {
  let node: SingleNode;
  const status = { lastIndex: 5, lastApplied: 4 };
  return withServer(async ({ address, client, node: own, store }) => {
    node = own;
    node.failure = new TimedOutError("read", false);
    await assert.rejects(client.get("a", { serializable: true, timeoutMs: 200 }));
    await assert.rejects(create(address, [{ key: "a" }]), { code: 14 });
    status.lastApplied = 5;
    await client.get("a", { serializable: true });
    assert.equal(
      Number((await create(address, [{ key: "a" }]))[0].header.revision),
      store.revision,
    );
  }, {
    node: {
      propose: (command) => node.propose(command),
      read: () => node.read(),
      request: () => node.request(),
      logEntries: () => [],
      serveRequests() {},
      status: () => (
        { nodeId: 2, peerId: 2, leaderNodeId: 1, term: 3, commitIndex: 4, learners: [], ...status }
      ),
    },
  });
});

test("a read barrier ends the recovery of a member whose log was truncated", () =>
  withServer(async ({ node }) => {
    const status = () => ({ ...node.status(), lastIndex: 5 });
    const catchUp = new CatchUp(
      { read: () => node.read(), status },
      { recoveryIndex: Infinity },
      1_000,
    );
    assert.equal(catchUp.isRecovered, false);
    await catchUp.refresh();
    assert.equal(catchUp.isRecovered, true);
  }));

test("only a store that was closed after its recovery is served without a leader", () =>
  withServer(async ({ client, node, store }) => {
    await client.put("a", "1");
    const status = () => ({ ...node.status(), lastIndex: node.status().lastApplied + 1 });
    const restart = (directory: string): boolean => {
      const reopened = KvStore.open({ directory });
      const { isRecovered } = new CatchUp({ read: () => node.read(), status }, reopened, 1_000);
      reopened.close();
      return isRecovered;
    };
    store.close();
    const directory = dirname(store.path);
    assert.deepEqual([restart(directory), restart(directory)], [true, true]);

    // A crash leaves the files of an open store. A later clean stop must not hide it.
    const crashed = join(directory, "crashed");
    const running = KvStore.open({ directory });
    mkdirSync(crashed);
    for (const name of readdirSync(directory).filter((name) => name !== "crashed")) {
      copyFileSync(join(directory, name), join(crashed, name));
    }
    running.close();
    assert.deepEqual([restart(crashed), restart(crashed)], [false, false]);
  }));

test("a watch stream without a valid login is ended, and an idle user's is not", () =>
  withUsers({}, async ({ address, as }) => {
    const user = as("root").stream("Watch/Watch");
    user.send({ progressRequest: {} });
    for (const token of [undefined, "expired"]) {
      const client = new ReferenceClient(address, token);
      const ended = client.stream("Watch/Watch").next();
      await assert.rejects(ended, { code: 14, text: /no valid login/ }).finally(() =>
        client.close()
      );
    }
    user.send({ createRequest: { key: "a" } });
    assert.ok((await user.next()).created);
    user.cancel();
  }, { watchProgressMs: 100 }));

test("an invalid token cancels each watch and leaves the stream open", () =>
  withUsers({}, async ({ address }) => {
    const responses = await create(address, [{ key: "a" }, { key: "b" }], "expired");
    for (const { watchId, created, canceled, cancelReason } of responses) {
      assert.deepEqual([watchId, created, canceled, cancelReason], [
        ...["-1", true, true],
        "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token",
      ]);
    }
  }));
