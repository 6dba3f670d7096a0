/**
 * Shared fixtures of the etcd API tests: a fake single-member node, and a server with a real store.
 */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  EtcdClient,
  EtcdServer,
  type EtcdServerOptions,
  type ReplicatedNode,
  type ReplicatedNodeStatus,
} from "../../../src/server/etcd/mod.ts";
import type { RequestOptions } from "../../../src/node/mod.ts";
import { type KvOutcome, KvStore, type KvStoreOptions } from "../../../src/server/kv/mod.ts";

/** A fake node that applies proposals immediately, in call order. */
export class SingleNode implements ReplicatedNode {
  /** When set, proposals and reads reject with it. */
  failure: Error | undefined;
  /** Number of `read()` calls. */
  reads = 0;
  /** The options of the last call. */
  lastCall: RequestOptions | undefined;
  leaderNodeId = 2;
  readonly #store: KvStore;
  /** The batch being applied asynchronously, if any. Later proposals wait for it. */
  #applying: Promise<unknown> | undefined;

  constructor(store: KvStore) {
    this.#store = store;
  }

  propose(
    command: Uint8Array,
    options?: RequestOptions,
  ): Promise<{ term: number; result: KvOutcome }> {
    this.lastCall = options;
    if (this.failure !== undefined) return Promise.reject(this.failure);
    return this.#apply(command);
  }

  async #apply(command: Uint8Array): Promise<{ term: number; result: KvOutcome }> {
    while (this.#applying !== undefined) await this.#applying;
    const index = this.#store.lastApplied() + 1;
    const commands = [{ index, term: 3, timeMs: 0, version: 0, bytes: command }];
    const results = this.#store.apply({ commands, lastApplied: index });
    if (!Array.isArray(results)) {
      this.#applying = results.catch(() => {}).then(() => this.#applying = undefined);
    }
    return { term: 3, result: (await results)[0]! };
  }

  read(options?: RequestOptions): Promise<void> {
    this.reads++;
    this.lastCall = options;
    return this.failure === undefined ? Promise.resolve() : Promise.reject(this.failure);
  }

  logEntries(): [] {
    return [];
  }

  request(): Promise<Uint8Array> {
    return Promise.reject(new Error("no other member is running"));
  }

  serveRequests(): void {}

  status(): ReplicatedNodeStatus {
    return {
      nodeId: 2,
      peerId: 2,
      leaderNodeId: this.leaderNodeId,
      term: 3,
      commitIndex: this.#store.lastApplied() + 1,
      lastIndex: this.#store.lastApplied(),
      lastApplied: this.#store.lastApplied(),
      learners: [],
    };
  }
}

/** Options of a plaintext loopback server whose node reports no metrics. */
export const LOOPBACK = {
  listen: "127.0.0.1:0",
  tls: "insecure",
  clusterIdentity: () => "",
  clusterTimeMs: () => 0,
  // Many tests end with calls that never complete.
  drainMs: 0,
  counters: () => ({}),
  durations: () => ({}),
  peers: () => [],
} satisfies Partial<EtcdServerOptions>;

/** A running test server with its client, node and store. */
export interface Served {
  readonly client: EtcdClient;
  readonly node: SingleNode;
  readonly store: KvStore;
  readonly server: EtcdServer;
  readonly address: string;
}

/** Runs `action` with a loopback server and a client, and closes both afterwards. */
export async function withServer<T>(
  action: (served: Served) => Promise<T>,
  options: Partial<EtcdServerOptions> = {},
  storeOptions: Partial<KvStoreOptions> = {},
): Promise<T> {
  const directory = mkdtempSync(join(tmpdir(), "flaredb-etcd-"));
  const store = KvStore.open({ directory, ...storeOptions });
  const node = new SingleNode(store);
  let address = "";
  const server = new EtcdServer({
    node,
    store,
    clusterId: "test",
    members: () => [
      member(2, [`http://${address}`]),
      member(1, ["http://127.0.0.1:1"]),
    ],
    ...LOOPBACK,
    ...options,
  });
  address = await server.start();
  const client = new EtcdClient({ endpoints: [address], timeoutMs: 10_000 });
  try {
    return await action({ client, node, store, server, address });
  } finally {
    client.close();
    await server.close();
    store.close();
    rmSync(directory, { recursive: true, force: true });
  }
}

function member(nodeId: number, clientUrls: string[]) {
  return { nodeId, name: `node-${nodeId}`, peerUrls: [`http://127.0.0.1:${nodeId}0`], clientUrls };
}
