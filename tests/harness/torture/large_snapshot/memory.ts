/**
 * Measures a process's memory growth over its idle baseline, and its event loop stalls.
 *
 * @module
 */

import process from "node:process";

const MIB = 1024 * 1024;
const SAMPLE_MS = 10;

/** Memory usage of a process. */
export interface MemoryFigures {
  /** Resident set size. */
  readonly residentMib: number;
  /** JavaScript heap, including uncollected garbage. */
  readonly heapMib: number;
  /** Off-heap buffers, including uncollected garbage. */
  readonly buffersMib: number;
}

/** Resource usage during one phase. */
export interface ProcessReport {
  /** Peak resident memory above the idle baseline. */
  readonly aboveIdleMib: number;
  /** Peak buffer memory above the idle baseline, including uncollected garbage. */
  readonly buffersAboveIdleMib: number;
  /** Memory usage at the resident peak. */
  readonly highest: MemoryFigures;
  /** Longest event loop stall. */
  readonly longestBlockMs: number;
  /** User and system CPU time. */
  readonly cpuMs: number;
}

interface Sample {
  readonly atMs: number;
  readonly figures: MemoryFigures;
  /** Delay of this sample beyond the sampling interval. */
  readonly blockMs: number;
}

/** Samples the resource usage of the current process. */
export class ProcessWatch {
  readonly #timer: ReturnType<typeof setInterval>;
  #idle = figures();
  #samples: Sample[] = [];
  #sampledAtMs = Date.now();
  #cpu = process.cpuUsage();

  /** Starts sampling, with current memory usage as the idle baseline. */
  constructor() {
    this.#sample();
    this.#timer = setInterval(() => this.#sample(), SAMPLE_MS);
  }

  /** Resets the idle baseline to current memory usage. */
  idle(): MemoryFigures {
    this.#idle = figures();
    this.report();
    return this.#idle;
  }

  /** Summarizes the samples from the previous report up to the wall-clock time `untilMs`. */
  report(untilMs = Date.now()): ProcessReport {
    this.#sample();
    const seen = this.#samples.filter(({ atMs }) => atMs <= untilMs);
    this.#samples = this.#samples.filter(({ atMs }) => atMs > untilMs);
    const { user, system } = process.cpuUsage(this.#cpu);
    this.#cpu = process.cpuUsage();
    const highest = seen.reduce(
      (most, { figures }) => figures.residentMib > most.residentMib ? figures : most,
      this.#idle,
    );
    const buffersMib = Math.max(0, ...seen.map(({ figures }) => figures.buffersMib));
    return {
      aboveIdleMib: highest.residentMib - this.#idle.residentMib,
      buffersAboveIdleMib: buffersMib - this.#idle.buffersMib,
      highest,
      longestBlockMs: Math.max(0, ...seen.map(({ blockMs }) => blockMs)),
      cpuMs: Math.round((user + system) / 1000),
    };
  }

  /** Stops sampling. */
  stop(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    const atMs = Date.now();
    const blockMs = Math.max(0, atMs - this.#sampledAtMs - SAMPLE_MS);
    this.#sampledAtMs = atMs;
    this.#samples.push({ atMs, figures: figures(), blockMs });
  }
}

function figures(): MemoryFigures {
  const { rss, heapUsed, external } = process.memoryUsage();
  const [residentMib, heapMib, buffersMib] = [rss, heapUsed, external].map((bytes) =>
    Math.round(bytes / MIB)
  );
  return { residentMib, heapMib, buffersMib };
}
