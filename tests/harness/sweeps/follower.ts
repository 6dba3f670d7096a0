/**
 * A real `Node`, log and key-value store, driven by a scripted leader. Each step delivers the
 * leader's message and waits for the response. There is no network and ticks are manual, so every
 * run makes the same system calls.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers";
import { KvStore, type KvStoreOptions } from "../../../src/server/kv/mod.ts";
import { Node, SnapshotStoreError, SYSTEM_CLOCK } from "../../../src/node/mod.ts";
import { encodeBootstrapRecord } from "../../../src/node/bootstrap/codec.ts";
import { createMessage, type Message, type RaftError } from "../../../src/raft/mod.ts";
import { SqliteNodeStorage, type SqliteStorageOptions } from "../../../src/storage/sqlite/mod.ts";
import {
  MemoryNetwork,
  NoResponseError,
  type Transport,
  type TransportHandler,
} from "../../../src/transport/mod.ts";
import {
  commandOf,
  confStateOf,
  entryOf,
  hasCommand,
  LAST_INDEX,
  type Step,
  termOf,
} from "./follower_script.ts";

/** The follower's cluster and node IDs. */
export const FOLLOWER_IDENTITY = { cluster: "sweep", id: 2 } as const;

/** Small limits, so that a short run commits, checkpoints and restarts its write-ahead logs. */
const LOG_LIMITS = { cacheBytesMax: 1024, checkpointBytes: 48 * 1024 };
const STORE_LIMITS = { commitRows: 2, checkpointRows: 5, cacheBytes: 16 * 1024 };

/** Timeout for one step. */
const TIMEOUT_MS = 60_000;

/** Maximum attempts to send a snapshot. */
const SNAPSHOT_ATTEMPTS = 3;

const CHUNK_BYTES = 64 * 1024;

/** Event loop iterations needed to finish the work that a tick starts. */
const TICK_TURNS = 8;

/** Options for {@linkcode Follower.open}. */
export interface FollowerOptions {
  readonly directory: string;
  /** Directory populated by {@linkcode writeSnapshots}. */
  readonly snapshots: string;
  /** Receives log messages at info level and above. */
  readonly log?: (text: string) => void;
  /** Overrides for the log and store options. */
  readonly storage?: Partial<SqliteStorageOptions>;
  readonly store?: Partial<KvStoreOptions>;
}

/** Generates the script's snapshots with a real store and writes them to `directory`. */
export async function writeSnapshots(
  directory: string,
  indices: readonly number[],
  large: boolean,
): Promise<void> {
  const store = KvStore.open({ directory: join(directory, "leader") });
  for (const lastApplied of indices) {
    const commands = [];
    for (let index = store.lastApplied() + 1; index <= lastApplied; index++) {
      const term = termOf(index);
      if (hasCommand(index)) {
        commands.push({ index, term, timeMs: 0, version: 0, bytes: commandOf(index, term, large) });
      }
    }
    await store.apply({ commands, lastApplied });
    const chunks: Uint8Array[] = [];
    for await (const chunk of store.snapshot()) chunks.push(chunk.slice());
    writeFileSync(snapshotPath(directory, lastApplied), Buffer.concat(chunks));
  }
  store.close();
}

function snapshotPath(directory: string, index: number): string {
  return join(directory, `snapshot-${index}`);
}

/** The follower of a scripted leader. */
export class Follower {
  readonly store: KvStore;
  readonly storage: SqliteNodeStorage;
  readonly #options: FollowerOptions;
  readonly #node: Node;
  readonly #link: ScriptedTransport;
  readonly #tick: () => void;
  #ended: { readonly error: RaftError | undefined } | undefined;

  private constructor(
    options: FollowerOptions,
    components: { node: Node; store: KvStore; storage: SqliteNodeStorage },
    link: ScriptedTransport,
    tick: () => void,
  ) {
    this.#options = options;
    this.#node = components.node;
    this.store = components.store;
    this.storage = components.storage;
    this.#link = link;
    this.#tick = tick;
    void components.node.stopped.then((error) => this.#ended = { error });
  }

  /** Starts the follower. Rejects with a `RaftError` if startup fails. */
  static async open(options: FollowerOptions): Promise<Follower> {
    const { directory, log = () => {} } = options;
    const identity = FOLLOWER_IDENTITY;
    const storage = await SqliteNodeStorage.open(
      { data: directory, ...identity, ...LOG_LIMITS, ...options.storage },
    );
    let store: KvStore;
    try {
      store = KvStore.open({ directory, ...STORE_LIMITS, ...options.store });
    } catch (error) {
      await storage.close();
      throw error;
    }
    if (storage.bootstrapRecord() === undefined) await storage.saveBootstrapRecord(BOOTSTRAP);
    const link = new ScriptedTransport();
    let tick = (): void => {};
    const node = await Node.open({
      id: 2,
      storage,
      transport: link,
      regions: [{ machine: store, members: [{ peerId: 1 }, { peerId: 2 }] }],
      clock: { ...SYSTEM_CLOCK, every: (_, run) => (tick = run, () => {}) },
      compaction: { entriesMax: 4, keepEntries: 1 },
      seed: 1,
      logger: { debug() {}, info: log, warn: log, error: log },
    });
    return new Follower(options, { node, store, storage }, link, () => tick());
  }

  /**
   * Delivers a step and waits for the acknowledgement. Call {@linkcode settle} to apply the step.
   *
   * @throws RaftError if the follower stops or every snapshot attempt fails.
   */
  async acknowledge(step: Exclude<Step, { kind: "restart" }>): Promise<void> {
    if (step.kind === "snapshot") return await this.#install(step.index, step.term);
    const { first, last, term, commit } = step;
    const entries = Array.from({ length: last - first + 1 }, (_, i) => entryOf(first + i, term));
    const logTerm = termOf(first - 1);
    this.#send({ type: "append", term, index: first - 1, logTerm, entries, commit });
    await this.#waitForAck(last, term);
  }

  /** Waits for the follower to apply up to `commit` and compact. Throws if the node stops. */
  async settle(commit: number, term: number): Promise<void> {
    this.#send({ type: "heartbeat", term, commit });
    await this.#until(() => this.store.lastApplied() >= commit);
    this.#tick();
    for (let turn = 0; turn < TICK_TURNS; turn++) await nextTurn();
    if (this.#ended !== undefined) throw this.#reason();
  }

  /** Replicates and applies all remaining entries of the script. */
  async finish(): Promise<void> {
    const term = termOf(LAST_INDEX);
    let matched = 1;
    for (let index = LAST_INDEX; index > 1; index--) {
      if (this.#termAt(index) !== termOf(index)) continue;
      matched = index;
      break;
    }
    const entries = [];
    for (let index = matched + 1; index <= LAST_INDEX; index++) entries.push(entryOf(index));
    this.#send({
      type: "append",
      term,
      index: matched,
      logTerm: termOf(matched),
      entries,
      commit: LAST_INDEX,
    });
    await this.#waitForAck(LAST_INDEX, term);
    await this.settle(LAST_INDEX, term);
  }

  /** Whether the follower reports that it has lost its state. */
  get lacksState(): boolean {
    return this.#node.status().problem?.startsWith("the state is lost") ?? false;
  }

  /** Ticks until a follower without state requests a snapshot, then waits until it is restored. */
  async resend({ index, term }: Extract<Step, { kind: "snapshot" }>): Promise<void> {
    await this.#until(() => {
      this.#send({ type: "heartbeat", term, commit: index });
      this.#tick();
      return this.#link.isSnapshotRequested;
    });
    await this.#install(index, term);
    await this.#until(() => !this.lacksState);
  }

  /** Stops the follower and returns its fatal error, if any. */
  async stop(): Promise<RaftError | undefined> {
    await this.#node.stop();
    return await this.#node.stopped;
  }

  #termAt(index: number): number | undefined {
    const region = this.storage.region(1)!;
    const known = index >= region.firstIndex() - 1 && index <= region.lastIndex();
    return known ? region.term(index) : undefined;
  }

  async #install(index: number, term: number): Promise<void> {
    const metadata = { index, term: termOf(index), confState: confStateOf(index) };
    const message = leaderMessage({
      type: "snapshot",
      term,
      snapshot: { metadata, data: new Uint8Array(0) },
    });
    const bytes = readFileSync(snapshotPath(this.#options.snapshots, index));
    for (let attempt = 1;; attempt++) {
      const sink = this.#link.handler?.receiveSnapshot?.(1, { regionId: 1, message });
      if (typeof sink !== "object") throw this.#reason(`snapshot rejected: ${sink}`);
      try {
        for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
          await sink.write(bytes.subarray(at, at + CHUNK_BYTES));
        }
        await sink.finish();
        break;
      } catch (error) {
        sink.abort(String(error));
        if (!(error instanceof SnapshotStoreError)) throw error;
        if (attempt === SNAPSHOT_ATTEMPTS) throw error;
      }
    }
    await this.#waitForAck(index, term);
  }

  #send(fields: Partial<Message> & { type: Message["type"] }): void {
    this.#link.handler?.receive(1, [{ regionId: 1, message: leaderMessage(fields) }]);
  }

  async #waitForAck(index: number, term: number): Promise<void> {
    await this.#until(() => this.#link.isAcknowledged(index, term));
  }

  async #until(holds: () => boolean): Promise<void> {
    const deadline = performance.now() + TIMEOUT_MS;
    while (!holds()) {
      if (this.#ended !== undefined) throw this.#reason();
      if (performance.now() > deadline) throw new Error("timed out waiting for the follower");
      await nextTurn();
    }
  }

  #reason(otherwise = "the follower stopped"): Error {
    return this.#ended?.error ?? new Error(otherwise);
  }
}

function leaderMessage(fields: Partial<Message> & { type: Message["type"] }): Message {
  return createMessage({ from: 1, to: 2, ...fields });
}

function nextTurn(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** A completed bootstrap record, because the scripted leader takes no part in bootstrap. */
const BOOTSTRAP = encodeBootstrapRecord({
  disk: "2".repeat(32),
  origin: "",
  disks: [[1, "1".repeat(32)], [2, "2".repeat(32)]],
  isBootstrapped: true,
});

/** A transport that records the follower's acknowledgements and delivers nothing. */
class ScriptedTransport implements Transport {
  handler: TransportHandler | undefined;
  isSnapshotRequested = false;
  readonly #acknowledged = new Set<string>();
  readonly #counters = new MemoryNetwork().transport(1).counters();

  isAcknowledged(index: number, term: number): boolean {
    return this.#acknowledged.has(`${index}/${term}`);
  }

  start(handler: TransportHandler): Promise<void> {
    this.handler = handler;
    return Promise.resolve();
  }

  send(_nodeId: number, batch: Parameters<Transport["send"]>[1]): void {
    for (const { message } of batch) {
      if (message.requestSnapshot !== 0) this.isSnapshotRequested = true;
      if (message.type !== "append-response" || message.reject) continue;
      this.#acknowledged.add(`${message.index}/${message.term}`);
    }
  }

  sendSnapshot(): ReturnType<Transport["sendSnapshot"]> {
    return {
      done: Promise.resolve({ ok: false, reason: "there is no network" }),
      progress: () => ({ storedBytes: 0, resumptions: 0 }),
      abort() {},
    };
  }

  request(): Promise<Uint8Array> {
    return Promise.reject(new NoResponseError(1, "there is no network", false));
  }

  featuresOf(): undefined {}

  counters(): ReturnType<Transport["counters"]> {
    return { ...this.#counters };
  }

  identify(): void {}
  addNode(): void {}
  removeNode(): void {}

  close(): Promise<void> {
    this.handler = undefined;
    return Promise.resolve();
  }
}
