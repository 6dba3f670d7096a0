/**
 * Noisy clients: a child process that sends expensive but valid requests back to back.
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

/** Sends one expensive request and settles when it completes, fails or is cancelled. */
type Noise = (client: EtcdClient, endpoint: string) => Promise<unknown>;

const reading = (): TxnOperation => ({ kind: "range", request: rangeRequest(everything) });

function repeated<T>(count: number, make: () => T): T[] {
  return Array.from({ length: count }, make);
}

/** Returns a transaction comparison that succeeds and scans close to the maximum number of keys. */
function comparisons(): TxnRequest["compare"] {
  const [key, rangeEnd] = ["key-1", "key-4"].map((text) => new TextEncoder().encode(text));
  const [target, result] = [CompareTarget.version, CompareResult.greater];
  return [{ key, rangeEnd, target, result, operand: 0 }];
}

/** Noisy clients by name. */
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

/** Sends many full-range requests on one connection and never reads the responses. */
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

/** Starts the named noisy clients in a child process that exits with its parent. */
export function startNoise(endpoints: readonly string[], names: readonly string[]): ChildProcess {
  for (const name of names) {
    if (!(name in NOISES)) throw new Error(`unknown noisy client "${name}"`);
  }
  const program = runArguments(currentRuntime().name, fileURLToPath(import.meta.url));
  const args = [...program, endpoints.join(), names.join()];
  return spawn(process.execPath, args, { stdio: ["pipe", "inherit", "inherit"] });
}

async function repeat(noise: Noise, endpoint: string): Promise<never> {
  const client = new EtcdClient({ endpoints: [endpoint], deadlineMs: 60_000 });
  for (;;) {
    // Back off after a failure, as real clients do.
    await noise(client, endpoint).catch(() => setTimeout(100));
  }
}

if (import.meta.main) {
  // Real clients run on other machines, so do not compete with the members for CPU.
  setPriority(constants.priority.PRIORITY_LOW);
  process.stdin.on("end", () => process.exit()).resume();
  const [endpoints, names] = process.argv.slice(-2).map((list) => list.split(",").filter(Boolean));
  for (const name of names) for (const endpoint of endpoints) void repeat(NOISES[name], endpoint);
}
