/** Members that reach each other through proxies with little bandwidth and an unlimited buffer. */

import assert from "node:assert/strict";
import { type Node, open, type OpenOptions } from "../../mod.ts";
import { GrpcTransport, nodeCertificateName } from "../../src/transport/grpc/mod.ts";
import { withLoopbackCluster } from "../harness/loopback_cluster.ts";
import { fullTest } from "../harness/tiers.ts";
import { TIMEOUT_MS, until } from "../harness/wait.ts";
import { type Direction, LoopbackProxy } from "../transport/loopback_proxy.ts";
import { Lines } from "../transport/support.ts";
import { createTestCa, issue, trusting } from "../transport/tls/support.ts";

const IDS = [1, 2, 3];
const PATIENT = { timeoutMs: TIMEOUT_MS };

/**
 * All members share this process and count ticks, so its pauses cause no election. The transport's
 * timeouts run on the clock, and a lost connection would lose a forwarded proposal.
 */
const STEADY: Partial<OpenOptions> = {
  tickMs: 300,
  transport: (settings) =>
    new GrpcTransport({
      ...settings,
      keepaliveTimeoutMs: TIMEOUT_MS,
      connectTimeoutMs: TIMEOUT_MS,
    }),
};

interface Members {
  readonly leader: Node;
  readonly follower: Node;
  /** The traffic into each member. */
  readonly links: readonly Direction[];
  readonly logger: Lines;
}

function withMembers(
  isSecure: boolean,
  options: Partial<OpenOptions>,
  body: (members: Members) => Promise<void>,
) {
  return withLoopbackCluster({}, async (cluster) => {
    const proxies = await Promise.all(IDS.map((id) => LoopbackProxy.start(cluster.peer(id))));
    const members = Object.fromEntries(IDS.map((id) => [id, proxies[id - 1].address]));
    const [ca, logger] = [await createTestCa(), new Lines()];
    const links = proxies.map(({ forward }) => forward);
    for (const link of links) link.delayMs = 20;
    try {
      const nodes = await Promise.all(IDS.map(async (id) => {
        const certificates = trusting(ca, await issue(ca, [nodeCertificateName("shop", id)]));
        return await cluster.adopt(open({
          ...cluster.placement(id),
          ...(isSecure && { tls: { certificates } }),
          address: members[id],
          listen: cluster.peer(id),
          members,
          ...options,
          logger,
          machine: { apply() {}, snapshot: () => new Uint8Array(), restore() {} },
        }));
      }));
      for (const node of nodes) await node.read(PATIENT);
      const leader = await until(
        "a leader",
        () => nodes.find((it) => it.status().role === "leader"),
      );
      await body({ leader, follower: nodes.find((it) => it !== leader)!, links, logger });
    } finally {
      await Promise.all([cluster.close(), ...proxies.map((proxy) => proxy.close())]);
    }
  });
}

for (const isSecure of [false, true]) {
  const mode = isSecure ? "with TLS" : "without TLS";

  // The election timeout is 3 s, and an entry takes 7 s.
  fullTest(
    `links that are full in both directions cost no leader and no read, ${mode}`,
    () =>
      withMembers(isSecure, STEADY, async ({ leader, follower, links, logger }) => {
        const { term } = leader.status();
        for (const link of links) link.bytesPerSecond = 200_000;
        const [own, forwarded] = [leader, follower].map((node) =>
          node.propose(new Uint8Array(1_400_000), PATIENT)
        );
        const isBacklogged = (node: Node) =>
          node.status().links.some((it) =>
            it.isFull && it.queuedBytes > 100_000 && it.roundTripMs! > 10
          );
        await Promise.all(
          [leader, follower].map((it) => until("a backlog", () => isBacklogged(it))),
        );
        const reads = Promise.all([leader.read(PATIENT), follower.read(PATIENT)]);
        assert.equal(await Promise.race([reads.then(() => "reads"), own, forwarded]), "reads");
        await Promise.race([own, forwarded]);
        for (const link of links) link.bytesPerSecond = Infinity;
        await Promise.all([own, forwarded]);
        assert.deepEqual([leader.status().role, leader.status().term], ["leader", term]);
        assert.deepEqual(logger.warnings.filter((line) => /clock of/.test(line)), []);
      }),
  );

  fullTest(
    `a leader whose entries vanish steps down, and writes resume, ${mode}`,
    () =>
      withMembers(isSecure, {}, async ({ leader, links, logger }) => {
        const { term } = leader.status();
        for (const link of links) link.chunkBytesMax = 8_000;
        const abort = new AbortController();
        const lost = leader.propose(new Uint8Array(30_000), { ...PATIENT, signal: abort.signal })
          .catch(() => {});
        await until("a new term", () => leader.status().term > term);
        abort.abort();
        await lost;
        for (const link of links) link.chunkBytesMax = Infinity;
        // A proposal on a dead connection is lost, until that connection has been replaced.
        await until(
          () => `a write: ${logger.warnings}`,
          () => leader.propose(new Uint8Array(30_000), { timeoutMs: 2_000 }).catch(() => false),
        );
      }),
  );
}
