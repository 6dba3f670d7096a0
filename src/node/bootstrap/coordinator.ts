/**
 * The bootstrap of the cluster in a node: asks the other founders, saves what they agree on, and keeps
 * callers waiting until the node takes part. The rules are those of `protocol.ts`.
 *
 * @module
 */

import { RaftError } from "../../raft/mod.ts";
import type { CheckedNodeOptions } from "../region/resolved_options.ts";
import {
  CancelledError,
  OverloadedError,
  StoppedError,
  TimedOutError,
} from "../contract/errors.ts";
import { Bootstrap, type BootstrapRecord, type FoundingReport } from "./protocol.ts";
import {
  decodeBootstrapRecord,
  decodeBootstrapResponse,
  encodeBootstrapRecord,
  encodeBootstrapRequest,
  encodeBootstrapResponse,
} from "./codec.ts";
import type { NodeOptions } from "../contract/options.ts";
import type { SharedParts } from "../region/node_context.ts";

/** How long a response of another founder may take, in milliseconds. */
const REQUEST_MS = 2_000;

/** How often the log repeats whom the node waits for, in rounds of requests. */
const ROUNDS_BETWEEN_LINES = 120;

/** Most callers that wait for the bootstrap. */
const WAITING_MAX = 16_384;

/** What the work is made of. */
export interface BootstrapCoordinatorOptions extends SharedParts {
  readonly options: NodeOptions;
  readonly checked: CheckedNodeOptions;
  /** Ticks between two rounds of requests. */
  readonly roundTicks: number;
  /** Lets the regions begin: the node takes part once this resolves. */
  readonly begin: () => Promise<void>;
}

/** A caller whose request begins once the node takes part. */
interface Waiter {
  readonly what: string;
  readonly deadline: number;
  readonly resolve: () => void;
  readonly reject: (error: RaftError) => void;
}

/** Names a disk: 32 hexadecimal digits. */
function randomDisk(entropy: () => number): string {
  const words = [entropy(), entropy(), entropy()];
  return words.map((word) => word.toString(16).padStart(12, "0")).join("").slice(-32);
}

/** Carries the bootstrap out. */
export class BootstrapCoordinator {
  readonly #parts: BootstrapCoordinatorOptions;
  readonly #waiters = new Set<Waiter>();
  #bootstrap: Bootstrap | undefined;
  #saving: Promise<void> | undefined;
  #isComplete = false;
  #stopped = false;
  #ticks = 0;
  #rounds = 0;
  #told = "";
  #waitsFor = "it starts";

  constructor(parts: BootstrapCoordinatorOptions) {
    this.#parts = parts;
  }

  /** Whether the node takes part. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** What the bootstrap waits for, as a clause; undefined once the node takes part. */
  get waitsFor(): string | undefined {
    return this.#isComplete ? undefined : this.#waitsFor;
  }

  /**
   * Reads what is on the disk. A node that needs no other one takes part when this resolves: one that did
   * before, and one that founds a cluster alone.
   *
   * @throws RecoveryError when it cannot be read, BootstrapError when the node must not run, StorageError.
   */
  async open(): Promise<void> {
    const { nodeId, options: { storage, founders: others = [] }, checked } = this.#parts;
    const text = storage.bootstrap();
    const founders = new Set<number>();
    const members = new Set<number>();
    for (const region of checked.regions) {
      for (const member of region.members) (region.join ? members : founders).add(member.nodeId);
    }
    if (founders.size > 0) { for (const id of others) founders.add(id); }
    this.#bootstrap = new Bootstrap({
      nodeId,
      founders: [...founders].sort((a, b) => a - b),
      members: [...members],
      disk: randomDisk(checked.entropy),
      record: text === undefined ? undefined : decodeBootstrapRecord(text),
    });
    const step = this.#bootstrap.next();
    if (step.type === "refuse") throw step.error;
    if (step.type === "save" && step.record.isBootstrapped) {
      await storage.saveBootstrap(encodeBootstrapRecord(step.record));
      this.#bootstrap.saved(step.record);
    }
    if (this.#bootstrap.isBootstrapped) this.#complete();
  }

  /** Begins to ask the others, once the transport runs. */
  start(): void {
    if (!this.#isComplete) this.#proceed();
  }

  /** A tick has passed. */
  tick(): void {
    const now = this.#parts.clock.now();
    for (const waiter of this.#waiters) {
      if (now < waiter.deadline) continue;
      this.#waiters.delete(waiter);
      waiter.reject(
        new TimedOutError(waiter.what, false, `the cluster is not founded: ${this.#waitsFor}`),
      );
    }
    if (++this.#ticks % this.#parts.roundTicks !== 0) return;
    this.#tell();
    this.#bootstrap!.askAgain();
    this.#proceed();
  }

  /** Answers another node that founds or joins the cluster. @throws StoppedError by rejection */
  async respond(fromNodeId: number, request: FoundingReport): Promise<Uint8Array> {
    const bootstrap = this.#bootstrap!;
    bootstrap.asked(fromNodeId, request);
    // What is being saved must not be denied.
    while (this.#saving !== undefined) await this.#saving;
    if (this.#stopped) throw new StoppedError(false);
    const response = encodeBootstrapResponse(bootstrap.report);
    this.#proceed();
    return response;
  }

  /**
   * Resolves when the node takes part.
   *
   * @param what is to happen then, for errors.
   * @throws TimedOutError, CancelledError, StoppedError, OverloadedError by rejection.
   */
  async wait(what: string, deadline: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.#waiters.size >= WAITING_MAX) {
      throw new OverloadedError("requests", WAITING_MAX, this.#waiters.size);
    }
    let cancel = (): void => {};
    try {
      await new Promise<void>((resolve, reject) => {
        const waiter = { what, deadline, resolve, reject };
        this.#waiters.add(waiter);
        cancel = (): void => {
          this.#waiters.delete(waiter);
          reject(new CancelledError(what, false, { cause: signal!.reason }));
        };
        if (signal?.aborted) cancel();
        else signal?.addEventListener("abort", cancel, { once: true });
      });
    } finally {
      signal?.removeEventListener("abort", cancel);
    }
  }

  /** The node ends. */
  stop(cause: RaftError | undefined): void {
    this.#stopped = true;
    for (const { reject } of this.#waiters) reject(new StoppedError(false, { cause }));
    this.#waiters.clear();
  }

  /** Does what is to be done, and asks whom there is to ask. */
  #proceed(): void {
    if (this.#stopped || this.#isComplete || this.#saving !== undefined) return;
    const bootstrap = this.#bootstrap!;
    const step = bootstrap.next();
    if (step.type === "refuse") return this.#parts.fail(step.error);
    if (step.type === "wait") this.#waitsFor = step.reason;
    if (step.type === "save") {
      this.#saving = this.#save(step.record).catch((error) => this.#parts.fail(error));
      return;
    }
    const asked = bootstrap.ask();
    if (asked.length === 0) return;
    const report = encodeBootstrapRequest(bootstrap.report);
    for (const { nodeId, request } of asked) void this.#ask(nodeId, request, report);
  }

  async #save(record: BootstrapRecord): Promise<void> {
    await this.#parts.options.storage.saveBootstrap(encodeBootstrapRecord(record));
    this.#bootstrap!.saved(record);
    this.#saving = undefined;
    if (!record.isBootstrapped) return this.#proceed();
    if (this.#stopped) return;
    await this.#parts.begin();
    this.#complete();
  }

  async #ask(nodeId: number, request: number, report: Uint8Array): Promise<void> {
    const { transport, logger } = this.#parts;
    let response: FoundingReport | undefined;
    try {
      const bytes = await transport.request(nodeId, report, REQUEST_MS);
      response = decodeBootstrapResponse(bytes);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      logger.debug(`the bootstrap: ${error.message}`);
    }
    this.#bootstrap!.answered(nodeId, request, response);
    if (response !== undefined) this.#proceed();
  }

  #complete(): void {
    this.#isComplete = true;
    const { logger, nodeId } = this.#parts;
    if (this.#told !== "") logger.info(`node ${nodeId} takes part in its cluster from now on`);
    this.#parts.transport.identify(this.#bootstrap!.identity);
    for (const { resolve } of this.#waiters) resolve();
    this.#waiters.clear();
  }

  /** Warns of what is waited for at a second round in a row: founders that start together take less. */
  #tell(): void {
    const line = this.#waitsFor;
    this.#rounds = line === this.#told ? this.#rounds + 1 : 0;
    this.#told = line;
    if (this.#rounds % ROUNDS_BETWEEN_LINES !== 1) return;
    const { logger, nodeId } = this.#parts;
    logger.warn(`node ${nodeId} takes no part in its cluster yet: ${line}`);
  }
}
