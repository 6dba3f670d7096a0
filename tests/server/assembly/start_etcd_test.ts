/** `startEtcd()`: defaults, and where the IDs come from at bootstrap, restart and join. */
import assert from "node:assert/strict";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { saveBackup } from "../../../src/embed/backup/mod.ts";
import { open } from "../../../src/embed/open/mod.ts";
import {
  exportEtcdSnapshot,
  inspectSurvivor,
  recoverCluster,
  restoreBackup,
} from "../../../src/server/backup/mod.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { EtcdClient } from "../../../src/server/etcd/mod.ts";
import { encodeCommand, KvStore, putRequest } from "../../../src/server/kv/mod.ts";
import {
  memberRecords,
  resolveInitialCluster,
} from "../../../src/server/assembly/initial_cluster.ts";
import { type EtcdOptions, type RunningEtcd, startEtcd } from "../../../src/server/api/server.ts";
import { FakeTerminal } from "../cli/fake_terminal.ts";
import { withClient } from "../../harness/process_cluster.ts";
import { reservePorts } from "../../harness/reserved_ports.ts";
import { fullTest, integrationTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { bytes } from "../kv/support.ts";
import { withDirectory } from "../../harness/temporary_directory.ts";
import { createTestCa, issue } from "../../transport/tls/support.ts";
import { Lines } from "../../transport/support.ts";

/** Members named a, b, c and d, each with a peer URL and a data directory. */
interface Members {
  readonly directory: string;
  url(name: string): string;
  /** Returns `--initial-cluster` for these names. */
  list(...names: string[]): string;
  start(name: string, options?: EtcdOptions): Promise<RunningEtcd>;
  /** Bootstraps a cluster and waits until all members are ready. */
  bootstrap(names: string[], options?: EtcdOptions): Promise<RunningEtcd[]>;
}

function withMembers(body: (members: Members) => Promise<void>, scheme = "http"): Promise<void> {
  return withDirectory(async (directory) => {
    const ports = await reservePorts(4);
    const running: RunningEtcd[] = [];
    const url = (name: string) => `${scheme}://127.0.0.1:${ports["abcd".indexOf(name)]}`;
    const list = (...names: string[]) => names.map((name) => `${name}=${url(name)}`).join();
    const start = async (name: string, options?: EtcdOptions) => {
      const etcd = await startEtcd({
        name,
        data: join(directory, name),
        tickMs: 20,
        electionTick: 25,
        strictReconfigCheck: false,
        tls: { peerAuto: scheme === "https" },
        ...options,
      });
      running.push(etcd);
      return etcd;
    };
    const bootstrap = async (names: string[], options?: EtcdOptions) => {
      const servers = [];
      const initialCluster = list(...names);
      for (const name of names) servers.push(await start(name, { initialCluster, ...options }));
      for (const { ready } of servers) assert.equal(await ready, true);
      return servers;
    };
    try {
      await body({ directory, url, list, start, bootstrap });
    } finally {
      for (const etcd of running) await etcd.stop();
    }
  });
}

const OPTIONS = { timeoutMs: 60_000 };
const call: typeof withClient = (endpoints, body) => withClient(endpoints, body, OPTIONS);

async function listed({ endpoints }: RunningEtcd) {
  const { members } = await call(endpoints, (client) => client.memberList({ linearizable: true }));
  return members.toSorted((a, b) => a.name < b.name ? -1 : 1);
}

async function valueAt({ endpoints }: RunningEtcd, key: string): Promise<string> {
  const { kvs } = await call(
    endpoints,
    (client) => client.get(key),
  );
  return new TextDecoder().decode(kvs[0].value);
}

integrationTest(
  "startEtcd() serves on free ports, and disposal deletes its temporary data",
  async () => {
    const servers = [await startEtcd(), await startEtcd()];
    try {
      for (const etcd of servers) {
        assert.match(etcd.endpoints.join(), /^http:\/\/127\.0\.0\.1:[1-9]\d*$/);
        await call(etcd.endpoints, (client) => client.put("a", etcd.data));
      }
      for (const etcd of servers) {
        assert.equal(await valueAt(etcd, "a"), etcd.data);
        assert.equal(await etcd.ready, true);
        const [{ name, clientUrls, peerUrls }] = await listed(etcd);
        assert.deepEqual([name, clientUrls, peerUrls], ["default", etcd.endpoints, etcd.peerUrls]);
      }
    } finally {
      for (const etcd of servers) await etcd[Symbol.asyncDispose]();
    }
    assert.deepEqual(servers.map(({ data }) => existsSync(data)), [false, false]);
  },
);

integrationTest(
  "flaredb member add prints etcd's flags for a cluster of named members",
  () =>
    withMembers(async ({ bootstrap, url }) => {
      const [a] = await bootstrap(["a"]);
      const terminal = new FakeTerminal();
      const args = [
        "member",
        "add",
        url("b"),
        "--endpoints",
        a.endpoints[0],
        "--timeout-ms",
        "60000",
      ];
      assert.equal(await runCommandLine(args, terminal), 0, terminal.errors);
      assert.ok(terminal.output.includes(`--initial-cluster a=${url("a")},NAME=${url("b")}\n`));
    }),
);

integrationTest(
  "a failed first start does not bind the data directory to its IDs",
  () =>
    withMembers(async ({ start, list }) => {
      const waiting = await start("a", { initialCluster: list("a", "b") });
      await waiting.stop();
      assert.equal(await waiting.ready, false);
      assert.equal(await (await start("a", { initialCluster: list("a") })).ready, true);
    }),
);

integrationTest(
  "a single member keeps the peer URL of initialCluster across a restart",
  () =>
    withMembers(async ({ start, bootstrap, list, url }) => {
      const [first] = await bootstrap(["a"]);
      await first.stop();
      assert.deepEqual((await start("a", { initialCluster: list("a") })).peerUrls, [url("a")]);
    }),
);

integrationTest(
  "a running server's directory cannot be started again, and stays intact",
  () =>
    withMembers(async ({ start, list }) => {
      const waiting = await start("a", { initialCluster: list("a", "b") });
      await assert.rejects(start("a"), { code: "STORAGE_LOCKED" });
      assert.ok(existsSync(join(waiting.data, "raft.db")));
    }),
);

test("the signal interrupts the search for an unreachable cluster", () =>
  withMembers(async ({ start, list, url }) => {
    const controller = new AbortController();
    const logger = new Lines();
    const options = {
      initialCluster: list("a", "b"),
      initialClusterState: "existing" as const,
      signal: controller.signal,
    };
    const failure = start("b", { ...options, logger }).catch((error) => error);
    await until("the warning", () => logger.warnings.some((line) => line.includes(url("a"))));
    controller.abort("stop");
    assert.equal(await failure, "stop");
  }));

test("a request limit above 32 MiB is rejected", async () => {
  await assert.rejects(startEtcd({ requestBytesMax: 2 ** 25 + 1 }), /requestBytesMax.*33554432/);
});

fullTest(
  "a write of nearly 32 MiB is replicated, whichever member receives it",
  () =>
    withMembers(async ({ bootstrap }) => {
      // The members share one event loop, so their pauses add up.
      const options = { requestBytesMax: 2 ** 25, electionTick: 300 };
      const servers = await bootstrap(["a", "b"], options);
      for (const [at, etcd] of servers.entries()) {
        const value = String(at).repeat(2 ** 25 - 1024);
        await call(etcd.endpoints, (client) => client.put("large", value));
        assert.ok(await valueAt(servers[1 - at], "large") === value);
      }
    }),
);

fullTest(
  "members restart with their IDs and names when the settings are stale or absent",
  () =>
    withMembers(async ({ start, bootstrap, list, url }) => {
      const before = await bootstrap(["a", "b", "c"]);
      await call(before[0].endpoints, (client) => client.put("k", "v"));
      const members = await listed(before[0]);
      assert.deepEqual(
        members.map(({ name, peerUrls, clientUrls }) => [name, peerUrls, clientUrls]),
        ["a", "b", "c"].map((name, at) => [name, [url(name)], before[at].endpoints]),
      );
      for (const etcd of before) await listed(etcd);
      for (const etcd of before) await etcd.stop();
      const after = [
        await start("a", { name: undefined }),
        await start("b", { initialCluster: list("b"), initialClusterToken: "other" }),
        await start("c", {
          initialCluster: list("d"),
          initialAdvertisePeerUrls: [url("d")],
          initialClusterState: "existing" as const,
        }),
      ];
      for (const etcd of after) {
        assert.equal(await etcd.ready, true);
        assert.equal(await valueAt(etcd, "k"), "v");
      }
      assert.deepEqual(
        await listed(after[0]),
        members.map((member, at) => ({ ...member, clientUrls: after[at].endpoints })),
      );
    }),
);

for (const scheme of ["http", "https"]) {
  fullTest(
    `a member that was added joins by its ${scheme} peer URL and becomes a voter`,
    () =>
      withMembers(async ({ start, bootstrap, list, url }) => {
        const [a] = await bootstrap(["a"]);
        await call(a.endpoints, (client) => client.put("k", "v"));
        const joining = {
          initialCluster: list("a", "b"),
          initialClusterState: "existing" as const,
        };
        await assert.rejects(start("b", joining), { code: "MEMBER_NOT_ADDED" });
        const { member } = await call(a.endpoints, (client) => client.memberAdd(url("b")));
        assert.equal(member.name, "");
        const b = await start("b", joining);
        assert.equal(await b.ready, true);
        assert.equal(await valueAt(b, "k"), "v");
        await until("the promotion", async () => !(await listed(a))[1].isLearner);
        const [, { id, name, clientUrls }] = await listed(a);
        assert.deepEqual([id, name, clientUrls], [member.id, "b", b.endpoints]);
      }, scheme),
  );
}

fullTest(
  "a voter that lost its disk is kept out until it is added again with a new ID",
  () =>
    withMembers(async ({ start, bootstrap, list, url }) => {
      const [a, , c] = await bootstrap(["a", "b", "c"]);
      const [, , lost] = await listed(a);
      await c.stop();
      rmSync(c.data, { recursive: true });
      const initialCluster = list("a", "b", "c");
      await assert.rejects(
        start("c", { initialCluster, initialClusterState: "existing" as const }),
        {
          code: "MEMBER_DATA_LOST",
        },
      );
      const asNew = await start("c", { initialCluster }).then(async (etcd) => {
        const error = await etcd.stopped;
        await etcd.stop();
        return error;
      }, (error) => error);
      assert.equal(asNew.code, "MEMBER_DATA_LOST");

      await call(a.endpoints, (client) => client.memberRemove(lost.id));
      await call(a.endpoints, (client) => client.memberAdd(url("c")));
      assert.equal(
        await (await start("c", { initialCluster, initialClusterState: "existing" as const }))
          .ready,
        true,
      );
      const [, , { name, nodeId }] = await listed(a);
      assert.deepEqual([name, nodeId], ["c", 4]);
    }),
);

fullTest(
  "the first member of a grown cluster stops if it bootstraps again, unless restored or recovered",
  { timeout: 120_000 },
  () =>
    withMembers(async ({ start, bootstrap, list, url, directory }) => {
      const [a] = await bootstrap(["a"]);
      const file = join(directory, "backup.db");
      await call(a.endpoints, async (client) => {
        await client.put("k", "v");
        await saveBackup(client, file);
        await client.memberAdd(url("b"));
      });
      assert.equal(
        await (await start("b", {
          initialCluster: list("a", "b"),
          initialClusterState: "existing" as const,
        })).ready,
        true,
      );
      await until("b's promotion", async () => !(await listed(a))[1].isLearner);
      await a.stop();
      const recovered = join(directory, "recovered");
      await recoverCluster([inspectSurvivor(a.data)], recovered);
      rmSync(a.data, { recursive: true });
      const initialCluster = list("a");
      for (let attempt = 0; attempt < 2; attempt++) {
        await assert.rejects(start("a", { initialCluster }), { code: "MEMBER_DATA_LOST" });
      }

      rmSync(a.data, { recursive: true });
      const { clusterId } = resolveInitialCluster({ name: "a", initialCluster });
      const etcdFile = join(directory, "etcd.db");
      await exportEtcdSnapshot(file, etcdFile);
      await restoreBackup({ from: etcdFile, data: a.data, id: 1, cluster: clusterId, voters: [1] });
      for (const data of [a.data, recovered]) {
        const logger = new Lines();
        const etcd = await start("a", { data, initialCluster, logger });
        const isRejection = (line: string) => line.includes("belongs to another cluster");
        await until("b's rejection", () => logger.warnings.some(isRejection));
        assert.equal(await valueAt(etcd, "k"), "v");
        await etcd.stop();
      }
    }),
);

fullTest(
  "a member that is restored or recovered alone stops beside a live majority, until the operator decides",
  { timeout: 120_000 },
  () =>
    withMembers(async ({ start, bootstrap, list, directory }) => {
      const [a, b, c] = await bootstrap(["a", "b", "c"]);
      const [file, restored, first, second] = ["backup.db", "restored", "first", "second"].map((
        name,
      ) => join(directory, name));
      await call(a.endpoints, async (client) => {
        await client.put("k", "old");
        await saveBackup(client, file);
      });
      await a.stop();
      // A write that is forwarded to the stopped leader is not retried. A read waits for the next.
      assert.equal(await valueAt(b, "k"), "old");
      await call(b.endpoints, (client) => client.put("k", "new"));
      const initialCluster = list("a", "b", "c");
      const survivor = inspectSurvivor(a.data);
      await restoreBackup({
        from: file,
        data: restored,
        ...survivor.identity,
        voters: [survivor.identity.id],
      });
      await assert.rejects(start("a", { data: restored, initialCluster }), {
        code: "MEMBER_DATA_LOST",
      });
      await recoverCluster([survivor], first);
      const error = await start("a", { data: first, initialCluster })
        .then((etcd) => etcd.stopped.finally(etcd.stop), (error) => error);
      assert.equal(error.code, "MEMBER_DATA_LOST");
      assert.equal(await valueAt(c, "k"), "new");

      for (const etcd of [b, c]) await etcd.stop();
      await assert.rejects(start("a", { data: first, initialCluster }), /flaredb recover/);
      await recoverCluster([inspectSurvivor(first)], second);
      for (const data of [restored, second]) {
        const etcd = await start("a", { data, initialCluster });
        assert.equal(await valueAt(etcd, "k"), "old");
        await etcd.stop();
      }
    }),
);

fullTest(
  "a member follows a change of its peer URL that was made while it was down",
  () =>
    withMembers(async ({ start, bootstrap, list, url }) => {
      const [a, , c] = await bootstrap(["a", "b", "c"]);
      const [, , { id }] = await listed(c);
      await c.stop();
      await call(a.endpoints, (client) => client.memberUpdate(id, url("d")));
      const stale = { initialCluster: list("a", "b", "c"), initialAdvertisePeerUrls: [url("c")] };
      const moved = await start("c", { ...stale, peerListen: url("d") });
      assert.equal(await moved.ready, true);
      assert.deepEqual((await listed(moved))[2].peerUrls, [url("d")]);
    }),
);

fullTest(
  "restored members start without the initial cluster settings",
  () =>
    withMembers(async ({ start, bootstrap, list, directory }) => {
      const [old] = await bootstrap(["d"]);
      const file = join(directory, "backup.db");
      await call(old.endpoints, async (client) => {
        await client.put("k", "v");
        await saveBackup(client, file);
      });
      const servers = [];
      for (const name of ["a", "b"]) {
        const cluster = resolveInitialCluster({ name, initialCluster: list("a", "b") });
        const { nodeId, clusterId } = cluster;
        const [data, members] = [join(directory, name), memberRecords(cluster)];
        await restoreBackup({
          from: file,
          data,
          id: nodeId,
          cluster: clusterId,
          voters: [1, 2],
          members,
        });
        servers.push(await start(name));
      }
      for (const etcd of servers) assert.equal(await valueAt(etcd, "k"), "v");
    }),
);

fullTest(
  "by default, a member cannot be added while a voter is disconnected",
  () =>
    withMembers(async ({ bootstrap, url }) => {
      const [a, , c] = await bootstrap(["a", "b", "c"], { strictReconfigCheck: undefined });
      await c.stop();
      await assert.rejects(
        withClient(a.endpoints, (client) => client.memberAdd(url("d"))),
        { code: "UNAVAILABLE", reason: "etcdserver: unhealthy cluster" },
      );
    }),
);

integrationTest("wildcard URLs are listed as given, with a warning", async () => {
  const logger = new Lines();
  const [clientUrls, peerUrls] = [["http://0.0.0.0:2379"], ["http://0.0.0.0:2380"]];
  const etcd = await startEtcd({
    clientListen: "127.0.0.1:0",
    peerListen: "127.0.0.1:0",
    advertiseClientUrls: clientUrls,
    initialAdvertisePeerUrls: peerUrls,
    logger,
  });
  const client = new EtcdClient({ endpoints: etcd.endpoints });
  try {
    assert.ok(await etcd.ready);
    const [member] = (await client.memberList()).members;
    assert.deepEqual([member.clientUrls, member.peerUrls], [clientUrls, peerUrls]);
    assert.equal(logger.warnings.filter((line) => line.includes("wildcard address")).length, 2);
  } finally {
    client.close();
    await etcd.stop();
  }
});

fullTest(
  "metrics report the round-trip time, traffic and loss of each peer",
  () =>
    withMembers(async ({ bootstrap }) => {
      const [a, b] = await bootstrap(["a", "b"]);
      const has = (pattern: RegExp) =>
        until(
          `a metric matches ${pattern}`,
          async () => pattern.test(await (await fetch(`${a.endpoints[0]}/metrics`)).text()),
        );
      await has(/^etcd_network_peer_round_trip_time_seconds_count\{To="\w+"\} [1-9]/m);
      await has(/^etcd_network_peer_received_bytes_total\{From="\w+"\} [1-9]/m);
      await has(/^etcd_network_peer_sent_bytes_total\{To="\w+"\} [1-9]/m);
      await has(/^etcd_network_active_peers\{.*\} 1/m);
      await b.stop();
      await has(/^etcd_network_active_peers\{.*\} 0/m);
      await has(/^etcd_network_disconnected_peers_total\{.*\} [1-9]/m);
      await has(/^etcd_network_peer_sent_failures_total\{To="\w+"\} [1-9]/m);
    }),
);

test("startEtcd() rejects an unknown option, and suggests the right one", async () => {
  for (
    const [options, message] of [
      [{ dataDir: "a" }, /"dataDir": did you mean "data"/],
      [{ electionTicks: 5 }, /did you mean "electionTick"/],
      [{ nodeId: 1 }, /unknown option "nodeId"/],
      [{ tls: { clientCertificate: true } }, /did you mean "tls.clientCertificates"/],
      [{ tls: { peer: { cA: "a" } } }, /did you mean "tls.peer.ca"/],
      [{ initialClusterState: "join" }, /must be "new" or "existing"/],
    ] as const
  ) {
    await assert.rejects(startEtcd(options as unknown as EtcdOptions), {
      code: "INVALID_CONFIG",
      message,
    });
  }
});

fullTest(
  "with certificates bound to names, members join and are replaced, but only as themselves",
  () =>
    withMembers(async ({ directory, start, list, url }) => {
      const authority = await createTestCa();
      const write = (name: string, text: string) => {
        writeFileSync(join(directory, name), text, { mode: 0o600 });
        return join(directory, name);
      };
      const ca = write("ca.pem", authority.keyPair.certificate);
      const tls: Record<string, EtcdOptions["tls"]> = {};
      for (const name of "abc") {
        const pair = await issue(authority, [`node-${name}.shop.flaredb`]);
        const certificate = write(`${name}.pem`, pair.certificate);
        const privateKey = write(`${name}.key`, pair.privateKey);
        tls[name] = { trust: "flaredb", peer: { ca, certificate, privateKey } };
      }
      const logger = new Lines();
      const initialCluster = list("a", "b");
      await assert.rejects(
        start("a", { initialCluster, tls: tls.b }),
        /must carry the name node-a/,
      );
      const a = await start("a", { initialCluster, tls: tls.a });
      const b = await start("b", { initialCluster, tls: tls.b });
      assert.deepEqual([await a.ready, await b.ready], [true, true]);
      const joinAs = (name: string, at: string, data: string, options: EtcdOptions = {}) =>
        start(name, {
          data: join(directory, data),
          initialCluster: `${list("a")},${name}=${url(at)}`,
          initialClusterState: "existing",
          tls: tls[name],
          ...options,
        });
      const names = async () => (await listed(a)).map(({ name, nodeId }) => name + nodeId).join();

      await call(a.endpoints, (client) => client.memberAdd(url("c")));
      const abort = new AbortController();
      const impostor = joinAs("b", "c", "impostor", { logger, signal: abort.signal });
      await until("the refusal", () => /ID 2 has the name "b"/.test(logger.warnings.join()));
      abort.abort(new Error("interrupted"));
      await assert.rejects(impostor, /interrupted/);
      const c = await joinAs("c", "c", "c");
      assert.equal(await c.ready, true);
      await until("promotion", async () => (await listed(a)).every(({ isLearner }) => !isLearner));
      assert.equal(await names(), "a1,b2,c3");

      await b.stop();
      await assert.rejects(
        start("c", { data: b.data, tls: tls.c }),
        /cannot rename the member "b"/,
      );
      const { id: replaces } = (await listed(a))[1];
      await call(a.endpoints, (client) => client.memberAdd(url("d"), { replaces }));
      assert.equal(await (await joinAs("b", "d", "b2")).ready, true);
      await until("the replacement", async () => await names() === "a1,b4,c3");

      await c.stop();
      assert.equal(await (await start("c", { tls: tls.c })).ready, true);
    }, "https"),
);

/** Puts a key through `server`, whose store in `data` alone stores another value. */
async function putWrongly(server: RunningEtcd, data: string): Promise<void> {
  const wrong = encodeCommand("put", putRequest({ key: bytes("k"), value: bytes("wrong") }));
  const { apply } = KvStore.prototype;
  KvStore.prototype.apply = function (batch) {
    if (!this.path.startsWith(data)) return apply.call(this, batch);
    const commands = batch.commands.map((command) => ({ ...command, bytes: wrong }));
    return apply.call(this, { ...batch, commands });
  };
  try {
    await call(server.endpoints, (client) => client.put("k", "right"));
  } finally {
    KvStore.prototype.apply = apply;
  }
}

async function run(...args: string[]): Promise<string> {
  const terminal = new FakeTerminal();
  await runCommandLine(args, terminal);
  return terminal.output + terminal.errors;
}

/** Returns the HTTP status codes of a member's readiness and health checks. */
async function probes({ endpoints }: RunningEtcd): Promise<number[]> {
  const paths = ["/readyz", "/readyz/data_corruption", "/health", "/health?serializable=true"];
  return await Promise.all(paths.map(async (path) => {
    const response = await fetch(endpoints[0] + path);
    await response.text();
    return response.status;
  }));
}

/** Returns the numbers of stopped and disputed replicas in a member's metrics. */
async function divergedCounts({ endpoints }: RunningEtcd): Promise<number[]> {
  const text = await (await fetch(`${endpoints[0]}/metrics`)).text();
  return ["stopped", "disputed"].map((state) =>
    Number(new RegExp(`^flaredb_diverged_replicas{state="${state}"} (\\d+)$`, "m").exec(text)?.[1])
  );
}

fullTest(
  "members that differ without a majority stay ready, and are rebuilt only from a named source",
  () =>
    withMembers(async ({ directory, bootstrap }) => {
      const servers = await bootstrap(["a", "b"]);
      const cli = (...args: string[]) => run(...args, "--endpoints", servers[0].endpoints[0]);
      await putWrongly(servers[1], join(directory, "b"));
      const finding = /no majority.*rebuild WRONG --from CORRECT`\. The cause: \w/;
      assert.match(await run("doctor", servers[0].endpoints[0]), finding);
      assert.match(await cli("status"), finding);
      for (const server of servers) {
        await call(server.endpoints, async (client) => {
          await client.put("other", "more");
          assert.deepEqual(await client.alarms(), []);
          assert.doesNotMatch((await client.status()).errors.join(), /the replicas differ/);
        });
        assert.deepEqual(await probes(server), [200, 200, 200, 200]);
        const [stopped, disputed] = await divergedCounts(server);
        assert.ok(stopped === 0 && disputed > 0);
      }
      assert.match(await cli("member", "rebuild", "b"), /no majority has stopped it.*--from/);
      assert.match(await cli("member", "rebuild", "b", "--from", "z"), /member z not found/);
      const rebuilt = await cli("member", "rebuild", "b", "--from", "a");
      assert.ok(existsSync(/on its host at (.*)/.exec(rebuilt)?.[1] ?? ""), rebuilt);
      await call(servers[1].endpoints, async (client) => {
        await until("it serves again", () => client.get("k").then(() => true, () => false));
        assert.deepEqual((await client.get("k")).kvs[0].value, bytes("right"));
      });
      assert.deepEqual(await divergedCounts(servers[0]), [0, 0]);
    }),
);

for (const fix of ["rebuild", "remove"]) {
  fullTest(
    `a diverged member alone is unready, and has a CORRUPT alarm until member ${fix}`,
    () =>
      withMembers(async ({ directory, bootstrap }) => {
        const [first, second, victim] = await bootstrap(["a", "b", "c"]);
        const cli = (...args: string[]) => run(...args, "--endpoints", first.endpoints[0]);
        await putWrongly(victim, join(directory, "c"));
        const watch = await fetch(`${victim.endpoints[0]}/v3/watch`, {
          method: "POST",
          body: JSON.stringify({ create_request: { key: btoa("k") } }),
          signal: AbortSignal.timeout(60_000),
        });
        const finding = /ember (c) has diverged at index \d+.*rebuild \1`\. The cause: .*"history"/;
        const [, id] = finding.exec(await run("doctor", first.endpoints[0])) ??
          assert.fail("not found");
        assert.match(await watch.text(), /"created":true[^]*diverged/);
        // Every member now lists the finding.
        const again = await run("doctor", first.endpoints[0]);
        assert.equal(again.match(/has diverged/g)?.length, 1, again);
        assert.match(await cli("status"), finding);
        const read = (timeoutMs: number) =>
          call(victim.endpoints, (it) => it.get("k", { serializable: true, timeoutMs }));
        await assert.rejects(read(500));
        assert.deepEqual(await probes(victim), [503, 503, 503, 503]);
        for (const server of [first, second]) {
          await call(server.endpoints, (client) => client.put("k", "more"));
          assert.deepEqual(await probes(server), [200, 200, 200, 200]);
          assert.deepEqual(await divergedCounts(server), [1, 0]);
        }

        // `etcdctl endpoint health` fails for a member that lists an alarm.
        assert.deepEqual(await call(first.endpoints, (client) => client.alarms()), []);
        const alarm = (action: string) => run("alarm", action, "--endpoints", victim.endpoints[0]);
        assert.match(await alarm("list"), /^member \w+ alarm CORRUPT\n$/);
        assert.match(await alarm("disarm"), /rebuilt or removed.*flaredb member rebuild/);

        assert.match(await cli("member", fix, id), /was rebuilt from|removed/);
        await call(first.endpoints, async (client) => {
          await client.put("k", "more");
          assert.deepEqual(await client.alarms(), []);
        });
        assert.deepEqual(await divergedCounts(first), [0, 0]);
        if (fix === "remove") return;
        await until("it is ready", async () => (await probes(victim)).every((it) => it === 200));
        await read(OPTIONS.timeoutMs);
        // `doctor` asks every member, and the rebuild can commit without this one.
        await call(second.endpoints, (client) => client.get("k"));
        assert.doesNotMatch(await run("doctor", first.endpoints[0]), /diverged|alarm|compared/);
      }),
  );
}

integrationTest(
  "startEtcd() does not take over the data directory of an embedded node",
  () =>
    withDirectory(async (directory) => {
      const data = join(directory, "data");
      const [port] = await reservePorts(1);
      const machine = { apply() {}, snapshot: () => new Uint8Array(), restore() {} };
      const members = { 1: `127.0.0.1:${port}` };
      await (await open({ id: 1, cluster: "a", data, members, machine })).stop();
      await assert.rejects(startEtcd({ data }).then((etcd) => etcd.stop()), {
        code: "INVALID_CONFIG",
        message: /format "memory", not the key-value store/,
      });
      assert.equal(existsSync(join(data, "kv.db")), false);
    }),
);
