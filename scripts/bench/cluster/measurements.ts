/**
 * Measures CPU time, memory, disk writes and fsync latency.
 *
 * @module
 */

import {
  closeSync,
  fdatasyncSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { cpus } from "node:os";
import { join } from "node:path";

/** USER_HZ, the unit of CPU times in /proc on Linux. */
const TICKS_PER_SECOND = 100;
const USER_FIELD = 14;
const SYSTEM_FIELD = 15;

/** Returns the total user and system CPU time of the processes, or NaN without /proc. */
export function cpuSeconds(pids: readonly number[]): number {
  let ticks = 0;
  for (const pid of pids) {
    let stat: string;
    try {
      stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    } catch {
      return NaN;
    }
    // Skip the second field: the program name may contain spaces and parentheses.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    ticks += Number(fields[USER_FIELD - 3]) + Number(fields[SYSTEM_FIELD - 3]);
  }
  return ticks / TICKS_PER_SECOND;
}

/** Returns the CPU time used by all processes on this machine. */
export function machineSeconds(): number {
  const busy = cpus().map(({ times: { user, nice, sys, irq } }) => user + nice + sys + irq);
  return busy.reduce((total, sample) => total + sample, 0) / 1000;
}

/** Returns the resident memory of a process, or NaN without /proc. */
export function residentMib(pid: number): number {
  return statusMib(pid, /VmRSS:\s+(\d+)/);
}

/** Returns the peak resident memory of a process since it started, or NaN without /proc. */
export function peakResidentMib(pid: number): number {
  return statusMib(pid, /VmHWM:\s+(\d+)/);
}

/** Returns the bytes that a process has caused to be written to storage, or NaN without /proc. */
export function writtenBytes(pid: number): number {
  try {
    return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
  } catch {
    return NaN;
  }
}

function statusMib(pid: number, field: RegExp): number {
  try {
    const kibibytes = field.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    return Number(kibibytes) / 1_024;
  } catch {
    return NaN;
  }
}

/** Returns a quantile (0 to 1) of sorted values, or NaN if there are none. */
export function percentile(ascending: Float64Array, quantile: number): number {
  if (ascending.length === 0) return NaN;
  return ascending[Math.min(ascending.length - 1, Math.floor(ascending.length * quantile))];
}

/** Returns the upper median, or NaN if there are no values. */
export function median(values: readonly number[]): number {
  const sorted = Float64Array.from(values).sort();
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** Returns the median latency of a 4 KiB write and fdatasync in `directory`. */
export function syncMs(directory: string, times = 50): number {
  const temporary = mkdtempSync(join(directory, "flaredb-sync-"));
  const file = openSync(join(temporary, "probe"), "w");
  try {
    const durations = Float64Array.from({ length: times }, () => {
      const start = performance.now();
      writeSync(file, new Uint8Array(4096));
      fdatasyncSync(file);
      return performance.now() - start;
    });
    return percentile(durations.sort(), 0.5);
  } finally {
    closeSync(file);
    rmSync(temporary, { recursive: true, force: true });
  }
}
