/**
 * Detects mutants by simulating seeds in a worker process until one fails. A worker that crashes or
 * hangs proves nothing about the simulator, so its mutant is reported as unusable.
 *
 * @module
 */

import { spawn } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import type { Mutant } from "./mutant.ts";
import type { Detector, Verdict } from "./runner.ts";
import type { Service } from "../sim/arguments.ts";
import type { Summary } from "../sim/seeds.ts";

/** Limits for simulating one mutant. */
export interface TrialLimits {
  /** Maximum number of seeds to run, starting at seed 0. */
  readonly seedsMax: number;
  /** Timeout per seed, including worker startup. */
  readonly seedTimeoutMs: number;
}

/** The service that runs the code of each folder of `src/`. Other code needs none. */
const SERVICES: Readonly<Partial<Record<string, Service>>> = { server: "store", embed: "sql" };

/** Returns the service whose simulation runs a mutant's code. */
export function serviceOf({ file }: Mutant): Service | undefined {
  return SERVICES[file.split("/")[0]];
}

/** Returns a detector that simulates seeds. */
export function simDetector(limits: TrialLimits): Detector {
  return (root, mutant) => {
    const service = mutant && serviceOf(mutant);
    return new Trial(join(root, "tests/harness/sim/worker.ts"), limits, service).run();
  };
}

/** The simulation of one mutant in a worker process. */
class Trial {
  readonly #limits: TrialLimits;
  readonly #service: Service | undefined;
  readonly #child;
  /** Resolves with the worker's exit code or signal. */
  readonly #ended: Promise<string>;
  #errors = "";
  #timer: ReturnType<typeof setTimeout> | undefined;
  #timedOut = false;

  /** Starts the worker. */
  constructor(worker: string, limits: TrialLimits, service: Service | undefined) {
    this.#limits = limits;
    this.#service = service;
    const args = "deno" in process.versions ? ["run", "-A", "--no-check", worker] : [worker];
    const child = spawn(process.execPath, args, {
      // Silence Node 22's SQLite warning: any output on stderr marks the mutant as unusable.
      env: { ...process.env, NO_COLOR: "1", NODE_NO_WARNINGS: "1" },
      stdio: ["pipe", "pipe", "pipe"],
    });
    child.stderr.on("data", (data) => this.#errors += String(data));
    // Ignore writes to an exited worker; its exit status reports the cause.
    child.stdin.on("error", () => {});
    this.#ended = new Promise((resolve, reject) => {
      child.on("error", reject);
      child.on("close", (code, signal) => resolve(signal ?? `exit code ${code}`));
    });
    this.#child = child;
  }

  async run(): Promise<Verdict> {
    try {
      return await this.#simulate();
    } finally {
      clearTimeout(this.#timer);
      this.#child.kill("SIGKILL");
    }
  }

  async #simulate(): Promise<Verdict> {
    let failure: Summary["failed"][number] | undefined;
    let seeds = 0;
    this.#sendSeed(seeds);
    for await (const line of createInterface({ input: this.#child.stdout })) {
      const summary = JSON.parse(line) as Summary;
      seeds += summary.seeds;
      failure = summary.failed[0];
      if (failure !== undefined || seeds >= this.#limits.seedsMax) break;
      this.#sendSeed(seeds);
    }
    this.#child.stdin.end();
    const end = await this.#ended;
    if (failure !== undefined) return verdictOn(failure);
    if (this.#timedOut) {
      const message = `no response within ${
        this.#limits.seedTimeoutMs / 1000
      } s after ${seeds} seeds`;
      return { kind: "unusable", message };
    }
    const passed = end === "exit code 0" && this.#errors === "" && seeds >= this.#limits.seedsMax;
    if (passed) return { kind: "survived" };
    const message = `the worker ended with ${end} after ${seeds} seeds: ${mainLine(this.#errors)}`;
    return { kind: "unusable", message };
  }

  /** Sends a seed to the worker and restarts the timeout. */
  #sendSeed(seed: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#timedOut = true;
      this.#child.kill("SIGKILL");
    }, this.#limits.seedTimeoutMs);
    const range = { from: seed, to: seed + 1, options: {}, service: this.#service };
    this.#child.stdin.write(`${JSON.stringify(range)}\n`);
  }
}

/** Matches an undefined identifier. Bun omits the error class if there is no stack trace. */
const MISSING_NAME = /ReferenceError|\w is not defined$/m;

/** Classifies a failed seed. A ReferenceError means that the mutant itself is broken. */
function verdictOn({ seed, message }: Summary["failed"][number]): Verdict {
  return MISSING_NAME.test(message)
    ? { kind: "unusable", message }
    : { kind: "killed", seeds: seed + 1, message };
}

/** Returns the line of stderr that names the error. */
function mainLine(errors: string): string {
  const lines = errors.trim().split("\n");
  return lines.find((line) => /^\W?\w*error\b/i.test(line)) ?? lines[0];
}
