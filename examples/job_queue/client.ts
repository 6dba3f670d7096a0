/**
 * Job queue client. Retries on each member in turn, using a session so that every call takes effect
 * exactly once.
 *
 * @module
 */

import type { Job } from "./queue.ts";

/** Client for adding, claiming and finishing jobs. Calls must not overlap. */
export class JobClient {
  readonly #members: string[];
  #session: string | undefined;
  #sequence = 0;

  /** @param members URLs of some or all members. */
  constructor(members: readonly string[]) {
    this.#members = [...members];
  }

  /** Adds a job. */
  async add(task: string): Promise<Job> {
    return await this.#once("add", { task }) as Job;
  }

  /** Claims the oldest available job for `limitMs`. Returns null if there is none. */
  take(limitMs: number): Promise<Job | null> {
    return this.#once("take", { limitMs });
  }

  /** Completes a job. Returns null if the claim expired and another worker took the job. */
  finish({ id, attempt }: Job): Promise<Job | null> {
    return this.#once("finish", { id, attempt });
  }

  async #once(call: string, args: object): Promise<Job | null> {
    const id = this.#session ??= await this.#post<string>("session", {});
    const sequence = ++this.#sequence;
    const session = { id, sequence, acknowledged: sequence - 1 };
    try {
      return await this.#post(call, { ...args, session });
    } catch (error) {
      const { code, attempts } = error as { code?: string; attempts?: number };
      if (code !== "SESSION_EXPIRED") throw error;
      this.#session = undefined;
      // Retrying in a new session is unsafe if an earlier attempt may have taken effect.
      if (attempts !== 1) throw error;
      return await this.#once(call, args);
    }
  }

  async #post<Result>(call: string, args: object): Promise<Result> {
    const body = JSON.stringify(args);
    for (let attempts = 1;; attempts++) {
      const response = await fetch(`${this.#members[0]}/${call}`, { method: "POST", body })
        .catch(() => undefined);
      const result: unknown = await response?.json().catch(() => undefined);
      if (response?.ok && result !== undefined) return result as Result;
      if (response !== undefined && !response.ok && response.status !== 503) {
        const { message, code } = (result ?? {}) as { message?: string; code?: string };
        throw Object.assign(new Error(message), { code, attempts });
      }
      this.#members.push(this.#members.shift()!);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
}
