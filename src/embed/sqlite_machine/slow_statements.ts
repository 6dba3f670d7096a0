/**
 * Logs statements that block the event loop. Arguments may be personal data, and are never logged.
 *
 * @module
 */

import type { MachineHost } from "../../node/mod.ts";
import type { Statement } from "./engine/model.ts";

/** Duration from which statements are logged: the default heartbeat interval. */
const SLOW_MS = 100;
/** Minimum time between two warnings. */
const INTERVAL_MS = 10_000;
/** Distinct texts per warning, and characters per text. */
const [TEXTS_MAX, TEXT_LENGTH_MAX] = [3, 200];

/** Times the statements of one database. */
export class SlowStatements {
  readonly #host: () => MachineHost | undefined;
  #loggedAt = -Infinity;
  #suppressed = 0;

  constructor(host: () => MachineHost | undefined) {
    this.#host = host;
  }

  /** Calls `run`, which executes `statements` without yielding. */
  time<Value>(statements: readonly Statement[], run: () => Value): Value {
    const host = this.#host();
    if (host === undefined) return run();
    const start = host.clock.now();
    const value = run();
    const end = host.clock.now();
    if (end - start < SLOW_MS) return value;
    if (end - this.#loggedAt < INTERVAL_MS) {
      this.#suppressed++;
      return value;
    }
    const others = this.#suppressed > 0 ? ` (${this.#suppressed} more since the last warning)` : "";
    host.logger.warn(
      `SQL blocked the event loop for ${Math.round(end - start)} ms${others}: ` +
        `${describe(statements)}: add an index, or use db.with({ background: true })`,
    );
    this.#loggedAt = end;
    this.#suppressed = 0;
    return value;
  }
}

function describe(statements: readonly Statement[]): string {
  const texts = [...new Set(statements.map(({ sql }) => sql))].slice(0, TEXTS_MAX)
    .map((sql) => sql.length > TEXT_LENGTH_MAX ? `${sql.slice(0, TEXT_LENGTH_MAX)}…` : sql)
    .map((sql) => sql.replace(/\s+/g, " ")).join("; ");
  return statements.length === 1 ? texts : `${statements.length} statements, including ${texts}`;
}
