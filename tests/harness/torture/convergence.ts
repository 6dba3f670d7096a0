/**
 * Checks that run after the faults stop: every member serves requests, all members converge on the
 * same state, and their files verify after a clean shutdown.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { execFile } from "node:child_process";
import { createHash } from "node:crypto";
import { promisify } from "node:util";
import { selfCommand } from "../../../src/server/cli/common/self_command.ts";
import { type Credentials, EtcdClient } from "../../../src/server/etcd/mod.ts";
import { isFailedCall } from "./admin.ts";

const CALL_TIMEOUT_MS = 2_000;
const PAUSE_MS = 50;
const PAGE_KEYS = 1_000;

/** Options for waiting on a cluster. */
export interface Wait {
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** Called between attempts. Throws to abort the wait. */
  readonly check: () => void;
  /** Required if authentication is enabled. */
  readonly credentials?: Credentials;
}

/** A member's Raft status and a summary of its store. */
export interface MemberState {
  readonly endpoint: string;
  readonly leader: number;
  readonly term: number;
  readonly appliedIndex: number;
  readonly revision: number;
  readonly keys: number;
  /** SHA-256 of all keys, values, versions and revisions. */
  readonly hash: string;
}

/** Waits until every member serves a linearizable read. Returns the elapsed milliseconds. */
export async function untilAllServe(wait: Wait): Promise<number> {
  const start = performance.now();
  await withClients(wait, (clients) =>
    Promise.all(clients.map((client, at) => {
      const what = () => `${wait.endpoints[at]} does not serve linearizable reads`;
      return untilDone(wait, what, async () => {
        await client.get("any");
        return true;
      });
    })));
  return performance.now() - start;
}

/** Waits until all members are in the same state, and returns it. */
export async function untilEqual(wait: Wait): Promise<readonly MemberState[]> {
  let seen: readonly MemberState[] = [];
  return await withClients(wait, (clients) =>
    untilDone(
      wait,
      () => `the members have not converged: ${JSON.stringify(seen)}`,
      async () => {
        seen = await Promise.all(
          clients.map((client, at) => stateOf(client, wait.endpoints[at])),
        );
        return seen.every((state) => isEqual(state, seen[0])) ? seen : undefined;
      },
    ));
}

/** Runs `flaredb storage verify` on the data of stopped nodes and returns the problems. */
export async function storageProblems(directories: readonly string[]): Promise<string[]> {
  const reports = await Promise.all(directories.map(async (directory) => {
    const [program, args] = selfCommand(["storage", "verify", directory]);
    try {
      await promisify(execFile)(program, [...args]);
      return [];
    } catch (error) {
      const { stdout = "", stderr = "" } = error as { stdout?: string; stderr?: string };
      return [`${error instanceof Error ? error.message : error}\n${stdout}${stderr}`];
    }
  }));
  return reports.flat();
}

function isEqual(state: MemberState, other: MemberState): boolean {
  return JSON.stringify({ ...state, endpoint: "" }) === JSON.stringify({ ...other, endpoint: "" });
}

async function stateOf(client: EtcdClient, endpoint: string): Promise<MemberState> {
  const hash = createHash("sha256");
  let keys = 0;
  let from: Uint8Array = Uint8Array.of(0);
  for (;;) {
    const { kvs, more } = await client.get(from, { rangeEnd: Uint8Array.of(0), limit: PAGE_KEYS });
    for (const { key, value, version, createRevision, modRevision } of kvs) {
      hash.update(JSON.stringify([text(key), text(value), version, createRevision, modRevision]));
    }
    keys += kvs.length;
    if (!more) break;
    from = Buffer.concat([kvs[kvs.length - 1].key, Uint8Array.of(0)]);
  }
  const { leader, raftTerm: term, raftAppliedIndex: appliedIndex, header } = await client.status();
  const { revision } = header;
  const digest = hash.digest("hex");
  return { endpoint, leader: Number(leader), term, appliedIndex, revision, keys, hash: digest };
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("utf8");
}

/** Runs `body` with one client per member. Clients are reused because logins append to the log. */
async function withClients<T>(
  { endpoints, credentials }: Wait,
  body: (clients: readonly EtcdClient[]) => Promise<T>,
): Promise<T> {
  const options = { timeoutMs: CALL_TIMEOUT_MS, credentials };
  const clients = endpoints.map((endpoint) =>
    new EtcdClient({ ...options, endpoints: [endpoint] })
  );
  try {
    return await body(clients);
  } finally {
    for (const client of clients) client.close();
  }
}

/** Polls `condition` until it returns a value, retrying after a failed call. */
export async function untilDone<T>(
  { timeoutMs, check }: Wait,
  what: () => string,
  condition: () => Promise<T | undefined>,
): Promise<T> {
  const end = performance.now() + timeoutMs;
  for (;;) {
    let last = "";
    try {
      const value = await condition();
      if (value !== undefined) return value;
    } catch (error) {
      if (!isFailedCall(error)) throw error;
      last = `: ${error.message}`;
    }
    check();
    if (performance.now() > end) throw new Error(`after ${timeoutMs} ms ${what()}${last}`);
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
