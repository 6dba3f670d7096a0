import assert from "node:assert/strict";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { initCluster, type Node, open, type OpenOptions } from "../../../mod.ts";
import { adminPort } from "../../../src/server/api/admin.ts";
import { restoreBackup, saveBackup } from "../../../src/embed/backup/mod.ts";
import { runCommandLine } from "../../../src/server/cli/command_line.ts";
import { readStoredNode } from "../../../src/storage/sqlite/mod.ts";
import { discover } from "../../../src/node/join/codec.ts";
import { BootstrapReport, PeerRequest } from "../../../src/proto/generated/raft.ts";
import { GrpcTransport, type TlsOptions } from "../../../src/transport/grpc/mod.ts";
import { NO_ID } from "../../../src/transport/processes.ts";
import { LIBRARY_VERSION } from "../../../src/base/library_version.ts";
import { FakeTerminal } from "../../server/cli/fake_terminal.ts";
import { encodeDiscoveryResponse } from "../../../src/node/join/codec.ts";
import { withTransports } from "../../transport/grpc/support.ts";
import { fullTest } from "../../harness/tiers.ts";
import { until } from "../../harness/wait.ts";
import { flaredb, LONG } from "./support.ts";
import { type LoopbackCluster, withLoopbackCluster } from "../../harness/loopback_cluster.ts";

const NAMES = ["a", "b", "c", "d", "e", "spare"];

/** Replicas that share one configuration, and whose state is the sum of their commands. */
class Replicas {
  readonly nodes = new Map<string, Node>();
  readonly sums = new Map<string, number>();
  readonly warnings: string[] = [];
  readonly abort = new AbortController();
  readonly directory: string;
  readonly #cluster: LoopbackCluster;
  readonly #initial: readonly string[];

  constructor(cluster: LoopbackCluster, initial: readonly string[]) {
    this.directory = cluster.directory;
    this.#cluster = cluster;
    this.#initial = initial;
  }

  address(name: string): string {
    return this.#cluster.peer(NAMES.indexOf(name) + 1);
  }

  /** Opens the replica on the host `host`, by default under that name. */
  start(host: string, options: Partial<OpenOptions> = {}): Promise<Node> {
    const log = (text: string) => void this.warnings.push(`${host}: ${text}`);
    this.sums.set(host, 0);
    const opening = open({
      id: host,
      cluster: "shop",
      data: join(this.directory, host),
      members: Object.fromEntries(this.#initial.map((name) => [name, this.address(name)])),
      address: this.address(host),
      autoJoin: true,
      insecure: options.tls === undefined,
      signal: this.abort.signal,
      tickMs: 30,
      logger: { debug() {}, info() {}, warn: log, error: log },
      machine: {
        apply: (command) => void this.sums.set(host, this.sums.get(host)! + command[0]),
        snapshot: () => Uint8Array.of(this.sums.get(host)!),
        restore: (state) => void this.sums.set(host, state[0]),
      },
      ...options,
    }).then((node) => (this.nodes.set(host, node), node));
    opening.catch(() => {});
    return this.#cluster.adopt(opening);
  }

  /** Starts the initial members and commits the command 7. */
  async bootstrap(options: (name: string) => Partial<OpenOptions> = () => ({})): Promise<Node[]> {
    const opening = this.#initial.map((name) => this.start(name, options(name)));
    const [first] = this.#initial;
    const { autoJoin = true, tls } = options(first);
    if (autoJoin) await initCluster(this.address(first), { tls });
    const nodes = await Promise.all(opening);
    await nodes[0].propose(Uint8Array.of(7), LONG);
    return nodes;
  }

  async wipe(...hosts: string[]): Promise<void> {
    await Promise.all(hosts.map((host) => this.nodes.get(host)!.stop({ handoverMs: 0 })));
    for (const host of hosts) rmSync(join(this.directory, host), { recursive: true });
  }

  /** Waits until a replica is a voter with the state, and sees exactly these voters. */
  async expect(host: string, names: string): Promise<void> {
    const node = this.nodes.get(host)!;
    const seen = () => node.members().map(({ name, voter }) => voter ? name : "?").sort().join("");
    await until(
      () => `${host} to see ${names} and the sum 7, not ${seen()} and ${this.sums.get(host)}`,
      () => seen() === names && this.sums.get(host) === 7,
    );
  }

  /** Waits until a replica sees exactly these members, with learners in parentheses. */
  lists(host: string, expected: string): Promise<unknown> {
    const seen = () =>
      this.nodes.get(host)!.members().map(({ name, voter }) => voter ? name : `(${name})`).join("");
    return until(() => `${host} to list ${expected}, not ${seen()}`, () => seen() === expected);
  }

  /** Creates a CA and node certificates. Returns the `tls` option of a name. */
  async issue(names: string): Promise<(name: string) => TlsOptions> {
    const dir = join(this.directory, "certs");
    await flaredb("cert", "ca", "--dir", dir);
    const common = ["--dir", dir, "--cluster", "shop", "--hosts", "127.0.0.1"];
    for (const name of names) await flaredb("cert", "node", ...common, "--name", name);
    return (name) => {
      const [ca, certificate, privateKey] = ["ca.pem", `node-${name}.pem`, `node-${name}.key`]
        .map((file) => readFileSync(join(dir, file)));
      return { certificates: { ca, certificate, privateKey } };
    };
  }

  /** Runs `body` with a transport that claims a node ID and can call the member `a`, node 1. */
  async call<Result>(
    id: number,
    tls: TlsOptions,
    body: (transport: GrpcTransport) => Promise<Result>,
  ): Promise<Result> {
    const transport = new GrpcTransport({
      id,
      cluster: "shop",
      listen: "127.0.0.1:0",
      tls: { ...tls, names: { cluster: "shop", members: () => [] } },
    });
    try {
      await transport.start({ receive() {}, unreachable() {} });
      transport.addNode(1, this.address("a"));
      return await body(transport);
    } finally {
      await transport.close();
    }
  }

  logged(pattern: RegExp): Promise<unknown> {
    return until(
      () => `${pattern} in ${this.warnings}`,
      () => this.warnings.some((line) => pattern.test(line)),
    );
  }
}

function withReplicas(initial: string, body: (replicas: Replicas) => Promise<void>): Promise<void> {
  return withLoopbackCluster({}, async (cluster) => {
    const replicas = new Replicas(cluster, [...initial]);
    try {
      await body(replicas);
    } finally {
      replicas.abort.abort();
    }
  });
}

fullTest(
  "autoJoin grows a cluster, and a removed name returns only after it is added again",
  () =>
    withReplicas("abc", async (replicas) => {
      const joining = replicas.start("d");
      const [a] = await replicas.bootstrap();
      const d = await joining;
      await replicas.expect("d", "abcd");
      await a.remove("d", LONG);
      assert.equal((await d.stopped)?.code, "REMOVED");
      const error = await (await replicas.start("d")).stopped;
      assert.match(error!.message, /was removed.*add it as a new member.*empty data directory/);
      await assert.rejects(a.remove("d", LONG), { code: "UNKNOWN_PEER" });
      await replicas.wipe("d");
      const returning = replicas.start("d");
      await replicas.logged(/^d: .*"d" was removed.*flaredb member add/);
      assert.equal(a.members().length, 3);
      await a.addLearner({ name: "d", address: replicas.address("d"), becomesVoter: true }, LONG);
      assert.ok((await returning).nodeId > d.nodeId);
      await replicas.expect("d", "abcd");
    }),
);

fullTest(
  "a wiped follower or leader replaces itself under a new ID",
  () =>
    withReplicas("abc", async (replicas) => {
      await replicas.bootstrap();
      let lastId = 3;
      for (const isLeader of [false, true]) {
        const members = replicas.nodes.get("a")!.members();
        const name = members.find(({ leader }) => leader === isLeader)!.name!;
        await replicas.wipe(name);
        const { nodeId } = await replicas.start(name);
        assert.ok(nodeId > lastId);
        lastId = nodeId;
        for (const host of "abc") await replicas.expect(host, "abc");
      }
      assert.deepEqual(
        replicas.warnings.filter((line) => /mismatch|rejected peer|failed to/.test(line)),
        [],
      );
      await replicas.nodes.get("b")!.stop();
      await assert.rejects(replicas.start("b", { id: "a" }), /belongs to the member "b"/);
      await replicas.start("b");
      await replicas.expect("b", "abc");
    }),
);

fullTest(
  "a replica displaces its namesake only once that stops responding",
  () =>
    withReplicas("abc", async (replicas) => {
      const [a, , c] = await replicas.bootstrap();
      const second = replicas.start("spare", { id: "c" });
      await replicas.logged(/spare: .*ID 3 has the name "c" and still responds/);
      assert.equal(a.members().length, 3);
      await c.stop();
      await second;
      await replicas.expect("spare", "abc");
    }),
);

fullTest(
  "with a majority wiped, replicas wait and name the recovery command",
  () =>
    withReplicas("abc", async (replicas) => {
      await replicas.bootstrap();
      // a and b can commit without c, and recovery keeps only what c has stored.
      await replicas.expect("c", "abc");
      await replicas.wipe("a", "b");
      const waiting = ["a", "b"].map((name) => replicas.start(name));
      for (const name of "ab") await replicas.logged(new RegExp(`^${name}: .*flaredb recover`));
      await replicas.nodes.get("c")!.stop();
      const [old, data] = ["c", "recovered"].map((name) => join(replicas.directory, name));
      const { code, text } = await flaredb("recover", old, "--data-dir", data, "--yes");
      assert.equal(code, 0, text);
      await replicas.start("c", { data });
      await Promise.all(waiting);
      for (const host of "abc") await replicas.expect(host, "abc");
    }),
);

fullTest(
  "an empty replica prints the init command, which needs all initial members",
  () =>
    withReplicas("ab", async (replicas) => {
      const opening = replicas.start("a");
      await replicas.logged(/no cluster was found.*`flaredb init 127\.0\.0\.1:\d+`/);
      await assert.rejects(initCluster(replicas.address("a"), { timeoutMs: 300 }), {
        name: "TimedOutError",
        message: /all initial members must respond\. "b" at /,
      });
      replicas.abort.abort(new Error("interrupted"));
      await assert.rejects(opening, /interrupted/);
    }),
);

fullTest(
  "flaredb init stops waiting when it is interrupted",
  () =>
    withReplicas("ab", async (replicas) => {
      const opening = replicas.start("a");
      const terminal = new FakeTerminal();
      const exited = runCommandLine(["init", replicas.address("a")], terminal);
      await replicas.logged(/no cluster was found/);
      terminal.controller.abort("SIGINT");
      assert.notEqual(await exited, 0);
      assert.match(terminal.errors, /was cancelled by its caller and has no effect/);
      replicas.abort.abort(new Error("interrupted"));
      await assert.rejects(opening, /interrupted/);
    }),
);

fullTest(
  "a wiped initial member that knows no other member learns a contact from the leader",
  () =>
    withReplicas("a", async (replicas) => {
      await replicas.bootstrap();
      await Promise.all(["b", "c"].map((name) => replicas.start(name)));
      for (const host of "abc") await replicas.expect(host, "abc");
      await replicas.wipe("a");
      assert.ok((await replicas.start("a")).nodeId > 3);
      await replicas.expect("a", "abc");
    }),
);

fullTest(
  "init is refused once an initial member knows a cluster, even one that was wiped",
  () =>
    withReplicas("a", async (replicas) => {
      await replicas.bootstrap();
      const address = replicas.address("a");
      await assert.rejects(initCluster(address), { code: "CLUSTER_EXISTS" });
      await replicas.start("b");
      await replicas.expect("b", "ab");
      await replicas.nodes.get("a")!.transferLeader(2, LONG);
      await replicas.wipe("a");
      void replicas.start("a");
      await replicas.logged(/^a: .*the cluster exists.*flaredb recover/);
      await assert.rejects(initCluster(address), { code: "CLUSTER_EXISTS" });
    }),
);

fullTest(
  "init fails if its replica joins an existing cluster after the dry run",
  () =>
    withReplicas("a", async (replicas) => {
      await replicas.bootstrap();
      await replicas.start("b");
      await withTransports(async (start) => {
        // Stands for a replica that is empty at the first request, and is "b" from then on.
        const { transport, recorder } = await start(1);
        let requests = 0;
        const describe = (request: Uint8Array) =>
          requests++ === 0
            ? Promise.resolve(encodeDiscoveryResponse({}))
            : transport.discover(replicas.address("b"), request, LONG.timeoutMs);
        Object.assign(recorder, { describe });
        await assert.rejects(initCluster(transport.address()), { code: "CLUSTER_EXISTS" });
        assert.ok(requests > 1);
      });
    }),
);

fullTest(
  "a wiped initial member waits while the survivors are down, and then rejoins",
  () =>
    withReplicas("a", async (replicas) => {
      await replicas.bootstrap();
      await Promise.all(["b", "c"].map((name) => replicas.start(name)));
      for (const host of "abc") await replicas.expect(host, "abc");
      await Promise.all([..."bc"].map((host) => replicas.nodes.get(host)!.stop({ handoverMs: 0 })));
      await replicas.wipe("a");
      const waiting = replicas.start("a");
      await replicas.logged(/^a: .*no cluster was found/);
      await Promise.all(["b", "c"].map((name) => replicas.start(name)));
      assert.ok((await waiting).nodeId > 3);
      await replicas.expect("a", "abc");
    }),
);

fullTest(
  "a learner keeps the operator's role, and a second process gets a new ID",
  () =>
    withReplicas("a", async (replicas) => {
      const [a] = await replicas.bootstrap();
      await a.addLearner({ peerId: 2, address: replicas.address("b") }, LONG);
      const first = await replicas.start("b");
      await first.read(LONG);
      await replicas.wipe("b");
      const second = await replicas.start("b");
      await second.read(LONG);
      assert.deepEqual([first.nodeId, second.nodeId], [2, 3]);
      // The leader has considered b by the time it promotes a later learner.
      await replicas.start("c");
      await replicas.lists("a", "a(b)c");
    }),
);

fullTest(
  "a voter that the operator replaces cannot replace itself",
  () =>
    withReplicas("abc", async (replicas) => {
      const [a] = await replicas.bootstrap();
      await replicas.lists("a", "abc");
      await replicas.wipe("c");
      await a.read(LONG);
      await a.addLearner({ name: "d", address: replicas.address("d"), replaces: 3 }, LONG);
      void replicas.start("c");
      await replicas.logged(/^c: .*another member is replacing "c": stop this replica/);
      assert.equal((await replicas.start("d")).nodeId, 4);
      await replicas.expect("d", "abd");
      await replicas.logged(/^c: .*"c" was removed/);
    }),
);

fullTest(
  "a new name becomes a voter only while all voters respond, unless the operator promotes it",
  () =>
    withReplicas("abc", async (replicas) => {
      const [a, , c] = await replicas.bootstrap();
      await c.stop();
      await a.read(LONG);
      await replicas.start("d");
      await replicas.logged(/cannot be promoted while c does not respond/);
      await replicas.start("e");
      await replicas.logged(/e cannot be promoted while c/);
      await a.promote("e", LONG);
      await replicas.lists("a", "abc(d)e");
      await replicas.start("c");
      await replicas.expect("d", "abcde");
    }),
);

fullTest(
  "named members follow a changed members option",
  () =>
    withReplicas("ab", async (replicas) => {
      const nodes = await replicas.bootstrap();
      await replicas.expect("b", "ab");
      await Promise.all(nodes.map((node) => node.stop({ handoverMs: 0 })));
      const members = { a: replicas.address("d"), b: replicas.address("e") };
      const [a] = await Promise.all(
        Object.entries(members).map(([name, address]) =>
          replicas.start(name, { members, address })
        ),
      );
      await a.propose(Uint8Array.of(0), LONG);
      const listed = () => a.members().map(({ address }) => address).join();
      await until(listed, () => listed() === Object.values(members).join());
    }),
);

fullTest(
  "a replica whose version is too old cannot join",
  () =>
    withReplicas("a", async (replicas) => {
      const [a] = await replicas.bootstrap(() => ({ version: 2 }));
      await assert.rejects(replicas.start("b", { version: 1 }), { code: "VERSION_UNSUPPORTED" });
      assert.equal(a.members().length, 1);
    }),
);

fullTest(
  "with TLS, a replica joins only under the name in its certificate",
  () =>
    withReplicas("a", async (replicas) => {
      const tlsOf = await replicas.issue("ab");
      const [a] = await replicas.bootstrap(() => ({ tls: tlsOf("a") }));
      // The etcd trust model skips the replica's check of its own certificate.
      const tls = { ...tlsOf("b"), trust: "etcd", skipAddressCheck: true } as const;
      void replicas.start("c", { tls, insecure: true });
      await replicas.logged(/^c: .*did not present a peer certificate for the name "c"/);
      assert.equal(a.members().length, 1);
      await replicas.start("b", { tls: tlsOf("b") });
      await replicas.expect("b", "ab");
    }),
);

fullTest(
  "with TLS, init needs the certificate of an initial member",
  () =>
    withReplicas("a", async (replicas) => {
      const tlsOf = await replicas.issue("ab");
      const opening = replicas.start("a", { tls: tlsOf("a") });
      await replicas.logged(/flaredb init \S+ --cacert CA --cert CERT --key KEY/);
      const file = (name: string) => join(replicas.directory, "certs", name);
      const init = (name: string) =>
        flaredb(
          ...["init", replicas.address("a"), "--cacert", file("ca.pem")],
          ...["--cert", file(`node-${name}.pem`), "--key", file(`node-${name}.key`)],
        );
      const refused = await init("b");
      assert.notEqual(refused.code, 0);
      assert.match(refused.text, /no initial member's peer certificate/);
      assert.deepEqual(await init("a"), { code: 0, text: "Cluster created.\n" });
      await (await opening).read(LONG);
    }),
);

for (const autoJoin of [true, false]) {
  fullTest(
    `with TLS, a caller that is not admitted learns nothing (autoJoin: ${autoJoin})`,
    () =>
      withReplicas("abc", async (replicas) => {
        const tlsOf = await replicas.issue("abcd");
        const [a, , c] = await replicas.bootstrap((name) => ({ tls: tlsOf(name), autoJoin }));
        await replicas.lists("a", "abc");
        await a.remove("c", LONG);
        assert.equal((await c.stopped)?.code, "REMOVED");
        await replicas.lists("a", "ab");
        const bootstrap = { diskId: "f".repeat(32) };
        const askForDisks = async (transport: GrpcTransport) =>
          BootstrapReport.decode(
            await transport.request(1, PeerRequest.encode({ bootstrap }), 9_000),
          );
        await assert.rejects(replicas.call(99, tlsOf("c"), askForDisks));
        await replicas.logged(/^a: .*belongs to "c", which was removed/);
        for (const [id, name] of [[3, "c"], [99, "d"]] as const) {
          await replicas.call(id, tlsOf(name), async (transport) => {
            const { diskId, disks, initialNodes, isCallerRemoved } = await askForDisks(transport);
            assert.deepEqual([diskId, disks, initialNodes], ["0".repeat(32), [], []]);
            assert.equal(isCallerRemoved, name === "c");
            const join = { name, address: replicas.address(name), token: "1", isAutomatic: true };
            for (const request of [{}, { join }]) {
              const response = await discover(transport, replicas.address("a"), request, 9_000);
              assert.deepEqual([response.members, response.assignedId], [[], 0]);
            }
          });
        }
        await replicas.lists("a", "ab");
      }),
  );
}

fullTest(
  "without autoJoin, a named node waits until it is added, and needs no init",
  () =>
    withReplicas("ab", async (replicas) => {
      const [a] = await replicas.bootstrap(() => ({ autoJoin: false }));
      await assert.rejects(initCluster(replicas.address("a")), { code: "INIT_REFUSED" });
      const opening = replicas.start("c", { autoJoin: false });
      await replicas.logged(/lists no learner with the name "c".*add it/);
      const address = replicas.address("c");
      await assert.rejects(a.addLearner({ name: "b", address }, LONG), { code: "ALREADY_MEMBER" });
      await a.addLearner({ name: "c", address, becomesVoter: true }, LONG);
      assert.equal((await opening).nodeId, 3);
      await replicas.expect("c", "abc");
    }),
);

fullTest(
  "member add prints a name as the id if the members have names",
  () =>
    withReplicas("a", async (replicas) => {
      const address = replicas.address("spare");
      await replicas.bootstrap(() => ({ autoJoin: false, admin: adminPort({ address }) }));
      const { text } = await flaredb(
        "member",
        "add",
        replicas.address("b"),
        "--endpoints",
        address,
      );
      assert.match(text, /id: "NAME", address/);
      await replicas.start("b", { autoJoin: false });
      await replicas.expect("b", "ab");
    }),
);

test("autoJoin rejects a numeric id", () =>
  withReplicas(
    "a",
    (replicas) =>
      assert.rejects(
        replicas.start("a", { id: 1 }),
        /autoJoin assigns node IDs, so id must be a name/,
      ),
  ));

test("autoJoin needs certificates that are bound to names, or insecure, even on loopback", () =>
  withReplicas("a", async (replicas) => {
    const tlsOf = await replicas.issue("a");
    for (const tls of [undefined, { ...tlsOf("a"), trust: "etcd" } as const]) {
      await assert.rejects(replicas.start("a", { tls, insecure: false }), {
        name: "ConfigError",
        message: /autoJoin would admit any caller/,
      });
    }
  }));

fullTest(
  "after one replica is restored, the others join it and not the old cluster",
  () =>
    withReplicas("abc", async (replicas) => {
      const tlsOf = await replicas.issue("abcde");
      const start = (name: string) => replicas.start(name, { tls: tlsOf(name) });
      const [a] = await replicas.bootstrap((name) => ({ tls: tlsOf(name) }));
      await start("d");
      await replicas.expect("a", "abcd");
      await a.remove("d", LONG);
      const file = join(replicas.directory, "backup");
      await saveBackup(a, file, LONG);
      await a.propose(Uint8Array.of(1), LONG);
      await replicas.wipe("b", "d");
      await restoreBackup({
        from: file,
        data: join(replicas.directory, "b"),
        id: "b",
        voters: ["b"],
      });
      // If b was the leader, a removal that is forwarded to it would be lost.
      await a.read(LONG);
      // A running member stops a restored replica that it still lists.
      await a.remove("b", LONG);
      for (const name of "ac") await replicas.lists(name, "ac");
      const b = await start("b");
      await replicas.expect("b", "b");

      // The old cluster still has a quorum, and would admit a new name.
      const waiting = start("e");
      await replicas.logged(/^e: .*different clusters of this name have responded/);
      assert.deepEqual([a.members().length, b.members().length], [2, 1]);
      await replicas.wipe("a", "c");
      await Promise.all([start("a"), start("c"), waiting]);
      for (const name of "abce") await replicas.expect(name, "abce");
      void start("d");
      await replicas.logged(/^d: .*"d" was removed/);
    }),
);

fullTest(
  "a superseded copy rejoins at its next start, and keeps its files",
  () =>
    withReplicas("a", async (replicas) => {
      const [data, copy] = ["a", "copy"].map((name) => join(replicas.directory, name));
      await (await replicas.bootstrap())[0].stop();
      cpSync(data, copy, { recursive: true });
      await Promise.all([..."abc"].map((name) => replicas.start(name)));
      for (const name of "abc") await replicas.expect(name, "abc");
      await replicas.wipe("a");
      cpSync(copy, data, { recursive: true });
      cpSync(copy, join(data, "superseded-1"), { recursive: true });
      const error = await replicas.start("a").then((node) => node.stopped, (error) => error);
      assert.equal(error.code, "DISK_LOST");
      await replicas.start("a");
      await replicas.expect("a", "abc");
      const kept = [1, 2].map((number) => readStoredNode(join(data, `superseded-${number}`))!);
      assert.deepEqual(kept.map(({ regions }) => regions[0].state.facts.isSuperseded), [
        false,
        true,
      ]);
    }),
);

fullTest(
  "only the process at the added address takes the place of an unnamed learner",
  () =>
    withReplicas("a", async (replicas) => {
      const tlsOf = await replicas.issue("acd");
      const options = (name: string) => ({ autoJoin: false, tls: tlsOf(name) });
      const [a] = await replicas.bootstrap(options);
      const [own, added] = [replicas.address("c"), replicas.address("d")];
      await a.addLearner({ peerId: 2, address: added, becomesVoter: true }, LONG);
      void replicas.start("c", { ...options("c"), address: `${own},${added}`, listen: own });
      await replicas.logged(/^c: .*the leader cannot reach it/);

      // The intended replica is up but has not reached the leader, and another repeats its token.
      const token = "public";
      const tls = { ...tlsOf("d"), names: { cluster: "shop", members: () => [] } };
      const waiting = new GrpcTransport({ id: NO_ID, cluster: "shop", listen: added, tls });
      const describe = () => Promise.resolve(encodeDiscoveryResponse({ name: "d", token }));
      try {
        await waiting.start({ receive() {}, unreachable() {}, describe });
        const join = { name: "c", address: added, token, libraryVersion: LIBRARY_VERSION };
        const { refusal } = await replicas.call(NO_ID, tlsOf("c"), (transport) =>
          discover(transport, replicas.address("a"), { join }, LONG.timeoutMs));
        assert.match(refusal, /another process answers/);
      } finally {
        await waiting.close();
      }
      await replicas.start("d", options("d"));
      await replicas.expect("d", "ad");
    }),
);

fullTest("member add --name admits only that name", () =>
  withReplicas("a", async (replicas) => {
    const [admin, address] = [replicas.address("spare"), replicas.address("c")];
    await replicas.bootstrap(() => ({ autoJoin: false, admin: adminPort({ address: admin }) }));
    const add = (name: string) =>
      flaredb("member", "add", address, "--name", name, "--endpoints", admin);
    assert.match((await add("7")).text, /not all digits/);
    assert.match((await add("d")).text, /id: "d"/);
    void replicas.start("c", { autoJoin: false });
    await replicas.logged(/^c: .*lists no learner/);
    await replicas.start("d", { autoJoin: false });
    await replicas.expect("d", "ad");
  }));

fullTest(
  "a restore bars the names that were removed after its backup",
  () =>
    withReplicas("a", async (replicas) => {
      const [file, data] = ["backup", "a"].map((name) => join(replicas.directory, name));
      await saveBackup((await replicas.bootstrap())[0], file, LONG);
      await replicas.wipe("a");
      const restore = (names: string) =>
        flaredb(
          "snapshot",
          "restore",
          file,
          "--data-dir",
          data,
          "--name",
          "a",
          "--removed-names",
          names,
        );
      assert.match((await restore("a")).text, /members that are not restored/);
      assert.equal((await restore("c,d")).code, 0);
      await replicas.start("a");
      void replicas.start("d");
      await replicas.logged(/^d: .*"d" was removed/);
    }),
);
