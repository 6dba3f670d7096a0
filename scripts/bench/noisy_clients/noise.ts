/**
 * The noisy clients, in a process of their own: each kind sends requests that are allowed, and as bad for
 * others as such requests can be, one after the other without a pause.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type ChildProcess, spawn } from "node:child_process";
import { connect } from "node:http2";
import { constants, setPriority } from "node:os";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { EtcdClient } from "../../../src/etcd/mod.ts";
import * as pb from "../../../src/proto/generated/etcd.ts";
import {
  CompareResult,
  CompareTarget,
  putRequest,
  rangeRequest,
  SortOrder,
  SortTarget,
  type TxnOperation,
  type TxnRequest,
} from "../../../src/kv/mod.ts";
import { currentRuntime, runArguments } from "../../npm/runtimes.ts";

const everything = { key: Uint8Array.of(0), rangeEnd: Uint8Array.of(0) };

/** Sends one request of a kind, and resolves when it is answered, refused or given up. */
type Noise = (client: EtcdClient, endpoint: string) => Promise<unknown>;

const reading = (): TxnOperation => ({ kind: "range", request: rangeRequest(everything) });

function repeated<T>(count: number, make: () => T): T[] {
  return Array.from({ length: count }, make);
}

/** A comparison that holds for as many keys as it may look at, or nearly. */
function comparisons(): TxnRequest["compare"] {
  const [key, rangeEnd] = ["key-1", "key-4"].map((text) => new TextEncoder().encode(text));
  const [target, result] = [CompareTarget.version, CompareResult.greater];
  return [{ key, rangeEnd, target, result, operand: 0 }];
}

/** The kinds. */
export const NOISES: Readonly<Record<string, Noise>> = {
  ranges: (client) => client.range(rangeRequest(everything)),
  sorted: (client) => {
    const order = { sortTarget: SortTarget.value, sortOrder: SortOrder.descend, limit: 1 };
    return client.range(rangeRequest({ ...everything, ...order }));
  },
  reads: (client) => {
    return client.txn({ compare: [], success: repeated(128, reading), failure: [] });
  },
  nested: (client) => {
    const put = { kind: "put", request: putRequest({ key: Uint8Array.of(1) }) } as const;
    const inner = { compare: [], success: repeated(100, reading), failure: [] };
    const success: TxnOperation[] = [put, { kind: "txn", request: inner }];
    return client.txn({ compare: comparisons(), success, failure: [] });
  },
  snapshots: async (client, endpoint) => {
    for await (const _ of client.snapshot({ endpoint })) await setTimeout(1_000);
  },
  abandoned: (_client, endpoint) => abandon(endpoint),
  cancelled: (client) => client.range(rangeRequest(everything), { deadlineMs: 50 }),
};

/** Asks for everything again and again on one connection, and takes nothing of the answers. */
async function abandon(endpoint: string): Promise<void> {
  const session = connect(`http://${endpoint}`);
  session.on("error", () => {});
  const message = pb.RangeRequest.encode(rangeRequest(everything));
  const frame = Buffer.alloc(5 + message.length);
  frame.writeUInt32BE(message.length, 1);
  frame.set(message, 5);
  const headers = {
    ":method": "POST",
    ":path": "/etcdserverpb.KV/Range",
    "content-type": "application/grpc",
    "te": "trailers",
  };
  for (let call = 0; call < 24 && !session.destroyed; call++) {
    const stream = session.request(headers);
    stream.on("error", () => {}).pause();
    stream.end(frame);
  }
  await setTimeout(20_000);
  session.destroy();
}

/** Starts the kinds that are named in another process, which ends with this one. */
export function startNoise(endpoints: readonly string[], names: readonly string[]): ChildProcess {
  for (const name of names) {
    if (!(name in NOISES)) throw new Error(`there is no noise "${name}"`);
  }
  const program = runArguments(currentRuntime().name, fileURLToPath(import.meta.url));
  const args = [...program, endpoints.join(), names.join()];
  return spawn(process.execPath, args, { stdio: ["pipe", "inherit", "inherit"] });
}

async function repeat(noise: Noise, endpoint: string): Promise<never> {
  const client = new EtcdClient({ endpoints: [endpoint], deadlineMs: 60_000 });
  for (;;) {
    // One that is refused waits a moment, as clients do.
    await noise(client, endpoint).catch(() => setTimeout(100));
  }
}

if (import.meta.main) {
  // Such clients are on other machines: here they must not take the members' processors.
  setPriority(constants.priority.PRIORITY_LOW);
  process.stdin.on("end", () => process.exit()).resume();
  const [endpoints, names] = process.argv.slice(-2).map((list) => list.split(",").filter(Boolean));
  for (const name of names) for (const endpoint of endpoints) void repeat(NOISES[name], endpoint);
}
