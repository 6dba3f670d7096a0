/** Helpers for membership tests with real processes, and a background writer. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type EtcdClient, EtcdError, type Member } from "../../src/server/etcd/mod.ts";
import type { Sandbox } from "./support.ts";
import { until } from "../harness/wait.ts";
import {
  allocateMembers,
  clusterIdOf,
  FAST_TIMING,
  flaredbArguments,
  initialCluster,
  type MemberConfig,
  ProcessCluster,
  type RunningMember,
  withClient,
} from "../harness/process_cluster.ts";

/** Cluster name in the test nodes' certificates. */
export const CLUSTER = "shop";
export const HOST = "127.0.0.1";

const SPARE_MEMBERS = 6;

/** A process cluster with helpers for membership changes. */
export class Nodes extends ProcessCluster {
  /** The derived cluster ID. */
  clusterId = "";
  readonly #sandbox: Sandbox;
  readonly #spares: MemberConfig[];
  readonly #caFile: string | undefined;

  private constructor(sandbox: Sandbox, spares: MemberConfig[], certificates: string | undefined) {
    const caFile = certificates && join(certificates, "ca.pem");
    super([], (member, args) =>
      sandbox.flaredb([
        ...flaredbArguments(member),
        ...FAST_TIMING,
        "--tls-trust=flaredb",
        ...certificates === undefined ? [] : tlsOptions(certificates, member.id),
        ...args,
      ]), caFile === undefined ? undefined : { ca: readFileSync(caFile) });
    this.#sandbox = sandbox;
    this.#spares = spares;
    this.#caFile = caFile;
  }

  /** Bootstraps members 1 to `count`. Enables TLS if `certificates` names a directory. */
  static async start(sandbox: Sandbox, count: number, certificates?: string): Promise<Nodes> {
    const members = await allocateMembers(sandbox.directory, count + SPARE_MEMBERS);
    const nodes = new Nodes(sandbox, members.splice(count), certificates);
    nodes.clusterId = clusterIdOf(members);
    for (const member of members) nodes.run(member, nodes.listing(members));
    await nodes.votersAre(members.map(({ id }) => id));
    return nodes;
  }

  /** Assigns unused addresses and a data directory to member `id`. */
  allocate(id: number): MemberConfig {
    return { ...this.#spares.shift()!, id, data: join(this.#sandbox.directory, `node-${id}`) };
  }

  /** Returns the flag that lists these members. */
  listing(members: readonly MemberConfig[]): string[] {
    return ["--initial-cluster", initialCluster(members, this.#caFile ? "https" : "http")];
  }

  /** Starts a member that joins the running ones. */
  join(member: MemberConfig, args: readonly string[] = []): RunningMember {
    const members = this.listing([...this.running.values(), member]);
    return this.run(member, ["--initial-cluster-state=existing", ...members, ...args]);
  }

  /**
   * Runs `flaredb member` against the running nodes, asserts success and returns the JSON output.
   */
  async member(...args: string[]): Promise<Record<string, unknown>> {
    const endpoints = this.endpoints.join(",");
    const ca = this.#caFile;
    const tls = ca === undefined ? [] : ["--cacert", ca];
    const all = ["member", ...args, "--endpoints", endpoints, "--json", ...tls];
    const { code, stdout, stderr } = await this.#sandbox.run(all);
    assert.equal(code, 0, `${all.join(" ")}: ${stderr}\n${this.transcripts()}`);
    return JSON.parse(stdout);
  }

  /** Returns the member list from one of `endpoints`. */
  async members(endpoints: readonly string[] = this.endpoints): Promise<readonly Member[]> {
    const list = async (client: EtcdClient) => (await client.memberList()).members;
    return await withClient(endpoints, list, { tls: this.tls });
  }

  /** Waits until the voters are exactly `ids`. */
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
}

/** Returns the TLS flags for node `id`. */
function tlsOptions(certificates: string, id: number): string[] {
  const [ca, own, key] = ["ca.pem", `node-${id}.pem`, `node-${id}.key`]
    .map((name) => join(certificates, name));
  return [
    ...["--peer-trusted-ca-file", ca, "--peer-cert-file", own, "--peer-key-file", key],
    ...["--cert-file", own, "--key-file", key],
  ];
}

/** Writes keys sequentially in the background and records the acknowledged ones. */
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
        // Reconnect every 20 writes to pick up membership changes.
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

  /** Waits for `count` more acknowledged writes. */
  async more(count: number): Promise<void> {
    const goal = this.acknowledged.length + count;
    await until(`${goal} acknowledged keys`, () => this.acknowledged.length >= goal);
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#ended;
  }
}

/** Asserts that a node returns the expected value for every key. */
export async function assertHolds(node: RunningMember, keys: readonly string[]): Promise<void> {
  await withClient([node.client], async (client) => {
    const { kvs } = await client.get("key-", { prefix: true });
    const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
    const found = new Map(kvs.map(({ key, value }) => [text(key), text(value)]));
    const lost = keys.filter((key) => found.get(key) !== `value of ${key}`);
    assert.deepEqual(lost, [], `node ${node.id}`);
  });
}
