/**
 * Snapshot installation sweep: repeatedly kills a follower with SIGKILL while it receives a
 * snapshot over gRPC or installs it.
 *
 * After each kill, the log and store must verify, the term and commit index must not regress, and
 * the store must exactly match either its old index or an index at or after the snapshot. After a
 * restart, the follower must catch up with the leader.
 *
 *     deno task sweep install --count 100
 *
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { crc32 } from "node:zlib";
import { encodeCommand, KvStore, putRequest } from "../../../src/server/kv/mod.ts";
import { decodeRecords } from "../../../src/server/kv/database/history_table.ts";
import { Node } from "../../../src/node/mod.ts";
import type { HardState } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage, withReadOnlyConnection } from "../../../src/storage/sqlite/mod.ts";
import { GrpcTransport } from "../../../src/transport/grpc/mod.ts";
import { reservePorts } from "../reserved_ports.ts";
import { commandOf, runAsTask, SeededRandom, type SweepReport, tally } from "./sweep.ts";
import { withDirectory } from "../temporary_directory.ts";
import { verifyDataDirectory } from "../../../src/server/backup/mod.ts";

const KEYS = 32;
const VALUE_BYTES = 4096;

/** Number of puts at the start and per round. Both exceed the leader's log retention. */
const FIRST_PUTS = 1500;
const ROUND_PUTS = 60;

/** Timeout for the follower to catch up. */
const TIMEOUT_MS = 120_000;

/** The phases of snapshot installation, in order. */
const PHASES = ["arriving", "restoring"] as const;
type Phase = (typeof PHASES)[number];

const utf8 = new TextEncoder();

/** Kills a follower `kills` times. Throws if it is inconsistent, regresses or stays behind. */
export function installSweep(kills: number, seed: number): Promise<SweepReport> {
  return withDirectory(async (parent) => {
    const random = new SeededRandom(seed);
    const report: SweepReport = {};
    const leader = await Leader.start(join(parent, "leader"));
    const directory = join(parent, "follower");
    const [port] = await reservePorts(1);
    const listen = `127.0.0.1:${port}`;
    const start = () => new Follower([directory, leader.address, listen]);
    let running: Follower | undefined;
    try {
      await leader.put(FIRST_PUTS);
      running = start();
      await leader.add(listen);
      await running.applied(leader.lastApplied);
      await running.kill();
      let before = examine(directory, leader);
      // Moving average of each phase's duration, used to spread kills across the phase.
      const takesMs = { arriving: 50, restoring: 50 };
      for (let kill = 0; kill < kills; kill++) {
        await leader.putUntilCompacted(before.lastIndex);
        running = start();
        const phase = random.once(2) ? "arriving" : "restoring";
        await running.reaches(phase);
        await delay(random.below(Math.ceil(takesMs[phase] * 1.2)));
        await running.kill();
        const after = examine(directory, leader, before);
        tally(report, `kills while ${phase}, after which ${describe(directory, before, after)}`);
        running = start();
        await running.applied(leader.lastApplied);
        for (const phase of PHASES) {
          takesMs[phase] = takesMs[phase] * 0.7 + (running.tookMs(phase) ?? takesMs[phase]) * 0.3;
        }
        await running.kill();
        before = examine(directory, leader, after);
        if (before.appliedIndex < leader.lastApplied) throw new Error("applied entries were lost");
      }
    } finally {
      await running?.kill();
      await leader.stop();
    }
    return report;
  });
}

/** The follower's on-disk state. */
interface DiskState {
  readonly hardState: HardState;
  readonly firstIndex: number;
  readonly lastIndex: number;
  readonly revision: number;
  readonly appliedIndex: number;
}

function describe(directory: string, before: DiskState, after: DiskState): string {
  if (after.revision > before.revision) return "the store has the new state";
  if (after.firstIndex > before.firstIndex) {
    return "the log has the snapshot, the store the old state";
  }
  return arrived(directory)
    ? "the snapshot has arrived, log and store have the old state"
    : "log and store have the old state";
}

/** Whether the directory contains a fully received snapshot. */
function arrived(directory: string): boolean {
  const snapshots = join(directory, "snapshots");
  return existsSync(snapshots) && readdirSync(snapshots).some((name) => name.endsWith(".snapshot"));
}

/** Reads the on-disk state. Throws if it is corrupt, inconsistent or older than `before`. */
function examine(directory: string, leader: Leader, before?: DiskState): DiskState {
  const path = join(directory, "kv.db");
  const { problems, regions, store } = verifyDataDirectory(directory);
  if (problems.length > 0) throw new Error(problems.join("\n"));
  const [{ hardState, firstIndex, lastIndex }] = regions;
  const [revision, appliedIndex] = [store!.revision as number, store!.appliedIndex as number];
  leader.checkState(pairsOf(path), revision, appliedIndex);
  const old = before?.hardState;
  if (
    before !== undefined && old !== undefined &&
    (hardState.currentTerm < old.currentTerm || hardState.commitIndex < old.commitIndex ||
      revision < before.revision || appliedIndex < before.appliedIndex)
  ) {
    const now = { hardState, revision, appliedIndex };
    throw new Error(`state regressed from ${JSON.stringify(before)} to ${JSON.stringify(now)}`);
  }
  return { hardState, firstIndex, lastIndex, revision, appliedIndex };
}

/** The fields of a key-value pair that the sweep can predict. */
type Pair = readonly [key: string, create: number, mod: number, version: number, checksum: number];

function pairsOf(path: string): Pair[] {
  const rows = withReadOnlyConnection(
    path,
    (database) => database.prepare("SELECT record FROM history ORDER BY sequence").all(),
  );
  const latest = new Map<string, Pair>();
  for (const pair of rows.flatMap(([record]) => decodeRecords(record as Uint8Array))) {
    const key = new TextDecoder().decode(pair.key);
    latest.set(key, [key, pair.createRevision, pair.modRevision, pair.version, crc32(pair.value)]);
  }
  return [...latest.values()].sort(([a], [b]) => a < b ? -1 : 1);
}

/** The only voter, run in this process. Its puts are numbered, so every state is predictable. */
class Leader {
  readonly #node: Node;
  readonly #store: KvStore;
  readonly #transport: GrpcTransport;
  /** The indices of the puts, in order; put `n` has revision `n + 2`. */
  readonly #indices: number[] = [];

  private constructor(node: Node, store: KvStore, transport: GrpcTransport) {
    this.#node = node;
    this.#store = store;
    this.#transport = transport;
  }

  static async start(directory: string): Promise<Leader> {
    const identity = { cluster: "sweep", id: 1 };
    const storage = await SqliteNodeStorage.open({
      data: directory,
      ...identity,
    });
    const store = KvStore.open({ directory, commitRows: 1, checkpointRows: 16 });
    const transport = new GrpcTransport({ ...identity, listen: "127.0.0.1:0", insecure: true });
    const node = await Node.open({
      id: 1,
      storage,
      transport,
      regions: [{ machine: store, members: [{ peerId: 1, address: "127.0.0.1:1" }] }],
      tickMs: 20,
      // Compact aggressively, so that any lagging follower needs a snapshot.
      compaction: { entriesMax: 30, keepEntries: 1, laggingEntriesMax: 1, laggingBytesMax: 1 },
    });
    await node.read({ timeoutMs: TIMEOUT_MS });
    return new Leader(node, store, transport);
  }

  get address(): string {
    return this.#transport.address() as string;
  }

  get lastApplied(): number {
    return this.#store.lastApplied();
  }

  async add(address: string): Promise<void> {
    await this.#node.addLearner({ peerId: 2, address });
  }

  async put(count: number): Promise<void> {
    const first = this.#indices.length;
    const numbers = Array.from({ length: count }, (_, i) => first + i);
    const results = await Promise.all(numbers.map((n) => {
      const request = putRequest({ key: utf8.encode(keyOf(n)), value: valueOf(n) });
      return this.#node.propose(encodeCommand("put", request));
    }));
    for (const { index } of results) this.#indices.push(index);
  }

  /** Writes until the entry after `index` has been compacted. */
  async putUntilCompacted(index: number): Promise<void> {
    const deadline = performance.now() + TIMEOUT_MS;
    do {
      if (performance.now() > deadline) throw new Error("the leader's log is not compacted");
      await this.put(ROUND_PUTS);
      await delay(40);
    } while (this.#node.status().firstIndex <= index + 1);
  }

  /** Throws unless the pairs match `revision` and `revision` matches `appliedIndex`. */
  checkState(found: readonly Pair[], revision: number, appliedIndex: number): void {
    const puts = revision - 1;
    const [last, next] = [this.#indices[puts - 1] ?? 0, this.#indices[puts] ?? Infinity];
    if (appliedIndex < last || appliedIndex >= next) {
      throw new Error(`revision ${revision} does not match applied index ${appliedIndex}`);
    }
    const expected: Pair[] = [];
    for (let key = 0; key < Math.min(KEYS, puts); key++) {
      const n = key + KEYS * Math.floor((puts - 1 - key) / KEYS);
      const version = (n - key) / KEYS + 1;
      expected.push([keyOf(n), key + 2, n + 2, version, crc32(valueOf(n))]);
    }
    if (JSON.stringify(found) !== JSON.stringify(expected)) {
      throw new Error(`the store's contents do not match revision ${revision}`);
    }
  }

  async stop(): Promise<void> {
    await this.#node.stop();
  }
}

function keyOf(n: number): string {
  return `key-${String(n % KEYS).padStart(2, "0")}`;
}

function valueOf(n: number): Uint8Array {
  return new Uint8Array(VALUE_BYTES).fill(n).fill(n >> 8, 0, 100);
}

/** A follower running in a child process. */
class Follower {
  readonly #process: ChildProcess;
  readonly #exited: Promise<void>;
  readonly #waiting = new Set<() => void>();
  #applied = -1;
  /** Start time of each phase, in monotonic milliseconds. */
  readonly #times: Partial<Record<Phase | "installed", number>> = {};
  #ended = false;
  #errors = "";

  constructor(args: readonly string[]) {
    const [file, ...rest] = commandOf("processes/install.ts", args);
    const child = spawn(file, rest, {
      stdio: ["ignore", "pipe", "pipe"],
      env: { ...process.env, NODE_NO_WARNINGS: "1" },
    });
    this.#process = child;
    child.stderr.setEncoding("utf8").on("data", (text: string) => this.#errors += text);
    this.#exited = new Promise((resolve) => child.once("close", () => resolve()));
    void this.#exited.then(() => {
      this.#ended = true;
      this.#poll();
    });
    let partial = "";
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      const lines = (partial + text).split("\n");
      partial = lines.pop() ?? "";
      for (const line of lines) this.#handleLine(line);
      this.#poll();
    });
  }

  /** Resolves once the follower has entered `phase`. */
  reaches(phase: Phase): Promise<void> {
    return this.#until(() => this.#times[phase] !== undefined, `did not start ${phase}`);
  }

  /** Resolves once the follower has applied `index`. */
  applied(index: number): Promise<void> {
    return this.#until(() => this.#applied >= index, `does not reach index ${index}`);
  }

  /** Returns the duration of a phase, or undefined if the phase has not completed. */
  tookMs(phase: Phase): number | undefined {
    const { arriving, restoring, installed } = this.#times;
    const [from, to] = phase === "arriving" ? [arriving, restoring] : [restoring, installed];
    return from === undefined || to === undefined ? undefined : to - from;
  }

  async kill(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#exited;
  }

  #handleLine(line: string): void {
    const now = performance.now();
    if (line === "arriving" || line === "restoring") this.#times[line] = now;
    else if (line.startsWith("applied ")) {
      this.#applied = Number(line.slice("applied ".length));
      if (this.#times.restoring !== undefined) this.#times.installed ??= now;
    }
  }

  #poll(): void {
    for (const poll of [...this.#waiting]) poll();
  }

  #until(holds: () => boolean, problem: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void): void => {
        clearTimeout(timer);
        this.#waiting.delete(poll);
        settle();
      };
      const fail = (): void =>
        end(() => reject(new Error(`the follower ${problem}: ${this.#errors.slice(-2000)}`)));
      const poll = (): void => {
        if (holds()) end(resolve);
        else if (this.#ended) fail();
      };
      const timer = setTimeout(fail, TIMEOUT_MS);
      this.#waiting.add(poll);
      poll();
    });
  }
}

function delay(timeMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, timeMs));
}

if (import.meta.main) await runAsTask("install sweep", 100, installSweep);
