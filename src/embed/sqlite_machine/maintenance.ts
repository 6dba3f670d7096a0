/**
 * Decides when the database is checkpointed and vacuumed, and reports a reader that prevents it. A
 * timer runs only while there is work left, so an idle database costs nothing.
 *
 * @module
 */

import type { MachineHost } from "../../node/mod.ts";
import type { BackgroundReaders } from "./background_readers.ts";
import type { DatabaseFile } from "./file/database_file.ts";
import { Vacuum } from "./file/vacuum.ts";
import type { Readers } from "./readers.ts";
import type { Writer } from "./writer.ts";

/** Time for which views on the event loop may postpone a checkpoint. */
const VIEW_MS_MAX = 5_000;
/** Growth of the WAL after which all views are revoked. */
const VIEW_WAL_BYTES_MAX = 32 * 1024 * 1024;
/** Time for which a reader may prevent a checkpoint before it is reported. */
const BLOCKED_MS_MAX = 10_000;
/** Delay of the check after a write, and between attempts at a checkpoint. */
const CHECK_MS = 1_000;
/** Pause between two steps of a vacuum. */
const STEP_MS = 20;

/** Dependencies of a `Maintenance`. */
interface MaintenanceDeps {
  readonly file: DatabaseFile;
  readonly writer: Writer;
  readonly readers: Readers;
  readonly backgroundReaders: BackgroundReaders;
  /** Returns the node's services, once there is a node. */
  readonly host: () => MachineHost | undefined;
  /** Called with the error of a timer's work. */
  readonly failed: (error: unknown) => void;
}

/** Maintains one open database. */
export class Maintenance {
  /** Describes a reader that has prevented checkpoints for long. */
  problem: string | undefined;
  readonly #deps: MaintenanceDeps;
  readonly #vacuum: Vacuum;
  /** When the checkpoint that has yet to complete was first requested. */
  #requestedAt: number | undefined;
  /** The time and the WAL's backlog from which the current views' allowance counts. */
  #allowance: { at: number; backlogBytes: number } | undefined;
  #cancelTimer: (() => void) | undefined;

  constructor(deps: MaintenanceDeps) {
    this.#deps = deps;
    this.#vacuum = new Vacuum(deps.file);
  }

  /** Called after each commit. */
  committed(): void {
    if (this.#deps.file.isCheckpointDue) this.checkpoint();
    this.schedule();
  }

  /** Checkpoints now, or as soon as the readers allow it. */
  checkpoint(): void {
    const { file, readers } = this.#deps;
    this.#requestedAt ??= this.#now();
    this.schedule();
    if (file.caughtUp !== undefined) return;
    this.#limitViews();
    if (readers.hasViews) return;
    file.catchUp();
    file.checkpoint("PASSIVE");
  }

  /** Called after each complete checkpoint, whatever has started it. */
  checkpointed(): void {
    const { file, host } = this.#deps;
    if (this.problem !== undefined) host()?.logger.info(`checkpoints of ${file.path} have resumed`);
    this.#requestedAt = this.#allowance = this.problem = undefined;
  }

  /** Starts the timer, unless it is running. */
  schedule(delayMs: number = CHECK_MS): void {
    this.#cancelTimer ??= this.#deps.host()?.clock.after(delayMs, () => {
      try {
        const nextMs = this.#work();
        this.#cancelTimer = undefined;
        if (nextMs !== undefined) this.schedule(nextMs);
      } catch (error) {
        this.#deps.failed(error);
      }
    });
  }

  close(): void {
    this.#cancelTimer?.();
  }

  /** Returns the delay until the next call, if work is left. */
  #work(): number | undefined {
    const { file, writer } = this.#deps;
    if (this.#requestedAt !== undefined) this.checkpoint();
    if (this.#requestedAt !== undefined) {
      if (this.#now() - this.#requestedAt >= BLOCKED_MS_MAX) this.#reportReader();
      return CHECK_MS;
    }
    // Without checkpoints, a vacuum would only grow the WAL.
    if (file.isPinned || file.caughtUp !== undefined) return CHECK_MS;
    if (!this.#vacuum.isDue() || file.foreignWrites.check()) return undefined;
    if (writer.busy !== undefined) return STEP_MS;
    writer.take();
    this.#vacuum.step();
    if (file.isCheckpointDue || !this.#vacuum.isDue()) this.checkpoint();
    return STEP_MS;
  }

  /** Revokes views that have used up their allowance. Overlapping ones would never all end. */
  #limitViews(): void {
    const { file, readers, backgroundReaders } = this.#deps;
    const [now, { backlogBytes }] = [this.#now(), file];
    const allowance = this.#allowance ??= { at: now, backlogBytes: 0 };
    allowance.backlogBytes = Math.min(allowance.backlogBytes, backlogBytes);
    if (backlogBytes - allowance.backlogBytes > VIEW_WAL_BYTES_MAX) {
      allowance.backlogBytes = backlogBytes;
      backgroundReaders.revokeViews();
    } else if (now - allowance.at < VIEW_MS_MAX) return;
    allowance.at = now;
    readers.revokeViews();
  }

  #reportReader(): void {
    const { file, backgroundReaders, host } = this.#deps;
    // A snapshot or a migration also delays checkpoints, but needs no action.
    if (this.problem !== undefined || !(file.isBlocked || backgroundReaders.hasViews)) return;
    const [reader, fix] = file.isBlocked
      ? ["another connection's read transaction", "close that connection"]
      : ["a background query or transaction", "shorten it"];
    this.problem = `${reader} has prevented checkpoints of ${file.path} for over ` +
      `${BLOCKED_MS_MAX / 1000} s, so its WAL and the Raft log are growing: ${fix}`;
    host()?.logger.warn(this.problem);
  }

  #now(): number {
    return this.#deps.host()?.clock.now() ?? 0;
  }
}
