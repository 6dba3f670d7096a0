/**
 * Closed-loop clients that send random operations on a few keys to random members. Half of the
 * clients use sessions and retry writes on any member; those writes must take effect exactly once.
 * Comparisons use recently observed key states, so that some succeed.
 *
 * @module
 */

import { EtcdClient, EtcdError, EtcdSession } from "../../../src/server/etcd/mod.ts";
import { RandomStream } from "../../../src/sim/mod.ts";
import { GET, type KeyAction, type KeyCompare, type KeyInput } from "./model.ts";
import { perform, readVersion } from "./operation.ts";
import type { Recorder, Verdict } from "./recorder.ts";
import type { SeenVersion } from "./revisions.ts";

/** Options for {@linkcode Workload}. */
export interface WorkloadOptions {
  readonly seed: number;
  readonly endpoints: readonly string[];
  readonly clients: number;
  /** Keys that are in use at a time. */
  readonly keys: number;
  /** Interval between switches to new keys, which limits the unknown outcomes per key. */
  readonly keysMs: number;
  /** Prefix of all keys. */
  readonly prefix: string;
  readonly recorder: Recorder;
}

/** Cumulative operation statistics. */
export interface WorkloadCounts {
  succeeded: number;
  /** Operations known to have had no effect, including reads without a response. */
  failed: number;
  /** Longest interval without a successful operation. */
  longestUnavailableMs: number;
}

const DEADLINES_MS = [100, 200, 400, 1_000, 2_500] as const;
const THINK_MS_MAX = 20;
/** Operation probabilities, per thousand. */
const READS = 350;
const COMPARISONS = 450;
const DELETIONS = 150;

/** Runs the clients. */
export class Workload {
  readonly counts: WorkloadCounts = { succeeded: 0, failed: 0, longestUnavailableMs: 0 };
  readonly #options: WorkloadOptions;
  readonly #startedAt = performance.now();
  readonly #seen = new Map<string, SeenVersion | undefined>();
  /** The initial value of each key, by create revision. */
  readonly #creators = new Map<number, number>();
  readonly #loops: Promise<void>[] = [];
  #lastSuccessAt = performance.now();
  #nextValue = 1;
  #isOver = false;

  constructor(options: WorkloadOptions) {
    this.#options = options;
  }

  /** Starts the clients. */
  start(): void {
    for (let client = 0; client < this.#options.clients; client++) {
      const loop = this.#run(client);
      // Avoid an unhandled rejection. `stop` rethrows the error.
      loop.catch(() => {});
      this.#loops.push(loop);
    }
  }

  /** Stops the clients and waits for calls in flight. */
  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#loops);
    this.#recordUnavailability();
  }

  /**
   * Reads every key from every member, then checks the history.
   *
   * @throws EtcdError if a call fails.
   */
  async check(timeoutMs: number): Promise<Verdict> {
    const { endpoints, recorder } = this.#options;
    const client = new EtcdClient({ endpoints, timeoutMs });
    try {
      for (const endpoint of endpoints) {
        for (const key of this.#seen.keys()) {
          const open = recorder.call(-1, { key, then: GET, else: GET });
          recorder.completed(open, await perform(client, open.input, { endpoint, timeoutMs }));
        }
      }
      await this.#checkDeduplication(client, timeoutMs);
      return await recorder.check((key, revision) => readVersion(client, key, revision));
    } finally {
      client.close();
    }
  }

  /** Checks that a session write sent to every member takes effect exactly once. */
  async #checkDeduplication(client: EtcdClient, timeoutMs: number): Promise<void> {
    const { endpoints, prefix } = this.#options;
    const key = `${prefix}-once`;
    const session = new EtcdSession();
    const writer = new EtcdClient({ endpoints, timeoutMs, session });
    const write = await session.begin();
    try {
      for (const endpoint of endpoints) await writer.put(key, "once", { endpoint, write });
      await writer.endSession();
    } finally {
      write.end();
      writer.close();
    }
    const { version } = (await client.get(key)).kvs[0];
    if (version !== 1) throw new Error(`a session write took effect ${version} times`);
  }

  async #run(number: number): Promise<void> {
    const random = new RandomStream(this.#options.seed, number);
    const { endpoints } = this.#options;
    const session = number % 2 === 1 ? new EtcdSession() : undefined;
    const client = new EtcdClient({ endpoints, session });
    let endpoint = random.pick(endpoints);
    try {
      while (!this.#isOver) {
        if (random.hits(400)) endpoint = random.pick(endpoints);
        const target = session === undefined ? endpoint : undefined;
        const succeeded = await this.#performNext(random, client, number, target);
        if (!succeeded) endpoint = random.pick(endpoints);
        await new Promise((resolve) => setTimeout(resolve, random.below(THINK_MS_MAX)));
      }
    } finally {
      client.close();
    }
  }

  async #performNext(
    random: RandomStream,
    client: EtcdClient,
    number: number,
    endpoint: string | undefined,
  ): Promise<boolean> {
    const { recorder } = this.#options;
    const open = recorder.call(number, this.#next(random));
    const timeoutMs = random.pick(DEADLINES_MS);
    try {
      const response = await perform(client, open.input, { endpoint, timeoutMs });
      this.#observe(open.input.key, recorder.completed(open, response));
      this.counts.succeeded++;
      this.#recordUnavailability();
      return true;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      if (error.mayHaveTakenEffect) recorder.lost(open);
      else this.counts.failed++;
      return false;
    }
  }

  #recordUnavailability(): void {
    const now = performance.now();
    const unavailableMs = now - this.#lastSuccessAt;
    this.counts.longestUnavailableMs = Math.max(this.counts.longestUnavailableMs, unavailableMs);
    this.#lastSuccessAt = now;
  }

  #observe(key: string, version: SeenVersion | undefined): void {
    this.#seen.set(key, version);
    if (version?.version === 1) this.#creators.set(version.createRevision, version.value);
  }

  #next(random: RandomStream): KeyInput {
    const { prefix, keys, keysMs } = this.#options;
    const generation = Math.floor((performance.now() - this.#startedAt) / keysMs);
    const key = `${prefix}-${generation}-${random.below(keys)}`;
    if (random.hits(READS)) return { key, then: GET, else: GET };
    const then = random.hits(DELETIONS) ? { type: "delete" as const } : this.#put();
    if (!random.hits(COMPARISONS)) return { key, then, else: GET };
    const otherwise = random.hits(150) ? this.#put() : GET;
    return { key, compare: this.#compare(random, this.#seen.get(key)), then, else: otherwise };
  }

  #put(): KeyAction {
    return { type: "put", value: this.#nextValue++ };
  }

  #compare(random: RandomStream, seen: SeenVersion | undefined): KeyCompare {
    const same = random.hits(800) ? "=" : "!=";
    switch (random.below(4)) {
      case 0:
        return { field: "value", operator: same, operand: seen?.value ?? 0 };
      case 1: {
        const operator = random.pick(["=", "=", "!=", "<", ">"] as const);
        return { field: "version", operator, operand: seen?.version ?? 0 };
      }
      case 2: {
        const revision = seen?.modRevision ?? 0;
        return { field: "modRevision", operator: same, operand: seen?.value ?? 0, revision };
      }
      default: {
        const creator = this.#creators.get(seen?.createRevision ?? 0);
        const revision = creator === undefined ? 0 : seen!.createRevision;
        return { field: "createRevision", operator: same, operand: creator ?? 0, revision };
      }
    }
  }
}
