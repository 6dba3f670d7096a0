/** Nodes of one cluster, each in a process of its own, which come and go, and a client that writes meanwhile. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { reservePorts } from "../harness/reserved_ports.ts";
import { EtcdClient, EtcdError, type Member } from "../../src/etcd/mod.ts";
import { type Sandbox, type TestProcess, until } from "./support.ts";

/** What all of them call their cluster. */
export const CLUSTER = "shop";
export const HOST = "127.0.0.1";

/** A node whose process was started. */
export interface RunningNode {
  readonly id: number;
  readonly peer: string;
  readonly client: string;
  readonly data: string;
  process: TestProcess;
}

/** Nodes of one cluster, which come and go. */
export class Nodes {
  readonly running = new Map<number, RunningNode>();
  readonly #sandbox: Sandbox;
  readonly #ports: number[];
  /** The folder of the certificates, when the nodes speak TLS. */
  readonly #certificates: string | undefined;

  private constructor(sandbox: Sandbox, ports: number[], certificates: string | undefined) {
    this.#sandbox = sandbox;
    this.#ports = ports;
    this.#certificates = certificates;
  }

  /** Starts the first members, with ids from 1. @param certificates a folder, to speak TLS. */
  static async start(sandbox: Sandbox, count: number, certificates?: string): Promise<Nodes> {
    const nodes = new Nodes(sandbox, await reservePorts(2 * count + 12), certificates);
    const first = Array.from({ length: count }, (_, at) => nodes.place(at + 1));
    const members = listOf(first);
    for (const place of first) nodes.run(place, ["--members", members]);
    await nodes.votersAre(first.map(({ id }) => id));
    return nodes;
  }

  /** A place for a node that is not there yet. */
  place(id: number): Omit<RunningNode, "process"> {
    const [peer, client] = this.#ports.splice(0, 2).map((port) => `${HOST}:${port}`);
    return { id, peer, client, data: join(this.#sandbox.folder, `node-${id}`) };
  }

  /** Starts a node. */
  run(place: Omit<RunningNode, "process">, options: readonly string[]): RunningNode {
    const { id, peer, client, data } = place;
    const started = this.#sandbox.flaredb([
      "start",
      ...["--id", `${id}`, "--cluster-id", CLUSTER, "--data", data],
      ...["--peer-listen", peer, "--client-listen", client, "--tick-ms", "50"],
      ...this.#certificates === undefined ? [] : tlsOptions(this.#certificates, id),
      ...options,
    ]);
    const node = { ...place, process: started };
    this.running.set(id, node);
    return node;
  }

  /** Starts a node that was added. */
  join(place: Omit<RunningNode, "process">, options: readonly string[] = []): RunningNode {
    const members = listOf([...this.running.values()]);
    return this.run(place, ["--join", "--members", members, ...options]);
  }

  /** Kills a node, as a power cut would, and takes its disk away. */
  async lose(id: number): Promise<void> {
    const node = this.running.get(id)!;
    this.running.delete(id);
    node.process.kill("SIGKILL");
    await node.process.exitCode();
    rmSync(node.data, { recursive: true });
  }

  /** Kills a node that may keep its disk. */
  async kill(id: number): Promise<RunningNode> {
    const node = this.running.get(id)!;
    this.running.delete(id);
    node.process.kill("SIGKILL");
    await node.process.exitCode();
    return node;
  }

  /** The places where clients are served now. */
  get endpoints(): string[] {
    return [...this.running.values()].map(({ client }) => client);
  }

  /** Runs `flaredb member` against all nodes that run; it must succeed. */
  async member(...args: string[]): Promise<Record<string, unknown>> {
    const endpoints = this.endpoints.join(",");
    const ca = this.#ca();
    const tls = ca === undefined ? [] : ["--cacert", ca];
    const all = ["member", ...args, "--endpoints", endpoints, "--json", ...tls];
    const { code, stdout, stderr } = await this.#sandbox.run(all);
    assert.equal(code, 0, `${all.join(" ")}: ${stderr}\n${this.transcripts()}`);
    return JSON.parse(stdout);
  }

  /** What a member that runs says who the members are. */
  async members(endpoints: readonly string[] = this.endpoints): Promise<readonly Member[]> {
    const list = async (client: EtcdClient) => (await client.memberList()).members;
    return await withClient(endpoints, list, this.#ca());
  }

  #ca(): string | undefined {
    return this.#certificates && join(this.#certificates, "ca.pem");
  }

  /** Waits until these vote, and nobody else. */
  async votersAre(ids: readonly number[]): Promise<void> {
    const expected = ids.join(" ");
    let found = "";
    await until(`the voters ${expected}`, async () => {
      try {
        const members = await this.members();
        found = members.filter(({ isLearner }) => !isLearner).map(({ nodeId }) => nodeId).join(" ");
        return found === expected;
      } catch (error) {
        if (error instanceof EtcdError) return false;
        throw error;
      }
    }, 120_000).catch((error) => {
      throw new Error(`${error.message}: found ${found}\n${this.transcripts()}`);
    });
  }

  /** The node that leads. */
  async leader(): Promise<number> {
    return await until("a leader", async () => {
      try {
        const { leaderNodeId } = await withClient(this.endpoints, (client) => client.status());
        return this.running.has(leaderNodeId) && leaderNodeId;
      } catch {
        return false;
      }
    });
  }

  transcripts(): string {
    return [...this.running.values()].map(({ process }) => process.transcript()).join("\n");
  }
}

/** The nodes as `--members` takes them. */
export function listOf(nodes: readonly Omit<RunningNode, "process">[]): string {
  return nodes.map(({ id, peer, client }) => `${id}=${peer}/${client}`).join(",");
}

/** Makes calls with a client, which is closed afterwards. */
export async function withClient<T>(
  endpoints: readonly string[],
  call: (client: EtcdClient) => Promise<T>,
  ca?: string,
): Promise<T> {
  const tls = ca === undefined ? {} : { tls: { ca: readFileSync(ca) } };
  const client = new EtcdClient({ endpoints, deadlineMs: 10_000, ...tls });
  try {
    return await call(client);
  } finally {
    client.close();
  }
}

/** The options of a node that shows the certificate of `id`. */
function tlsOptions(certificates: string, id: number): string[] {
  const [ca, own, key] = ["ca.pem", `node-${id}.pem`, `node-${id}.key`]
    .map((name) => join(certificates, name));
  return [
    ...["--peer-trusted-ca-file", ca, "--peer-cert-file", own, "--peer-key-file", key],
    ...["--cert-file", own, "--key-file", key],
  ];
}

/** Writes keys one after another, whoever serves, and notes which were acknowledged. */
export class Writer {
  readonly acknowledged: string[] = [];
  readonly #nodes: Nodes;
  #stopped = false;
  readonly #ended: Promise<void>;

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
    this.#ended = this.#write();
  }

  async #write(): Promise<void> {
    for (let number = 0; !this.#stopped;) {
      await withClient(this.#nodes.endpoints, async (client) => {
        // The nodes may be others by the time that these are written.
        for (let times = 0; times < 20 && !this.#stopped; times++) {
          const key = `key-${number++}`;
          await client.put(key, `value of ${key}`);
          this.acknowledged.push(key);
        }
      }).catch((error) => {
        if (!(error instanceof EtcdError)) throw error;
      });
    }
  }

  /** Waits until so many more were acknowledged. */
  async more(count: number): Promise<void> {
    const goal = this.acknowledged.length + count;
    await until(`${goal} acknowledged keys`, () => this.acknowledged.length >= goal);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#ended;
  }
}

/** Fails unless a node answers with all these keys. */
export async function assertHolds(node: RunningNode, keys: readonly string[]): Promise<void> {
  await withClient([node.client], async (client) => {
    const { kvs } = await client.get("key-", { prefix: true });
    const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
    const found = new Map(kvs.map(({ key, value }) => [text(key), text(value)]));
    const lost = keys.filter((key) => found.get(key) !== `value of ${key}`);
    assert.deepEqual(lost, [], `node ${node.id}`);
  });
}
