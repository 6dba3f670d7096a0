/**
 * Delay-based congestion control for entries and snapshots. TCP fills every buffer on the path, and
 * heartbeats wait in those too, although they have their own connection. The sender therefore keeps
 * only as much in flight as the link delivers in a round trip and a small target delay. See
 * `docs/contributing/links.md`.
 *
 * @module
 */

/** The smallest and the initial window. */
export const WINDOW_BYTES_MIN: number = 16 * 1024;
const WINDOW_BYTES_INITIAL = 2 * WINDOW_BYTES_MIN;

/** Added in each round without congestion, so that competing windows even out. */
const INCREASE_BYTES = 4096;

/** The smallest queueing delay that a window aims for. */
const TARGET_MS_MIN = 25;

/**
 * The target on a link that is local, or faster than 100 Mbit/s. Delay there usually comes from a
 * busy event loop, and a smaller window would only cost throughput.
 */
const FAST_TARGET_MS = 200;
const LOCAL_MS = 5;
const FAST_BYTES_PER_MS = 12_500;

/** Most delay that is attributed to others. Two senders could otherwise outbid each other forever. */
const FOREIGN_DELAY_MS_MAX = 300;

/** Consecutive round trips that must be slow, so that one pause of a process is no congestion. */
const SAMPLES = 3;

/** The round trips of the control lane to one node, in milliseconds. */
export class RoundTrips {
  /** Number of samples so far. */
  count = 0;
  lowestMs = Infinity;
  /** The round trip without this node's own queue. */
  baseMs = Infinity;
  /** Requests another sample. */
  readonly measure: () => void;
  /** The open windows to all nodes, because they may share a bottleneck. */
  readonly windows: Set<CongestionWindow>;
  #recentMs: number[] = [];

  constructor(windows: Set<CongestionWindow>, measure: () => void) {
    this.windows = windows;
    this.measure = measure;
  }

  get latestMs(): number | undefined {
    return this.#recentMs.at(-1);
  }

  /** The queueing delay that the windows aim for. */
  get targetMs(): number {
    const { lowestMs } = this;
    return lowestMs < LOCAL_MS ? FAST_TARGET_MS : Math.max(TARGET_MS_MIN, lowestMs / 3);
  }

  /** Whether the latest sample shows little or no queue. */
  get isClear(): boolean {
    return (this.latestMs ?? 0) < this.baseMs + this.targetMs / 2;
  }

  /** The queueing delay that all recent samples show. */
  get delayMs(): number {
    return this.#recentMs.length === 0 ? 0 : Math.min(...this.#recentMs) - this.baseMs;
  }

  /** Forgets the samples of a lost connection, because the next may take another route. */
  reset(): void {
    this.#recentMs = [];
    this.lowestMs = this.baseMs = Infinity;
  }

  add(roundTripMs: number): void {
    this.count++;
    this.#recentMs = [...this.#recentMs, roundTripMs].slice(-SAMPLES);
    this.lowestMs = Math.min(this.lowestMs, roundTripMs);
    // Delay that remains while this node sends next to nothing comes from other traffic, another route
    // or a busy process. Yielding to it would starve replication for good.
    const isQuiet = [...this.windows].every(({ inFlightBytes, roundTrips }) =>
      inFlightBytes <= WINDOW_BYTES_MIN || (roundTrips !== this && roundTrips.isClear)
    );
    const baseMsMax = isQuiet ? this.lowestMs + FOREIGN_DELAY_MS_MAX : this.baseMs;
    this.baseMs = Math.min(baseMsMax, ...this.#recentMs);
  }
}

/** Limits the bytes in flight on one connection. Times are monotonic, in milliseconds. */
export class CongestionWindow {
  readonly roundTrips: RoundTrips;
  bytes: number = WINDOW_BYTES_INITIAL;
  inFlightBytes = 0;
  /** Time of the last delivery, or of the first send after all had been delivered. */
  #sinceMs = 0;
  /** Measures the delivery rate: the time in which the bytes that were in flight arrive. */
  #round: { readonly startMs: number; readonly bytes: number; leftBytes: number } | undefined;
  /** `RoundTrips.count` at the last decrease. */
  #decreasedAt = 0;
  /** Bytes per millisecond in the last round. */
  #rate = 0;

  constructor(roundTrips: RoundTrips) {
    this.roundTrips = roundTrips;
    roundTrips.windows.add(this);
  }

  /** Bytes that may be sent now. 0 unless they are worth a write. */
  get roomBytes(): number {
    const room = this.bytes - this.inFlightBytes;
    return room * 16 < this.bytes ? 0 : room;
  }

  sent(bytes: number, nowMs: number): void {
    if (this.inFlightBytes === 0) this.#sinceMs = nowMs;
    const inFlight = this.inFlightBytes += bytes;
    const round = this.#round;
    if (round ? round.leftBytes < round.bytes : inFlight * 2 < WINDOW_BYTES_MIN) return;
    this.#round = { startMs: this.#sinceMs, bytes: inFlight, leftBytes: inFlight };
    if (round === undefined) this.roundTrips.measure();
  }

  delivered(bytes: number, nowMs: number): void {
    if (bytes <= 0) return;
    this.inFlightBytes = Math.max(0, this.inFlightBytes - bytes);
    this.#sinceMs = nowMs;
    const round = this.#round;
    if (round === undefined || (round.leftBytes -= bytes) > 0) return;
    this.#round = undefined;
    const next = this.#nextBytes(round.bytes, Math.max(1, nowMs - round.startMs));
    this.bytes = Math.max(WINDOW_BYTES_MIN, Math.floor(next));
  }

  close(): void {
    this.roundTrips.windows.delete(this);
  }

  #nextBytes(roundBytes: number, roundMs: number): number {
    const { baseMs, lowestMs, delayMs, isClear, count } = this.roundTrips;
    const rate = this.#rate = roundBytes / roundMs;
    // Windows that see a queue may share it. A much smaller one needs a higher target than its rivals,
    // or the first to fill the link would starve it.
    const rivals = [...this.roundTrips.windows].filter((it) =>
      it === this || (it.inFlightBytes > WINDOW_BYTES_MIN && !it.roundTrips.isClear)
    );
    const isFast = rivals.some((it) => it.#rate >= FAST_BYTES_PER_MS);
    const isSmall = rivals.some((it) => it.inFlightBytes > 2 * this.bytes);
    const targetMs = (isFast ? FAST_TARGET_MS : this.roundTrips.targetMs) * (isSmall ? 2 : 1);
    const goal = rate * (baseMs + targetMs);
    if (delayMs > targetMs) {
      if (this.#decreasedAt === count) return this.bytes;
      this.#decreasedAt = count;
      return clamp(goal, 0.5 * this.bytes, 0.9 * this.bytes);
    }
    // A new or clear link gets a further round trip's worth, to keep up with TCP's slow start. It
    // grows even at a low rate, because slow acknowledgements, as from a disk, need a larger window.
    const isNew = this.#decreasedAt === 0;
    const probe = isNew || isClear ? goal + rate * lowestMs : goal;
    const next = isClear ? Math.max(probe, (isNew ? 2 : 1.25) * roundBytes) : probe;
    return Math.max(this.bytes, Math.min(next + INCREASE_BYTES, 4 * roundBytes));
  }
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}
