/**
 * Injects overlapping faults, drawn from a seeded shuffled deck. The deck holds each kind twice,
 * except for slow kinds that block other faults. The first deck holds each kind once and schedules
 * the mutually exclusive kinds as early as possible.
 *
 * @module
 */

import { RandomStream } from "../../../src/sim/mod.ts";
import type { TortureCluster } from "./cluster.ts";
import { drawFault, type Fault, FAULT_KINDS, type FaultKind, MEMBERS } from "./faults.ts";

const GAP_MS_MIN = 200;
const GAP_MS_MAX = 2_200;

/** Timeout for restarts and membership changes to finish after the faults stop. */
const HEALING_MS_MAX = 180_000;

/** Mutually exclusive fault kinds. */
const EXCLUSIVE: readonly FaultKind[] = ["long outage", "lost disk", "removal"];

/** Fault kinds that appear only once per deck. */
const RARE: readonly FaultKind[] = [...EXCLUSIVE, "kill all"];

/** ID of the nemesis's random stream. Client streams are numbered from 0. */
const STREAM = 1_000_000;

/** Schedules and injects faults. */
export class Nemesis {
  /** Number of injected faults by kind. */
  readonly counts: Record<FaultKind, number>;
  readonly #cluster: TortureCluster;
  readonly #random: RandomStream;
  readonly #log: (text: string) => void;
  readonly #busy = new Set<number>();
  readonly #inFlight = new Set<Promise<void>>();
  #deck: FaultKind[] = [];
  /** Kinds blocked by an active fault. They return to the deck after the next injection. */
  #postponed: FaultKind[] = [];

  /** @param log Receives one line per fault. */
  constructor(cluster: TortureCluster, seed: number, log: (text: string) => void) {
    this.#cluster = cluster;
    this.#random = new RandomStream(seed, STREAM);
    this.#log = log;
    this.counts = Object.fromEntries(FAULT_KINDS.map((kind) => [kind, 0])) as Record<
      FaultKind,
      number
    >;
  }

  /**
   * Injects faults for `durationMs`, then until every kind has occurred. Stops early if the cluster
   * records a problem. Finally heals all faults, and records a problem if healing times out.
   */
  async run(durationMs: number): Promise<void> {
    const stop = new AbortController();
    const { problems } = this.#cluster;
    const end = performance.now() + durationMs;
    while (problems.length === 0) {
      const gapMs = this.#random.between(GAP_MS_MIN, GAP_MS_MAX);
      const leftMs = end - performance.now();
      if (leftMs < gapMs && this.#missing().length === 0) {
        await pause(Math.max(0, leftMs), stop.signal);
        break;
      }
      if (leftMs < -HEALING_MS_MAX) problems.push(`timed out before injecting: ${this.#missing()}`);
      await pause(gapMs, stop.signal);
      this.#inject(
        leftMs >= gapMs ? this.#draw() : this.#random.pick(this.#missing()),
        stop.signal,
      );
    }
    stop.abort();
    const healed = await within(HEALING_MS_MAX, Promise.all(this.#inFlight));
    if (!healed) problems.push(`the faults did not heal within ${HEALING_MS_MAX} ms`);
  }

  /** Returns the fault kinds that have not been injected yet. */
  #missing(): FaultKind[] {
    return FAULT_KINDS.filter((kind) => this.counts[kind] === 0);
  }

  #inject(kind: FaultKind, stop: AbortSignal): void {
    const fault = drawFault(kind, this.#random, this.#cluster);
    if (fault.processes.some((id) => this.#busy.has(id))) {
      this.#postponed.push(kind);
      return;
    }
    this.#deck.push(...this.#postponed.splice(0));
    this.counts[kind]++;
    const inFlight: Promise<void> = this.#runFault(fault, stop)
      .catch((error) => void this.#cluster.problems.push(`${fault.text}: ${error.stack}`))
      .finally(() => this.#inFlight.delete(inFlight));
    this.#inFlight.add(inFlight);
  }

  async #runFault(fault: Fault, stop: AbortSignal): Promise<void> {
    for (const id of fault.processes) this.#busy.add(id);
    try {
      this.#log(`${fault.text}${fault.durationMs > 0 ? `, for ${fault.durationMs} ms` : ""}`);
      const heal = await fault.begin(this.#cluster);
      await pause(fault.durationMs, stop);
      const healed = heal();
      if (fault.durationMs > 0) this.#log(`healing: ${fault.text}`);
      await healed;
    } finally {
      for (const id of fault.processes) this.#busy.delete(id);
    }
  }

  /** Returns the next fault kind, cycling through all kinds in random order. */
  #draw(): FaultKind {
    if (this.#deck.length === 0) {
      const kinds = FAULT_KINDS.filter((kind) => !this.#postponed.includes(kind));
      const again = kinds.filter((kind) => this.counts[kind] > 0 && !RARE.includes(kind));
      this.#deck = [...kinds, ...again];
    }
    const first = this.#busy.has(MEMBERS)
      ? []
      : this.#deck.filter((kind) => EXCLUSIVE.includes(kind) && this.counts[kind] === 0);
    const kind = this.#random.pick(first.length > 0 ? first : this.#deck);
    this.#deck.splice(this.#deck.indexOf(kind), 1);
    return kind;
  }
}

/** Whether a promise resolves in time. */
async function within(milliseconds: number, promise: Promise<unknown>): Promise<boolean> {
  const inTime = new AbortController();
  promise = promise.finally(() => inTime.abort());
  await Promise.race([promise, pause(milliseconds, inTime.signal)]);
  return inTime.signal.aborted;
}

/** Sleeps, returning early if `signal` aborts. */
function pause(milliseconds: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, milliseconds);
    signal.addEventListener("abort", end);
  });
}
