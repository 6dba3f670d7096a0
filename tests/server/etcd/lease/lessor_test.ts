/** Lease renewals and TTL queries on three nodes whose applies and lease clocks are controlled. */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Lessor } from "../../../../src/server/etcd/lease/lessor.ts";
import {
  encodeCommand,
  type KvOutcome,
  KvStore,
  putRequest,
} from "../../../../src/server/kv/mod.ts";
import { Node, SYSTEM_CLOCK } from "../../../../src/node/mod.ts";
import { PeerRequest } from "../../../../src/proto/generated/raft.ts";
import { MemoryNodeStorage } from "../../../../src/storage/mod.ts";
import { MemoryNetwork } from "../../../../src/transport/mod.ts";
import { until } from "../../../harness/wait.ts";
import { integrationTest } from "../../../harness/tiers.ts";
import { serveServerRequests } from "../../../../src/server/etcd/server_requests.ts";

const IDS = [1, 2, 3];
const READS_MAX = 8;
const PUT = encodeCommand("put", putRequest({ key: Uint8Array.of(1) }));
const grant = (id: bigint) => encodeCommand("lease-grant", { id, ttl: 10 });

async function openMember(nodeId: number, network: MemoryNetwork, directory: string) {
  const store = KvStore.open({ directory: join(directory, String(nodeId)) });
  let gate: PromiseWithResolvers<void> | undefined;
  const apply = store.apply.bind(store);
  store.apply = (batch) => gate?.promise.then(() => apply(batch)) ?? apply(batch);
  const node = await Node.open<Uint8Array, KvOutcome>({
    id: nodeId,
    storage: new MemoryNodeStorage({ cluster: "leases", id: nodeId }),
    transport: network.transport(nodeId),
    regions: [{ machine: store, members: IDS.map((peerId) => ({ peerId, address: "m:1" })) }],
    limits: { pendingReadsMax: READS_MAX },
    requestTimeoutMs: 60_000,
    tickMs: 10,
    // Prevent spontaneous elections, so that leadership changes only when a test transfers it.
    electionTick: 100_000,
  });
  let now = 0;
  const lessor = new Lessor(node, store, { ...SYSTEM_CLOCK, now: () => now });
  lessor.start();
  serveServerRequests(node, lessor);
  return {
    node,
    store,
    lessor,
    blockApplies: () => void (gate = Promise.withResolvers()),
    resumeApplies: () => gate?.resolve(),
    advance(seconds: number): void {
      for (const end = now + seconds * 1000; now < end; lessor.expiry.tick()) now += 500;
    },
  };
}

type Member = Awaited<ReturnType<typeof openMember>>;

/** Runs `action` on a cluster that the first member leads, with lease 1 of 10 seconds. */
async function withCluster(action: (members: Member[], network: MemoryNetwork) => Promise<void>) {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-lessor-"));
  const network = new MemoryNetwork();
  const members = await Promise.all(IDS.map((id) => openMember(id, network, directory)));
  try {
    await until("bootstrap", () => members.every(({ node }) => !node.status().waitsFor));
    members[0].node.campaign();
    await members[0].node.propose(grant(1n));
    await members[0].node.transferLeader(1);
    for (const { node } of members) await node.read();
    await action(members, network);
  } finally {
    for (const { node, lessor, resumeApplies } of members) {
      resumeApplies();
      lessor.stop();
      await node.stop({ handoverMs: 0 });
    }
    rmSync(directory, { recursive: true, force: true });
  }
}

integrationTest(
  "a renewal on any member waits for no apply or queued read, and writes nothing",
  () =>
    withCluster(async (members) => {
      const [{ node, advance, lessor }] = members;
      const index = node.status().lastIndex + 1;
      for (const member of members) member.blockApplies();
      const put = node.propose(PUT);
      await until("the commit", () => node.status().commitIndex === index);
      const reads = Array.from({ length: READS_MAX }, () => node.read());
      for (const member of members) {
        advance(9);
        assert.equal(await member.lessor.renew(1n), 10);
        assert.equal(lessor.expiry.remaining(1n), 10);
        assert.equal(await member.lessor.renew(2n), 0);
      }
      assert.deepEqual([node.status().lastIndex, node.status().lastApplied], [index, index - 1]);
      for (const member of members) member.resumeApplies();
      await Promise.all([put, ...reads]);
    }),
);

integrationTest(
  "a follower renews a lease whose grant the leader has not applied",
  () =>
    withCluster(async ([leader, follower]) => {
      leader.blockApplies();
      await follower.node.propose(grant(2n));
      assert.equal(await follower.lessor.renew(2n), 10);
    }),
);

integrationTest(
  "a new leader that lags renews other leases, but not one that its predecessor expired",
  () =>
    withCluster(async ([old, next]) => {
      old.advance(5);
      await next.node.propose(grant(2n));
      await old.node.read();
      next.blockApplies();
      old.advance(6);
      await until("the expiry", () => !old.store.leases.has(1n));
      await next.node.transferLeader(2);
      const expired = next.lessor.renew(1n);
      assert.equal(await next.lessor.renew(2n), 10);
      assert.equal(await old.lessor.renew(1n), 0);
      next.resumeApplies();
      assert.equal(await expired, 0);
    }),
);

integrationTest(
  "a lease is not renewed while its expiry is on the way to the log",
  () =>
    withCluster(async ([{ node, lessor, advance }]) => {
      const delay = Promise.withResolvers<void>();
      const propose = node.propose.bind(node);
      node.propose = (command) => delay.promise.then(() => propose(command));
      advance(12);
      const late = lessor.renew(1n);
      await lessor.renew(2n);
      delay.resolve();
      assert.equal(await late, 0);
    }),
);

integrationTest(
  "a leader without a quorum confirms no renewal",
  () =>
    withCluster(async ([{ node, lessor, advance }], network) => {
      const read = node.read.bind(node);
      node.read = (options) => read({ ...options, timeoutMs: 20 });
      network.partition([1], [2, 3]);
      const renewal = lessor.renew(1n);
      advance(8);
      await assert.rejects(renewal, { code: "TIMED_OUT" });
    }),
);

integrationTest(
  "a leader that is deposed during a renewal forwards it to its successor",
  () =>
    withCluster(async ([old, next]) => {
      const read = old.node.read.bind(old.node);
      old.node.read = async (options) => {
        await old.node.transferLeader(2);
        next.advance(5);
        return await read(options);
      };
      assert.equal(await old.lessor.renew(1n), 10);
      assert.equal(next.lessor.expiry.remaining(1n), 10);
    }),
);

integrationTest(
  "a request to an unresponsive leader is abandoned when the leader changes",
  () =>
    withCluster(async ([, { node, lessor }]) => {
      node.request = () => new Promise(() => void node.transferLeader(2));
      assert.equal(await lessor.renew(1n), 10);
    }),
);

integrationTest(
  "all members report the leader's TTL, whatever their own clocks show",
  () =>
    withCluster(async (members) => {
      const ttls = () =>
        Promise.all(members.map(async ({ lessor }) => (await lessor.timeToLive(1n)).ttl));
      await members[0].lessor.renew(1n);
      members.forEach(({ advance }, at) => advance(3 + 20 * at));
      assert.deepEqual(await ttls(), [7, 7, 7]);
      await members[1].node.transferLeader(2);
      assert.deepEqual(await ttls(), [11, 11, 11]);
      members[1].advance(5);
      assert.deepEqual(await ttls(), [6, 6, 6]);
    }),
);

integrationTest(
  "a follower splits renewals that exceed the size of a peer request",
  () =>
    withCluster(async ([, { node, lessor }]) => {
      const [id, ttl] = [-1n, 9_000_000_000];
      await node.propose(encodeCommand("lease-grant", { id, ttl }));
      const ttls = await Promise.all(Array.from({ length: 5_000 }, () => lessor.renew(id)));
      assert.deepEqual(new Set(ttls), new Set([ttl]));
    }),
);

integrationTest(
  "a node that is not a member cannot query leases",
  () =>
    withCluster(async (_members, network) => {
      const stranger = network.transport(9);
      await stranger.start({ receive() {}, unreachable() {} } as never);
      stranger.addNode(1, "m:1");
      const request = PeerRequest.encode({ application: new Uint8Array() });
      await assert.rejects(stranger.request(1, request, 60_000), /node 9 is not a member/);
      await stranger.close();
    }),
);
