/**
 * Reference model of client sessions, independent of the node's session table. It derives from the
 * log which commands are applied, deduplicated or rejected, and which results are retained. Every
 * replica must agree with it across restarts, snapshots and leader changes.
 *
 * @module
 */

import {
  SESSION_WINDOW,
  type SessionCommand,
  type SessionKey,
  type SessionLimits,
} from "../../node/mod.ts";
import { EntryFields, SessionEntry } from "../../proto/generated/raft.ts";
import type { RaftLogEntry } from "../../raft/mod.ts";
import type { Coverage } from "../world/coverage.ts";
import { violated } from "../errors.ts";
import { RetainedResults } from "./retained_results.ts";

/** Expected outcome of a committed entry. */
export type SessionOutcome =
  /** The command is applied: it has no session or is new in its session. */
  | { readonly type: "applied" }
  /** The command was already applied at an earlier index. */
  | { readonly type: "duplicate"; readonly index: number }
  /** The entry has no command to apply. */
  | { readonly type: "done" }
  /** The entry is rejected and has no effect. */
  | { readonly type: "rejected"; readonly reason: string };

interface KnownSession {
  readonly nonce: number;
  readonly timeoutMs: number;
  usedIndex: number;
  usedMs: number;
  acknowledged: number;
  /** Log indexes of applied but unacknowledged commands, by sequence number. */
  readonly applied: Map<number, number>;
}

/** Offset of the `EntryFields` in an entry's context. */
const FIELDS_OFFSET = 33;
const APPLIED: SessionOutcome = { type: "applied" };
const DONE: SessionOutcome = { type: "done" };

/** Client session state derived from the committed log. */
export class SessionOracle {
  readonly #coverage: Coverage;
  readonly #limits: SessionLimits;
  /** The results that replicas must retain for retries. */
  readonly retained: RetainedResults;
  readonly #sessions = new Map<number, KnownSession>();
  /** Every session that was opened, by index. */
  readonly #opened = new Map<number, KnownSession>();
  #nowMs = 0;

  /** @param limits The session limits configured on the nodes. */
  constructor(coverage: Coverage, limits: SessionLimits) {
    this.#coverage = coverage;
    this.#limits = limits;
    this.retained = new RetainedResults(limits);
  }

  /**
   * Processes the next committed entry. Returns the expected outcome.
   *
   * @param operation The session position with which a client proposed the entry's command.
   * Undefined without a session, or if the node's own `ClientSession` has chosen the position.
   */
  commit(entry: RaftLogEntry, operation: SessionCommand | undefined): SessionOutcome {
    const { index, command, context } = entry;
    if (operation !== undefined) return this.#command(index, operation);
    const session = context && EntryFields.decode(context.subarray(FIELDS_OFFSET)).session;
    if (session === undefined) return command.length > 0 ? APPLIED : DONE;
    const { open, keepAlive, close, elapsedMs, command: position } = SessionEntry.decode(session);
    if (command.length > 0) return this.#command(index, position as SessionCommand);
    if (open) this.#open(index, open.nonce, open.timeoutMs);
    if (keepAlive && this.#use(keepAlive, index)) this.#coverage.add("sessions kept alive");
    if (close && this.#use(close, index)) this.#end(close.index);
    this.#advance(elapsedMs ?? 0);
    return DONE;
  }

  /** Checks that the log opened the session that a client received. */
  checkOpened({ index, nonce }: SessionKey, timeoutMs: number): void {
    const session = this.#opened.get(index);
    if (session?.nonce === nonce && session.timeoutMs === timeoutMs) return;
    violated("exactly-once", `a client received session ${index}, which the log did not open`);
  }

  /** Checks that a session has ended. */
  checkClosed({ index }: SessionKey): void {
    if (this.#sessions.has(index)) violated("exactly-once", `closed session ${index} is open`);
  }

  #open(index: number, nonce: number, timeoutMs: number): void {
    this.#coverage.add("sessions opened");
    if (this.#sessions.size >= this.#limits.sessionsMax) this.#evict();
    this.#sessions.set(index, {
      nonce,
      timeoutMs,
      usedIndex: index,
      usedMs: this.#nowMs,
      acknowledged: 0,
      applied: new Map(),
    });
    this.#opened.set(index, this.#sessions.get(index)!);
  }

  /** Ends the session that was used least recently. */
  #evict(): void {
    const [[oldest]] = [...this.#sessions].sort(([, a], [, b]) => a.usedIndex - b.usedIndex);
    this.#coverage.add("sessions evicted");
    this.#end(oldest);
  }

  #command(
    index: number,
    { session: key, sequence, acknowledged }: SessionCommand,
  ): SessionOutcome {
    const session = this.#use(key, index);
    if (session === undefined) return this.#reject("SESSION_EXPIRED");
    session.acknowledged = Math.max(session.acknowledged, acknowledged);
    this.#acknowledge(key.index, session);
    const before = session.applied.get(sequence);
    if (before !== undefined) return { type: "duplicate", index: before };
    if (sequence <= session.acknowledged) return this.#reject("SEQUENCE_PASSED");
    if (sequence > session.acknowledged + SESSION_WINDOW) return this.#reject("SEQUENCE_AHEAD");
    session.applied.set(sequence, index);
    this.retained.add(key.index, index);
    return APPLIED;
  }

  /** Releases the results that the client has acknowledged. */
  #acknowledge(key: number, { acknowledged, applied }: KnownSession): void {
    const released = [...applied].filter(([sequence]) => sequence <= acknowledged);
    for (const [sequence] of released) applied.delete(sequence);
    this.retained.release(key, released.map(([, index]) => index));
  }

  #end(key: number): void {
    this.retained.release(key, [...this.#sessions.get(key)!.applied.values()]);
    this.#sessions.delete(key);
  }

  #use({ index, nonce }: SessionKey, usedIndex: number): KnownSession | undefined {
    const session = this.#sessions.get(index);
    if (session === undefined || session.nonce !== nonce) return undefined;
    session.usedIndex = usedIndex;
    session.usedMs = this.#nowMs;
    return session;
  }

  #advance(elapsedMs: number): void {
    this.#nowMs += elapsedMs;
    for (const [index, { usedMs, timeoutMs }] of this.#sessions) {
      if (this.#nowMs - usedMs < timeoutMs) continue;
      this.#end(index);
      this.#coverage.add("sessions expired");
    }
  }

  #reject(reason: string): SessionOutcome {
    if (reason === "SESSION_EXPIRED") this.#coverage.add("commands of expired sessions");
    if (reason === "SEQUENCE_PASSED") this.#coverage.add("commands with a stale sequence number");
    return { type: "rejected", reason };
  }
}
