/** Exactly-once session writes over gRPC, including lost responses. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { mkdtempSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import {
  EtcdClient,
  type EtcdError,
  EtcdServer,
  EtcdSession,
  type SessionWrite,
} from "../../../../src/server/etcd/mod.ts";
import { hashPassword } from "../../../../src/server/etcd/auth/passwords.ts";
import {
  encodeCommand,
  type KvOutcome,
  KvStore,
  MEMBER,
  putRequest,
  rangeRequest,
  withCaller,
} from "../../../../src/server/kv/mod.ts";
import { Node, SESSION_WINDOW } from "../../../../src/node/mod.ts";
import { MemoryNodeStorage } from "../../../../src/storage/memory.ts";
import { SqliteNodeStorage } from "../../../../src/storage/sqlite/mod.ts";
import { MemoryNetwork } from "../../../../src/transport/mod.ts";
import { LOOPBACK, withServer } from "../support.ts";
import { until } from "../../../harness/wait.ts";
import { integrationTest } from "../../../harness/tiers.ts";

/** A single-member cluster with an in-memory Raft log, an on-disk store and a server. */
interface Member {
  readonly node: Node;
  readonly store: KvStore;
  readonly server: EtcdServer;
  readonly address: string;
}

async function withMember(body: (member: Member) => Promise<void>): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-sessions-"));
  const store = KvStore.open({ directory });
  const node = await Node.open<Uint8Array, KvOutcome>({
    id: 1,
    storage: new MemoryNodeStorage({ cluster: "sessions", id: 1 }),
    transport: new MemoryNetwork().transport(1),
    regions: [{ machine: store, members: [{ peerId: 1 }] }],
    tickMs: 10,
  });
  const server = new EtcdServer({
    node,
    store,
    clusterId: "sessions",
    members: () => [],
    ...LOOPBACK,
  });
  try {
    const address = await server.start();
    await body({ node, store, server, address });
  } finally {
    await server.close();
    await node.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

/** A TCP proxy that can drop the server's responses until its connections are cut. */
class Proxy {
  address = "";
  dropsResponses = false;
  readonly #sockets = new Set<Socket>();
  readonly #server: Server;

  constructor(target: string) {
    const port = Number(target.split(":")[1]);
    this.#server = createServer((client) => {
      const upstream = connect(port, "127.0.0.1");
      for (const socket of [client, upstream]) {
        this.#sockets.add(socket);
        socket.on("error", () => {});
        socket.on("close", () => this.#sockets.delete(socket));
      }
      client.on("data", (bytes) => upstream.write(bytes));
      client.on("close", () => upstream.destroy());
      upstream.on("data", (bytes) => this.dropsResponses || client.write(bytes));
      upstream.on("close", () => client.destroy());
    });
  }

  async open(): Promise<void> {
    await new Promise<void>((resolve) => this.#server.listen(0, "127.0.0.1", resolve));
    this.address = `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
    this.dropsResponses = false;
  }

  async close(): Promise<void> {
    this.cut();
    await new Promise((resolve) => this.#server.close(resolve));
  }
}

function only(store: KvStore) {
  const all = Uint8Array.of(0);
  const { pairs } = store.as(MEMBER).range(rangeRequest({ key: all, rangeEnd: all }));
  assert.equal(pairs.length, 1);
  return pairs[0];
}

integrationTest(
  "a write whose response was lost is retried, applied once and returns the first result",
  () =>
    withMember(async ({ store, address, node }) => {
      const proxy = new Proxy(address);
      await proxy.open();
      const session = new EtcdSession();
      const client = new EtcdClient({ endpoints: [proxy.address], session });
      try {
        await client.put("key", "before");
        proxy.dropsResponses = true;
        const put = client.put("key", "after", { prevKv: true });
        await until("the write to be applied", () => store.revision === 3);
        proxy.cut();
        const response = await put;
        assert.equal(response.header.revision, 3);
        assert.equal(Buffer.from(response.prevKv!.value).toString(), "before");
        assert.equal(only(store).version, 2);
        assert.equal(node.status().counters.sessionDuplicates, 1);
      } finally {
        client.close();
        await proxy.close();
      }
    }),
);

integrationTest(
  "without a session, a lost response fails the write with mayHaveTakenEffect",
  () =>
    withMember(async ({ store, address }) => {
      const proxy = new Proxy(address);
      await proxy.open();
      const client = new EtcdClient({ endpoints: [proxy.address] });
      try {
        await client.status();
        proxy.dropsResponses = true;
        const put = client.put("key", "value");
        await until("the write to be applied", () => store.revision === 2);
        proxy.cut();
        await assert.rejects(put, (error: EtcdError) => error.mayHaveTakenEffect);
      } finally {
        client.close();
        await proxy.close();
      }
    }),
);

integrationTest(
  "deletions and transactions use the session, and endSession() closes it",
  () =>
    withMember(async ({ node, store, address }) => {
      const client = new EtcdClient({ endpoints: [address], session: new EtcdSession() });
      try {
        await client.put("a", "1");
        const { deleted } = await client.delete("a");
        assert.equal(deleted, 1);
        const { succeeded } = await client.txn({ compare: [], success: [], failure: [] });
        assert.equal(succeeded, true);
        assert.equal(node.status().sessions, 1);
        assert.equal(node.status().counters.sessionsOpened, 1);
        await client.endSession();
        assert.equal(node.status().sessions, 0);
        assert.equal(store.revision, 3);
      } finally {
        client.close();
      }
    }),
);

integrationTest(
  "clients that share a session can retry each other's writes",
  () =>
    withMember(async ({ node, store, address }) => {
      const session = new EtcdSession();
      const clients = [1, 2].map(() => new EtcdClient({ endpoints: [address], session }));
      try {
        const write = await session.begin();
        const first = await clients[0].put("key", "value", { write });
        const second = await clients[1].put("key", "value", { write });
        write.end();
        assert.equal(second.header.revision, first.header.revision);
        assert.equal(only(store).version, 1);
        assert.equal(node.status().sessions, 1);
        await clients[0].put("key", "value");
        assert.equal(only(store).version, 2);
      } finally {
        for (const client of clients) client.close();
      }
    }),
);

integrationTest(
  "a client whose session has expired opens another for its next write",
  () =>
    withMember(async ({ node, store, address }) => {
      const session = new EtcdSession();
      const client = new EtcdClient({ endpoints: [address], session });
      try {
        await client.put("key", "1");
        const write = await session.begin();
        const position = await write.position(() =>
          Promise.reject(new Error("the session should already be open"))
        );
        write.end();
        // To the client, a session closed on the server looks like an expired session.
        await node.closeSessionId(position!.id);
        assert.equal(node.status().sessions, 0);
        await client.put("key", "2");
        assert.equal(only(store).version, 2);
        assert.equal(node.status().counters.sessionsOpened, 2);
      } finally {
        client.close();
      }
    }),
);

integrationTest(
  "a user can neither use nor close another user's session",
  () =>
    withMember(async ({ node, store, address }) => {
      const open = new EtcdClient({ endpoints: [address] });
      for (const user of ["root", "ann"]) {
        await open.auth.addUser(user, "secret");
        await open.auth.grantRole(user, "root");
      }
      await open.auth.enable();
      open.close();
      const clientOf = (user: string, session: EtcdSession) =>
        new EtcdClient({
          endpoints: [address],
          session,
          credentials: { user, password: "secret" },
        });
      const [own, used, closed] = [new EtcdSession(), new EtcdSession(), new EtcdSession()];
      const clients = [clientOf("root", own), clientOf("ann", used), clientOf("ann", closed)];
      try {
        await clients[0].put("key", "1");
        const next = await own.begin();
        const { id } = (await next.position(() =>
          Promise.reject(new Error("the session should already be open"))
        ))!;
        next.end();
        // If this user could use the session, the write would be dropped as a duplicate.
        const write = await used.begin();
        await write.position(() =>
          Promise.resolve(id)
        );
        await clients[1].put("key", "2", { write });
        assert.equal(only(store).version, 2);
        const last = await closed.begin();
        await last.position(() => Promise.resolve(id));
        last.end();
        await clients[2].endSession();
        assert.equal(node.status().sessions, 2);
        await clients[0].put("key", "3");
        assert.equal(node.status().counters.sessionsOpened, 2);
      } finally {
        for (const client of clients) client.close();
      }
    }),
);

integrationTest(
  "a denied session write does not enter the log, and the session stays usable",
  () =>
    withMember(async ({ store, address }) => {
      const clientOf = (user: string) =>
        new EtcdClient({
          endpoints: [address],
          session: new EtcdSession(),
          credentials: { user, password: "secret" },
        });
      const [root, ann] = [clientOf("root"), clientOf("ann")];
      try {
        for (const user of ["root", "ann"]) await root.auth.addUser(user, "secret");
        await root.auth.grantRole("root", "root");
        await root.auth.enable();
        // The first write logs in and opens the session.
        await assert.rejects(ann.put("key", "1"), /permission denied/);
        const index = store.lastApplied();
        await assert.rejects(ann.put("key", "2"), /permission denied/);
        assert.equal(store.lastApplied(), index);
        await root.auth.grantRole("ann", "root");
        await ann.put("key", "3");
        assert.equal(only(store).version, 1);
      } finally {
        for (const client of [root, ann]) client.close();
      }
    }),
);

integrationTest(
  "a session write whose token is invalidated in flight succeeds after a new login",
  () =>
    withMember(async ({ address, node }) => {
      const open = new EtcdClient({ endpoints: [address] });
      await open.auth.addUser("root", "secret");
      await open.auth.grantRole("root", "root");
      await open.auth.enable();
      open.close();
      const propose = node.propose.bind(node);
      const hashedPassword = await hashPassword("secret", { isOver: false, deadline: Infinity });
      const request = { name: "root", password: "", hashedPassword };
      const change = encodeCommand("auth", { method: "UserChangePassword", request });
      let changes = 0;
      // Change the password after the server has authenticated the write.
      node.propose = async (command, options) => {
        if (options?.session !== undefined && changes++ === 0) {
          await propose(withCaller(change, MEMBER));
        }
        return await propose(command, options);
      };
      const credentials = { user: "root", password: "secret" };
      const session = new EtcdSession();
      const client = new EtcdClient({ endpoints: [address], session, credentials });
      try {
        await client.put("a", "1");
        assert.equal((await client.get("a")).kvs[0]?.version, 1);
      } finally {
        client.close();
      }
    }),
);

test("the client falls back to plain writes on a server without sessions", () =>
  withServer(async ({ address, store, node }) => {
    const client = new EtcdClient({ endpoints: [address], session: new EtcdSession() });
    try {
      await client.put("key", "value");
      assert.equal(only(store).version, 1);
      node.failure = new Error("broken");
      await assert.rejects(client.put("key", "value"), { code: "UNKNOWN" });
      await client.endSession();
    } finally {
      client.close();
    }
  }));

test("begin() waits until the sequence number is within the session window", async () => {
  const session = new EtcdSession();
  const begun: SessionWrite[] = [];
  for (let count = 0; count < SESSION_WINDOW; count++) begun.push(await session.begin());
  let later = 0;
  for (let count = 0; count < 3; count++) void session.begin().then(() => later++);
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(later, 0);
  // Sequence numbers are acknowledged in order, so ending only the second write frees no slot.
  begun[1].end();
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(later, 0);
  begun[0].end();
  await until("two more writes to start", () => later === 2);
  await new Promise((resolve) => setTimeout(resolve));
  assert.equal(later, 2);
});

integrationTest("a malformed session ID is rejected", () =>
  withMember(async ({ address }) => {
    const session = new EtcdSession();
    const client = new EtcdClient({ endpoints: [address], session });
    try {
      const write = await session.begin();
      await write.position(() => Promise.resolve("no session"));
      await assert.rejects(client.put("key", "value", { write }), { code: "INVALID_ARGUMENT" });
    } finally {
      client.close();
    }
  }));

integrationTest("sessions, cached results and store data survive a restart together", async () => {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-sessions-"));
  try {
    const command = encodeCommand("put", putRequest({ key: Uint8Array.of(1), prevKv: true }));
    let id = "";
    let first: unknown;
    for (let start = 0; start < 3; start++) {
      const store = KvStore.open({ directory });
      const node = await Node.open<Uint8Array, KvOutcome>({
        id: 1,
        storage: await SqliteNodeStorage.open({
          data: directory,
          cluster: "sessions",
          id: 1,
        }),
        transport: new MemoryNetwork().transport(1),
        regions: [{ machine: store, members: [{ peerId: 1 }] }],
        tickMs: 10,
      });
      try {
        if (start === 0) id = await node.openSessionId();
        const session = { id, sequence: 1, acknowledged: 0 };
        const response = await node.propose(command, { session });
        first ??= response;
        assert.deepEqual(response, first);
        assert.equal(only(store).version, 1);
      } finally {
        await node.stop();
      }
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
});
