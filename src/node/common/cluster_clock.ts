/**
 * Chooses the time that a leader records in commands. Timestamps never decrease, so one reading
 * that is a day ahead would freeze them for a day.
 *
 * Every message carries its sender's wall clock. The leader uses its own unless it is far from the
 * median of the voters' clocks, which includes those that elected it unless they were removed. A
 * sole voter can compare only with its monotonic clock, and ignores a step until it has lasted.
 *
 * @module
 */

import type { Logger } from "../../raft/mod.ts";
import type { Clock } from "../contract/clock.ts";
import type { Describe } from "./member_names.ts";

/** Largest difference between two clocks that agree. */
const SKEW_MS_MAX = 2_000;

/** Time for which a step of the local wall clock must last before a sole voter follows it. */
const STEP_CONFIRMATION_MS = 60_000;

/** The wall clock of a node. */
interface Sample {
  /** The wall clock minus the local monotonic clock. Message delay only lowers it. */
  offsetMs: number;
  /** Whether the sample was taken since the last check. */
  isFresh: boolean;
  /** Consecutive checks that found the clock skewed. */
  skewedChecks: number;
}

/** The wall clocks of this node and of the nodes that it hears from. */
export class ClusterClock {
  readonly #nodeId: number;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #describe: Describe;
  /** By node ID, including this node's. */
  readonly #samples = new Map<number, Sample>();
  /** The local offset before any unconfirmed step. */
  #steadyOffsetMs: number;
  /** Monotonic time of the unconfirmed step, if any. */
  #steppedAt: number | undefined;
  /** The median offset when this node last knew another clock. */
  #sharedOffsetMs: number | undefined;
  /** The `lastTimeMs` of the latest call of `timeMs`. */
  #lastTimeMs = 0;
  #problem: string | undefined;

  constructor(nodeId: number, clock: Clock, logger: Logger, describe: Describe) {
    this.#nodeId = nodeId;
    this.#clock = clock;
    this.#logger = logger;
    this.#describe = describe;
    this.#steadyOffsetMs = this.localMs() - clock.now();
  }

  /** Names the nodes whose clocks are wrong. Set only on a node that leads. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** Returns the local wall clock in Unix milliseconds. */
  localMs(): number {
    return this.#clock.wallMs?.() ?? this.#clock.now();
  }

  /** Records a node's wall clock. */
  observe(nodeId: number, wallMs: number, now: number = this.#clock.now()): void {
    const skewedChecks = this.#samples.get(nodeId)?.skewedChecks ?? 0;
    this.#samples.set(nodeId, { offsetMs: wallMs - now, isFresh: true, skewedChecks });
  }

  /**
   * Returns the time for new commands in Unix milliseconds.
   *
   * @param voterNodes Returns the nodes of the region's voters. Called only if in doubt.
   * @param lastTimeMs The time of the region's last applied command, or 0.
   */
  timeMs(voterNodes: () => readonly number[], lastTimeMs: number): number {
    this.#lastTimeMs = lastTimeMs;
    const { now, wallMs } = this.#readLocal();
    const isNear = ({ offsetMs }: Sample) => agree(now + offsetMs, wallMs);
    const hasLostOthers = this.#samples.size === 1 && this.#sharedOffsetMs !== undefined;
    const isConfirmed = !hasLostOthers && [...this.#samples.values()].every(isNear);
    if (isConfirmed && this.#steppedAt === undefined) return wallMs;
    const agreedMs = now + this.#votersOffset(new Set([this.#nodeId, ...voterNodes()]), now);
    return agree(agreedMs, wallMs) ? wallMs : agreedMs;
  }

  /**
   * Reports skewed clocks and retires old samples. Called once per election timeout.
   *
   * @param isKnown Returns whether a node still shares a region with this one.
   * @param leads Returns whether this node leads. A follower hears too few clocks to judge them.
   * @param delayMsOf Returns how long a node's messages may take to arrive.
   * @returns The number of skewed clocks.
   */
  check(
    isKnown: (nodeId: number) => boolean,
    leads: () => boolean,
    delayMsOf: (nodeId: number) => number = () => 0,
  ): number {
    const { now } = this.#readLocal();
    this.#updateSharedOffset(now);
    for (const nodeId of this.#samples.keys()) {
      if (nodeId !== this.#nodeId && !isKnown(nodeId)) this.#samples.delete(nodeId);
    }
    const medianMs = this.#medianOffset([...this.#samples.values()], now);
    // Delay lowers a sample and may thus lower the median, so either could make a correct clock look
    // skewed.
    const skewMsMax = SKEW_MS_MAX + Math.max(...[...this.#samples.keys()].map(delayMsOf));
    const problems: string[] = [];
    for (const [nodeId, sample] of this.#samples) {
      // A silent node's clock may have been corrected since its last sample. Log time never goes
      // back, so a stale sample that is ahead could push it into the future and freeze it there.
      if (!sample.isFresh) sample.offsetMs = Math.min(sample.offsetMs, medianMs);
      const isSkewed = sample.isFresh && Math.abs(sample.offsetMs - medianMs) > skewMsMax;
      sample.isFresh = false;
      sample.skewedChecks = isSkewed && leads() ? sample.skewedChecks + 1 : 0;
      // A delayed message makes a correct clock look slow, so one check alone would raise false
      // alarms.
      if (sample.skewedChecks < 2) continue;
      const problem = `the clock of ${this.#describe("node", nodeId)} is ` +
        `${describeOffset(sample.offsetMs - medianMs)} the cluster's time: synchronize the ` +
        "clocks";
      if (sample.skewedChecks === 2) this.#logger.warn(problem);
      problems.push(problem);
    }
    this.#problem = problems.join("; ") || undefined;
    return problems.length;
  }

  /** Returns the voters' median offset, or that of other nodes if no other voter was heard. */
  #votersOffset(voters: ReadonlySet<number>, now: number): number {
    if (voters.size === 1) return this.#steadyOffsetMs;
    const samples = [...voters].flatMap((nodeId) => this.#samples.get(nodeId) ?? []);
    if (samples.length > 1) return this.#medianOffset(samples, now);
    this.#updateSharedOffset(now);
    return this.#sharedOffsetMs ?? this.#steadyOffsetMs;
  }

  #updateSharedOffset(now: number): void {
    const samples = [...this.#samples.values()];
    if (samples.length > 1) this.#sharedOffsetMs = this.#medianOffset(samples, now);
  }

  /**
   * Returns the lower median, because time that is behind can catch up, but time that is ahead is
   * final. Returns the upper one if the lower one is behind the last command, and further from it: a
   * delayed message also makes a clock appear behind.
   */
  #medianOffset(samples: readonly Sample[], now: number): number {
    const offsetsMs = samples.map(({ offsetMs }) => offsetMs).sort((a, b) => a - b);
    const lowerMs = offsetsMs[(samples.length - 1) >> 1];
    const upperMs = offsetsMs[samples.length >> 1];
    const lastMs = this.#lastTimeMs - now;
    return isBehind(lowerMs, lastMs) && upperMs - lastMs < lastMs - lowerMs ? upperMs : lowerMs;
  }

  /** Reads both local clocks, and tracks steps of the wall clock. */
  #readLocal(): { now: number; wallMs: number } {
    const [now, wallMs] = [this.#clock.now(), this.localMs()];
    this.observe(this.#nodeId, wallMs, now);
    const steadyMs = now + this.#steadyOffsetMs;
    if (agree(wallMs, steadyMs) || now - (this.#steppedAt ?? now) >= STEP_CONFIRMATION_MS) {
      this.#steadyOffsetMs = wallMs - now;
      this.#steppedAt = undefined;
    } else if (this.#steppedAt === undefined) {
      this.#steppedAt = now;
      this.#logger.warn(
        `the clock has jumped to ${describeOffset(wallMs - steadyMs)} the expected time`,
      );
    }
    return { now, wallMs };
  }
}

/** Describes a last timestamp that is in the future, as after all clocks were wrong. */
export function frozenTimeProblem(lastTimeMs: number, timeMs: number): string | undefined {
  if (!isBehind(timeMs, lastTimeMs)) return undefined;
  return `timeMs is ${describeOffset(lastTimeMs - timeMs)} the cluster's time, and does not ` +
    "advance until the clocks catch up: check the clocks of all members";
}

function agree(aMs: number, bMs: number): boolean {
  return Math.abs(aMs - bMs) <= SKEW_MS_MAX;
}

function isBehind(timeMs: number, lastTimeMs: number): boolean {
  // The previous leader and this one may be skewed in opposite directions, so a single tolerance
  // would report two clocks that are both within it.
  return lastTimeMs - timeMs > 2 * SKEW_MS_MAX;
}

function describeOffset(aheadMs: number): string {
  return `${Math.round(Math.abs(aheadMs) / 1_000)} s ${aheadMs > 0 ? "ahead of" : "behind"}`;
}
