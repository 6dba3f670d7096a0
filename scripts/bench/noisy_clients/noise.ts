/**
 * Noisy clients: a child process that sends expensive requests back to back, leaves responses
 * unread and calls without logging in.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { type ChildProcess, spawn } from "node:child_process";
import type { ClientHttp2Session } from "node:http2";
import { constants, getPriority, setPriority } from "node:os";
import process from "node:process";
import { createInterface } from "node:readline";
import { buffer } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { encodeWatchCreate } from "../../../src/server/etcd/protocol/watch_codec.ts";
import { EtcdClient, EtcdError } from "../../../src/server/etcd/mod.ts";
import * as pb from "../../../src/server/proto/generated/etcd.ts";
import {
  CompareResult,
  CompareTarget,
  putRequest,
  type RangeRequest,
  rangeRequest,
  SortOrder,
  SortTarget,
  type TxnOperation,
  type TxnRequest,
} from "../../../src/server/kv/mod.ts";
import { currentRuntime, runArguments } from "../../npm/runtimes.ts";
import { outcomeOf, type RawCall, startCall, withConnection } from "./raw_calls.ts";
import { BULK_PREFIX, fill, ROOT } from "./setup.ts";

const CALLS_PER_CONNECTION = 24;

/** Lifetime of a connection with unread responses. Shorter than the server's send timeout. */
const HOLD_MS = 45_000;

const preloaded = { key: Uint8Array.of(0), rangeEnd: Buffer.from(BULK_PREFIX) };
const byValue = { sortTarget: SortTarget.value, sortOrder: SortOrder.descend };

/** The environment of one noisy client. */
export interface NoiseContext {
  /** A client of `endpoint` with root's credentials. */
  readonly client: EtcdClient;
  readonly endpoint: string;
  /** Keys per mass deletion. */
  readonly bulkKeys: number;
  /** Counts the outcome of a call, usually a gRPC status name. */
  readonly record: (outcome: string) => void;
  /** Resolves when a connection with unread responses should close. */
  readonly hold: () => Promise<unknown>;
}

/** One iteration of a noisy client's request loop. */
type Noise = (context: NoiseContext) => Promise<void>;

const reading = (): TxnOperation => ({ kind: "range", request: rangeRequest(preloaded) });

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
  ranges: oneCall((client) => client.range(rangeRequest(preloaded))),
  sorted: oneCall((client) => client.range(rangeRequest({ ...preloaded, ...byValue, limit: 1 }))),
  reads: oneCall((client) => {
    return client.txn({ compare: [], success: repeated(128, reading), failure: [] });
  }),
  nested: oneCall((client) => {
    const put = { kind: "put", request: putRequest({ key: Uint8Array.of(1) }) } as const;
    const inner = { compare: [], success: repeated(100, reading), failure: [] };
    const success: TxnOperation[] = [put, { kind: "txn", request: inner }];
    return client.txn({ compare: comparisons(), success, failure: [] });
  }),
  snapshots: oneCall(async (client) => {
    for await (const _ of client.snapshot()) await setTimeout(1_000);
  }),
  cancelled: oneCall((client) => client.range(rangeRequest(preloaded), { timeoutMs: 50 })),
  abandoned: (context) => leaveUnread(context, [rangeCall(pb.KVService.Range)]),
  unread: (context) => {
    const method = pb.KVService.RangeStream;
    return leaveUnread(context, [
      rangeCall(method),
      rangeCall(method, { sortTarget: SortTarget.value }),
    ]);
  },
  // Half of the watchers replay the whole history, and half wait for new events.
  frozen: (context) => leaveUnread(context, [watchCall("\0", 1), watchCall("\0", 0)]),
  unauthenticated: callWithoutLogin,
  deletions: deleteAndRefill,
};

function oneCall(call: (client: EtcdClient) => Promise<unknown>): Noise {
  return ({ client, record }) => call(client).then(() => record("OK"));
}

function rangeCall(method: RawCall["method"], order: Partial<RangeRequest> = {}): RawCall {
  return { method, message: pb.RangeRequest.encode(rangeRequest({ ...preloaded, ...order })) };
}

/** Returns a watch on all keys from `firstKey` on, with previous values. */
function watchCall(firstKey: string, startRevision: number): RawCall {
  const message = encodeWatchCreate({
    ...{ key: Buffer.from(firstKey), rangeEnd: Uint8Array.of(0), startRevision, watchId: 0n },
    ...{ prevKv: true, noPut: false, noDelete: false, progressNotify: false, fragment: false },
  });
  return { method: pb.WatchService.Watch, message };
}

function loginCall(password: string): RawCall {
  const method = pb.AuthService.Authenticate;
  return { method, message: method.request.encode({ name: ROOT.user, password }) };
}

/** Logs in as root and returns the token. */
async function logIn(session: ClientHttp2Session): Promise<string> {
  const stream = startCall(session, loginCall(ROOT.password));
  const outcome = await outcomeOf(stream);
  if (outcome !== "OK") throw new Error(`login failed with ${outcome}`);
  return pb.AuthService.Authenticate.response.decode((await buffer(stream)).subarray(5)).token;
}

/** Starts many calls on one connection and never reads their responses. */
function leaveUnread({ endpoint, record, hold }: NoiseContext, calls: RawCall[]): Promise<void> {
  return withConnection(endpoint, async (session) => {
    const token = await logIn(session);
    for (let number = 0; number < CALLS_PER_CONNECTION; number++) {
      void outcomeOf(startCall(session, { ...calls[number % calls.length], token })).then(record);
    }
    await hold();
  });
}

/** Sends a wrong password, and expensive requests with a missing or invalid token. */
function callWithoutLogin({ endpoint, record }: NoiseContext): Promise<void> {
  const { Put, DeleteRange, Range } = pb.KVService;
  const large = putRequest({ key: Uint8Array.of(1), value: new Uint8Array(2 ** 20) });
  const put = { method: Put, message: Put.request.encode(large) };
  const calls: RawCall[] = [
    put,
    { ...put, compress: true },
    { method: DeleteRange, message: DeleteRange.request.encode({ ...preloaded, prevKv: true }) },
    rangeCall(Range),
  ];
  const all = [loginCall("wrong"), ...calls, ...calls.map((call) => ({ ...call, token: "wrong" }))];
  return withConnection(endpoint, async (session) => {
    await Promise.all(all.map((call) => outcomeOf(startCall(session, call)).then(record)));
  });
}

/** Deletes all bulk keys in one request while watching them, and writes them again. */
function deleteAndRefill({ client, endpoint, bulkKeys, record }: NoiseContext): Promise<void> {
  return withConnection(endpoint, async (session) => {
    const token = await logIn(session);
    await outcomeOf(startCall(session, { ...watchCall(BULK_PREFIX, 0), token }).resume());
    const { deleted } = await client.delete(BULK_PREFIX, { prefix: true });
    record(deleted === bulkKeys ? "OK" : "after an incomplete refill");
    await fill(client, BULK_PREFIX, bulkKeys);
  });
}

/** Configuration of the child process. */
export interface NoiseOptions {
  readonly endpoints: readonly string[];
  /** Names of the noisy clients to run. */
  readonly names: readonly string[];
  readonly bulkKeys: number;
}

/** Call counts by noisy client and outcome. */
export type Outcomes = Record<string, Record<string, number>>;

/** Starts noisy clients in a child process that exits with its parent. `outcomes` stays current. */
export function startNoise(options: NoiseOptions): { child: ChildProcess; outcomes: Outcomes } {
  const program = runArguments(currentRuntime().name, fileURLToPath(import.meta.url));
  const args = [...program, JSON.stringify(options)];
  const child = spawn(process.execPath, args, { stdio: ["pipe", "pipe", "inherit"] });
  const outcomes: Outcomes = Object.fromEntries(options.names.map((name) => [name, {}]));
  createInterface({ input: child.stdout }).on("line", (line) => {
    const [name, outcome] = JSON.parse(line);
    outcomes[name][outcome] = (outcomes[name][outcome] ?? 0) + 1;
  });
  return { child, outcomes };
}

async function repeat(name: string, endpoint: string, bulkKeys: number): Promise<never> {
  const client = new EtcdClient({ endpoints: [endpoint], credentials: ROOT, timeoutMs: 60_000 });
  const record = (outcome: string) => console.log(JSON.stringify([name, outcome]));
  for (;;) {
    try {
      await NOISES[name]({ client, endpoint, bulkKeys, record, hold: () => setTimeout(HOLD_MS) });
    } catch (error) {
      record(error instanceof EtcdError ? error.code : String(error));
      // Back off after a failure, as real clients do.
      await setTimeout(100);
    }
  }
}

if (import.meta.main) {
  // Real clients run on other machines, so yield the CPU to the members without starving.
  setPriority(Math.max(getPriority(), constants.priority.PRIORITY_BELOW_NORMAL));
  process.stdin.on("end", () => process.exit()).resume();
  const { endpoints, names, bulkKeys }: NoiseOptions = JSON.parse(process.argv.at(-1)!);
  for (const name of names) {
    // Every member applies a deletion, so one client is enough.
    const targets = name === "deletions" ? endpoints.slice(0, 1) : endpoints;
    for (const endpoint of targets) void repeat(name, endpoint, bulkKeys);
  }
}
