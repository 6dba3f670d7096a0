/**
 * Adapts an application's `DurableStateMachine` for the simulator. The machine does real I/O in a
 * temporary directory while virtual time stands still.
 *
 * The simulator reads state synchronously, so the adapter takes a snapshot after every batch. A
 * simulated restart restores one of those snapshots into a new directory.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import type { ApplyBatch, DurableStateMachine, LogCommand } from "../../node/mod.ts";
import { ConfigError } from "../../raft/mod.ts";
import { chunksOf } from "../cluster/machines.ts";
import { violated } from "../errors.ts";
import type { SimulationOptions } from "../simulation.ts";
import type { RandomStream } from "../world/random.ts";
import { hashBytes, hashText, mix } from "../world/trace.ts";
import type { SimContext, SimStateMachine } from "./machine.ts";
import { commandWorkload, plainResult } from "./machine_adapter.ts";

/** Number of batches after which a machine is closed and reopened from its files. */
const REOPEN_BATCHES = 16;
const DIGEST_BYTES = 4;

/**
 * Options for `simulatedDurable`.
 *
 * @typeParam Command Value type of the state machine's `commandCodec`.
 */
export interface SimulatedDurableOptions<Command = Uint8Array> {
  /**
   * Opens the state machine whose files are in the directory `data`, which is empty at first.
   * Replicas are compared by `digest()` or, without it, by their snapshot bytes, and by
   * `lastTimeMs()`.
   */
  readonly machine: (replica: { readonly data: string }) => DurableStateMachine<Command, unknown>;
  /** Generates a client's next command. Must use no randomness but `random`. */
  readonly next: (random: RandomStream) => NoInfer<Command>;
}

type OpenMachine = (replica: { readonly data: string }) => DurableStateMachine;

const OPTION_NAMES: OptionNames<SimulatedDurableOptions> = { machine: true, next: true };

/**
 * Returns `simulate` options that test a `DurableStateMachine`. In addition to the checks of
 * `simulated`, a run fails if the machine loses state when it is closed and reopened. The simulator
 * keeps the client session table itself.
 *
 * @throws ConfigError if `machine` does not return a `DurableStateMachine`.
 *
 * @example
 * ```ts
 * import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
 * import { json } from "node:stream/consumers";
 * import { simulate, simulatedDurable } from "@flaredb/raft/sim";
 *
 * const counter = simulatedDurable<Uint8Array>({
 *   machine({ data }) {
 *     const path = `${data}/count.json`;
 *     let [index, count] = existsSync(path) ? JSON.parse(readFileSync(path, "utf8")) : [0, 0];
 *     const save = (lastApplied: number) => {
 *       writeFileSync(`${path}.new`, JSON.stringify([index = lastApplied, count]));
 *       renameSync(`${path}.new`, path); // A real machine also syncs the file and its directory.
 *     };
 *     return {
 *       apply({ commands, lastApplied }) {
 *         const results = commands.map(({ bytes }) => count += bytes[0]);
 *         save(lastApplied);
 *         return results;
 *       },
 *       lastApplied: () => index,
 *       durableIndex: () => index,
 *       snapshot: () => new Blob([String(count)]).stream(),
 *       async restore(chunks, lastApplied) {
 *         count = await json(chunks);
 *         save(lastApplied);
 *       },
 *     };
 *   },
 *   next: (random) => Uint8Array.of(random.below(10)),
 * });
 * const { violation } = await simulate({ seed: 1, steps: 500, ...counter });
 * if (violation !== undefined) throw violation;
 * ```
 */
export function simulatedDurable<Command>(
  options: SimulatedDurableOptions<Command>,
): Required<Pick<SimulationOptions, "machine" | "workload" | "durable">> {
  checkOptionNames(options, OPTION_NAMES);
  const { machine, next } = options;
  // Clients need the command codec, which only an instance can supply.
  const files = new MachineFiles(machine);
  try {
    const workload = commandWorkload(next, files.machine.commandCodec);
    return {
      machine: (context) => new DurableAdapter(machine, context),
      workload: () => workload,
      durable: true,
    };
  } finally {
    void files.remove();
  }
}

/** A state machine and its temporary directory, both created on first use. */
class MachineFiles {
  readonly #open: OpenMachine;
  #data: string | undefined;
  #machine: DurableStateMachine | undefined;

  constructor(open: OpenMachine) {
    this.#open = open;
  }

  get machine(): DurableStateMachine {
    this.#data ??= mkdtempSync(join(tmpdir(), "flaredb-sim-"));
    this.#machine ??= this.#open({ data: this.#data });
    if (typeof this.#machine.durableIndex === "function") return this.#machine;
    throw new ConfigError("machine must return a DurableStateMachine: use simulated() for others");
  }

  async close(): Promise<void> {
    const machine = this.#machine;
    this.#machine = undefined;
    await machine?.close?.();
  }

  async remove(): Promise<void> {
    try {
      await this.close();
    } finally {
      if (this.#data !== undefined) rmSync(this.#data, { recursive: true, force: true });
    }
  }
}

/** Adapts a `DurableStateMachine` to `SimStateMachine`. */
class DurableAdapter implements SimStateMachine {
  readonly #files: MachineFiles;
  readonly #context: SimContext;
  #lastApplied = 0;
  /** The digest followed by the snapshot. Empty in the initial state. */
  #saved: Uint8Array = new Uint8Array();
  /** Commands applied since the machine was last opened, for replay. */
  #commands: LogCommand[] = [];
  #batches = 0;

  constructor(open: OpenMachine, context: SimContext) {
    this.#files = new MachineFiles(open);
    this.#context = context;
  }

  async apply({ commands, lastApplied }: ApplyBatch): Promise<unknown[]> {
    const { results, saved } = await this.#context.external(async () => {
      const results = await this.#apply({ commands, lastApplied });
      this.#commands.push(...commands);
      if (++this.#batches % REOPEN_BATCHES === 0) {
        await this.#reopen(this.#files.machine.durableIndex(), lastApplied);
      }
      return { results, saved: await this.#snapshot() };
    });
    this.#lastApplied = lastApplied;
    this.#saved = saved;
    return results.map(plainResult);
  }

  lastApplied(): number {
    return this.#lastApplied;
  }

  save(): Uint8Array {
    return this.#saved;
  }

  load(bytes: Uint8Array, lastApplied: number): Promise<void> {
    // A restarting node reads the state without waiting.
    this.#lastApplied = lastApplied;
    this.#saved = bytes;
    return this.#context.external(async () => {
      if (bytes.length === 0) return void await this.#apply({ commands: [], lastApplied });
      await this.#files.machine.restore(chunksOf([bytes.slice(DIGEST_BYTES)]), lastApplied);
      await this.#reopen(lastApplied, lastApplied);
      if (digestIn(await this.#snapshot()) === digestIn(bytes)) return;
      violated("equal-state", `the state restored at index ${lastApplied} differs from its source`);
    });
  }

  digest(): number {
    return digestIn(this.#saved);
  }

  dispose(): Promise<void> {
    return this.#context.external(() => this.#files.remove());
  }

  /** Applies commands in as many batches as `appliesAlone` requires. */
  async #apply({ commands, lastApplied }: ApplyBatch): Promise<unknown[]> {
    const isAlone = commands.map(({ bytes }) => this.#files.machine.appliesAlone?.(bytes));
    const results: unknown[] = [];
    let start = 0;
    for (let end = 1; end < commands.length; end++) {
      if (!isAlone[end - 1] && !isAlone[end]) continue;
      const batch = { commands: commands.slice(start, end), lastApplied: commands[end - 1].index };
      results.push(...await this.#applyBatch(batch));
      start = end;
    }
    return [
      ...results,
      ...await this.#applyBatch({ commands: commands.slice(start), lastApplied }),
    ];
  }

  async #applyBatch(batch: ApplyBatch): Promise<unknown[]> {
    const { machine } = this.#files;
    const results = await machine.apply(batch);
    if (machine.lastApplied() === batch.lastApplied) return results;
    violated(
      "index-order",
      `lastApplied() must return ${batch.lastApplied} after this batch: ` +
        `it returned ${machine.lastApplied()}`,
    );
  }

  /** Reopens the machine and replays what it has not persisted, as a restarted node does. */
  async #reopen(durableIndex: number, lastApplied: number): Promise<void> {
    await this.#files.close();
    const found = this.#files.machine.lastApplied();
    if (found < durableIndex || found > lastApplied) {
      violated(
        "durability",
        `the state machine reopened at index ${found}: expected ${durableIndex} to ${lastApplied}`,
      );
    }
    this.#commands = this.#commands.filter(({ index }) => index > found);
    if (found < lastApplied) await this.#apply({ commands: this.#commands, lastApplied });
  }

  async #snapshot(): Promise<Uint8Array> {
    const { machine } = this.#files;
    const chunks: Uint8Array[] = [new Uint8Array(DIGEST_BYTES)];
    for await (const chunk of machine.snapshot()) chunks.push(chunk);
    const bytes = new Uint8Array(Buffer.concat(chunks));
    const digest = machine.digest ? hashText(machine.digest()) : hashBytes(bytes);
    // Virtual time never goes back, so a lost `lastTimeMs` would otherwise have no visible effect.
    const timeMs = machine.lastTimeMs?.() ?? 0;
    new DataView(bytes.buffer).setInt32(0, mix(digest, hashText(String(timeMs))));
    return bytes;
  }
}

function digestIn(saved: Uint8Array): number {
  return saved.length === 0 ? 0 : new DataView(saved.buffer, saved.byteOffset).getInt32(0);
}
