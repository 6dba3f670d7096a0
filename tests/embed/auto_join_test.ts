import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { type Node, open, type OpenOptions } from "../../mod.ts";
import { adminPort } from "../../src/admin/mod.ts";
import { reservePorts } from "../harness/reserved_ports.ts";
import { fullTest } from "../harness/tiers.ts";
import { until } from "../harness/wait.ts";
import { withDirectory } from "../tls/support.ts";
import { flaredb, LONG } from "./support.ts";

const NAMES = ["a", "b", "c", "d", "e", "spare"];

/** Replicas that share one configuration, and whose state is the sum of their commands. */
class Replicas {
  readonly nodes = new Map<string, Node>();
  readonly sums = new Map<string, number>();
  readonly warnings: string[] = [];
  readonly abort = new AbortController();
  readonly opening: Promise<Node>[] = [];
  readonly directory: string;
  readonly #ports: readonly number[];
  readonly #initial: readonly string[];

  constructor(directory: string, ports: readonly number[], initial: readonly string[]) {
    this.directory = directory;
    this.#ports = ports;
    this.#initial = initial;
  }

  address(name: string): string {
    return `127.0.0.1:${this.#ports[NAMES.indexOf(name)]}`;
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
    this.opening.push(opening);
    return opening;
  }

  /** Starts the initial members and commits the command 7. */
  async bootstrap(options: (name: string) => Partial<OpenOptions> = () => ({})): Promise<Node[]> {
    const nodes = await Promise.all(this.#initial.map((name) => this.start(name, options(name))));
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
      () => `${host} to see ${names}, not ${seen()}`,
      () => seen() === names && this.sums.get(host) === 7,
    );
  }

  logged(pattern: RegExp): Promise<unknown> {
    return until(
      () => `${pattern} in ${this.warnings}`,
      () => this.warnings.some((line) => pattern.test(line)),
    );
  }
}

function withReplicas(initial: string, body: (replicas: Replicas) => Promise<void>): Promise<void> {
  return withDirectory(async (directory) => {
    const replicas = new Replicas(directory, await reservePorts(NAMES.length), [...initial]);
    try {
      await body(replicas);
    } finally {
      replicas.abort.abort();
      const stop = async (node: Promise<Node>) => (await node).stop({ handoverMs: 0 });
      await Promise.allSettled(replicas.opening.map(stop));
    }
  });
}

fullTest(
  "autoJoin grows a cluster, and a removed name returns only with an empty disk",
  () =>
    withReplicas("abc", async (replicas) => {
      const joining = replicas.start("d");
      const [a] = await replicas.bootstrap();
      const d = await joining;
      await replicas.expect("d", "abcd");
      await a.remove("d", LONG);
      assert.equal((await d.stopped)?.code, "REMOVED");
      const error = await (await replicas.start("d")).stopped;
      assert.match(error!.message, /was removed.*start it with an empty data directory/);
      await assert.rejects(a.remove("d", LONG), { code: "UNKNOWN_PEER" });
      await replicas.wipe("d");
      assert.ok((await replicas.start("d")).nodeId > d.nodeId);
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
        replicas.warnings.filter((line) => /mismatch|Rejected peer|Failed to/.test(line)),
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
      await replicas.logged(/spare: .*node 3 has the name "c" and still responds/);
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
  "a wiped initial member that reaches no other waits",
  () =>
    withReplicas("ab", async (replicas) => {
      const opening = replicas.start("a");
      await replicas.logged(/bootstrap needs all initial members \(missing: b\)/);
      replicas.abort.abort(new Error("interrupted"));
      await assert.rejects(opening, /interrupted/);
    }),
);

fullTest(
  "members that joined later keep the wiped initial members from bootstrapping",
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
  "a wiped initial member that has seen its cluster does not bootstrap after a restart",
  () =>
    withReplicas("a", async (replicas) => {
      await replicas.bootstrap();
      await replicas.start("b");
      await replicas.expect("b", "ab");
      await replicas.wipe("a");
      const abort = new AbortController();
      const waiting = replicas.start("a", { signal: abort.signal });
      await replicas.logged(/^a: .*the cluster exists.*flaredb recover/).finally(() =>
        abort.abort()
      );
      await assert.rejects(waiting);
      await replicas.nodes.get("b")!.stop({ handoverMs: 0 });
      replicas.warnings.length = 0;
      void replicas.start("a");
      await replicas.logged(/^a: .*the cluster exists.*flaredb recover/);
    }),
);

fullTest(
  "a cluster that formed while the survivors were down never merges, and both sides report it",
  () =>
    withReplicas("a", async (replicas) => {
      await replicas.bootstrap();
      await Promise.all(["b", "c"].map((name) => replicas.start(name)));
      for (const host of "abc") await replicas.expect(host, "abc");
      await Promise.all([..."bc"].map((host) => replicas.nodes.get(host)!.stop({ handoverMs: 0 })));
      await replicas.wipe("a");
      const a = await replicas.start("a");
      await a.propose(Uint8Array.of(1), LONG);
      const [b, c] = await Promise.all(["b", "c"].map((name) => replicas.start(name)));
      for (const host of "abc") {
        await replicas.logged(new RegExp(`^${host}: two clusters.*flaredb recover`));
      }
      await b.propose(Uint8Array.of(0), LONG);
      await Promise.all([a, b, c].map((node) => node.read(LONG)));
      assert.deepEqual([..."abc"].map((host) => replicas.sums.get(host)), [1, 7, 7]);
      assert.equal(a.members().length, 1);
      await replicas.wipe("a");
      await replicas.start("a");
      await replicas.expect("a", "abc");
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
      const dir = join(replicas.directory, "certs");
      await flaredb("cert", "ca", "--dir", dir);
      for (const name of "ab") {
        await flaredb(
          "cert",
          "node",
          "--dir",
          dir,
          "--cluster",
          "shop",
          "--name",
          name,
          "--hosts",
          "127.0.0.1",
        );
      }
      const certificatesOf = (name: string) => {
        const [ca, certificate, privateKey] = ["ca.pem", `node-${name}.pem`, `node-${name}.key`]
          .map((file) => readFileSync(join(dir, file)));
        return { ca, certificate, privateKey };
      };
      const [a] = await replicas.bootstrap(() => ({ tls: { certificates: certificatesOf("a") } }));
      const certificates = certificatesOf("b");
      // The etcd trust model skips the replica's check of its own certificate.
      void replicas.start("c", { tls: { certificates, trust: "etcd", skipAddressCheck: true } });
      await replicas.logged(/^c: .*did not present a peer certificate for the name "c"/);
      assert.equal(a.members().length, 1);
      await replicas.start("b", { tls: { certificates } });
      await replicas.expect("b", "ab");
    }),
);

fullTest(
  "without autoJoin, a named node waits until it is added",
  () =>
    withReplicas("ab", async (replicas) => {
      const [a] = await replicas.bootstrap(() => ({ autoJoin: false }));
      const opening = replicas.start("c", { autoJoin: false });
      await replicas.logged(/lists no learner with its name/);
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
