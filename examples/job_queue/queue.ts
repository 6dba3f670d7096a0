/**
 * Replicated state machine of the job queue. Workers claim jobs for a limited time.
 *
 * @module
 */

import type { LogCommand, StateMachine } from "@flaredb/raft";

/** A replicated queue operation. */
export type Command =
  | { readonly type: "add"; readonly task: string }
  /** `nowMs` comes from the proposer, because `apply` must not read a clock. */
  | { readonly type: "take"; readonly nowMs: number; readonly limitMs: number }
  | { readonly type: "finish"; readonly id: number; readonly attempt: number };

/** A job that is not finished. */
export interface Job {
  /** Unique ID: the log index of the command that added the job. */
  readonly id: number;
  /** Description of the work. */
  readonly task: string;
  /** Number of times the job was claimed. `finish` must supply the current value. */
  readonly attempt: number;
  /** Unix time in milliseconds at which the current claim expires. */
  readonly freeAtMs: number;
}

/** The job that a command affected, or null if there was none. */
export type Result = Job | null;

/** A queue of jobs. */
export class JobQueue implements StateMachine<Command, Result> {
  /** The jobs by id, oldest first. */
  readonly jobs = new Map<number, Job>();

  /** Applies a committed command. */
  apply(command: Command, { index }: LogCommand): Result {
    switch (command.type) {
      case "add":
        return this.#keep({ id: index, task: command.task, attempt: 0, freeAtMs: 0 });
      case "take": {
        const { nowMs, limitMs } = command;
        const job = [...this.jobs.values()].find(({ freeAtMs }) => freeAtMs <= nowMs);
        if (job === undefined) return null;
        return this.#keep({ ...job, attempt: job.attempt + 1, freeAtMs: nowMs + limitMs });
      }
      case "finish": {
        const job = this.jobs.get(command.id);
        // Reject a worker whose job has since been claimed by another.
        if (job === undefined || job.attempt !== command.attempt) return null;
        this.jobs.delete(job.id);
        return job;
      }
    }
  }

  /** Serializes all jobs. */
  snapshot(): Uint8Array {
    return new TextEncoder().encode(JSON.stringify([...this.jobs.values()]));
  }

  /** Replaces all jobs with those in a snapshot. */
  restore(state: Uint8Array): void {
    this.jobs.clear();
    for (const job of JSON.parse(new TextDecoder().decode(state))) this.#keep(job);
  }

  #keep(job: Job): Job {
    this.jobs.set(job.id, job);
    return job;
  }
}
