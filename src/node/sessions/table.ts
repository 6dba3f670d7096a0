/**
 * The replicated client session table, identical on all members at the same applied index. The
 * state machine commits its rows together with the commands, so deduplication and cached results
 * survive leader changes, crashes and snapshots.
 *
 * Sessions expire only when a log entry advances the session clock (see `machine.ts`). They
 * therefore expire at the same index on every member, and never because of downtime or clock skew.
 *
 * @module
 */

import { RaftInvariantError } from "../../raft/mod.ts";
import { read48, write48 } from "../common/integers.ts";
import type { LogCommand, SessionRowChanges } from "../contract/state_machine.ts";
import type { SessionCounters } from "../contract/status.ts";
import { SESSION_LIMITS, SESSION_WINDOW, type SessionLimits } from "./limits.ts";
import type { SessionCommand, SessionEntry, SessionKey, SessionOpening } from "./operation.ts";
import {
  type CachedResult,
  decodeSession,
  encodeSession,
  ResultAccount,
  type Session,
  type SessionChange,
} from "./session.ts";

/** Reasons why a session entry has no effect. */
export type SessionRejection =
  /** The session expired, was evicted or closed, or never existed. */
  | "SESSION_EXPIRED"
  /** The client has already acknowledged this sequence number. */
  | "SEQUENCE_PASSED"
  /** The sequence number is too far above the acknowledged one. */
  | "SEQUENCE_AHEAD";

/** The session table's decision for one log entry. */
export type SessionOutcome =
  /** The command is new: apply it and cache its result. */
  | { readonly type: "apply" }
  /** The command was already applied: return the cached result. */
  | { readonly type: "duplicate"; readonly cached: CachedResult }
  /** The entry opened a session. */
  | { readonly type: "opened"; readonly session: SessionKey }
  /** The operation succeeded and has no result. */
  | { readonly type: "done" }
  /** The entry has no effect. */
  | { readonly type: "rejected"; readonly reason: SessionRejection };

type LogPosition = Pick<LogCommand, "index" | "term">;

const SESSION = "session/";
const CLOCK = "session-clock";

/** The sessions of a region. */
export class SessionTable {
  readonly #counters: SessionCounters;
  /** Sessions by index, least recently used first. */
  readonly #sessions: Map<number, Session>;
  /** Session count by owner. */
  readonly #owned = new Map<number, number>();
  readonly #limits: SessionLimits;
  readonly #account: ResultAccount;
  #nowMs = 0;
  #wasUsed = false;
  /** Changes since the last call to `record`. */
  #changes: SessionChange[] = [];
  #touched = new Set<number>();
  #ended = new Set<number>();
  #clockChanged = false;

  /**
   * Loads the table from stored rows, at startup or after a snapshot install.
   *
   * @throws EnvelopeError if a record version is unsupported.
   */
  constructor(
    sessionRows: ReadonlyMap<string, Uint8Array>,
    counters: SessionCounters,
    limits: SessionLimits = SESSION_LIMITS,
  ) {
    this.#counters = counters;
    this.#limits = limits;
    this.#account = new ResultAccount(limits);
    const sessions: Session[] = [];
    for (const [key, value] of sessionRows) {
      if (!key.startsWith(SESSION)) continue;
      sessions.push(decodeSession(Number(key.slice(SESSION.length)), value));
    }
    sessions.sort((a, b) => a.usedIndex - b.usedIndex || a.index - b.index);
    this.#sessions = new Map(sessions.map((session) => [session.index, session]));
    for (const { owner } of sessions) this.#count(owner, 1);
    for (const { bytes } of sessions) this.#account.bytes += bytes;
    const clock = sessionRows.get(CLOCK);
    this.#nowMs = clock === undefined ? 0 : read48(clock, 0);
    this.#wasUsed = clock !== undefined;
  }

  /** Number of open sessions. */
  get size(): number {
    return this.#sessions.size;
  }

  /** Whether a session was ever opened. Persisted as the presence of the clock row. */
  get wasUsed(): boolean {
    return this.#wasUsed;
  }

  /** Current time on the replicated session clock. */
  get nowMs(): number {
    return this.#nowMs;
  }

  /** Total size of cached results. */
  get resultBytes(): number {
    return this.#account.bytes;
  }

  /** Applies an entry's session operation. Must be called once per entry, in log order. */
  admit(entry: LogPosition, operation: SessionEntry): SessionOutcome {
    switch (operation.kind) {
      case "open":
        return this.#open(entry.index, operation);
      case "clock":
        this.#advance(operation.elapsedMs);
        return { type: "done" };
      case "command":
        return this.#command(entry, operation);
      case "keep-alive":
        return this.#find(operation.session, entry.index) === undefined
          ? this.#reject("SESSION_EXPIRED")
          : { type: "done" };
      case "close":
        if (this.#find(operation.session, entry.index) !== undefined) {
          this.#end(operation.session.index);
        }
        return { type: "done" };
    }
  }

  /**
   * Returns the row changes for all entries admitted since the last call.
   *
   * @param results Encoded results of the admitted commands, in order.
   */
  record(results: readonly Uint8Array[]): SessionRowChanges {
    this.#counters.sessionResultsForgotten += this.#account.settle(this.#changes, results);
    this.#changes = [];
    const delta: [string, Uint8Array | undefined][] = [];
    for (const index of this.#ended) delta.push([SESSION + index, undefined]);
    for (const index of this.#touched) {
      const session = this.#sessions.get(index);
      if (session !== undefined) delta.push([SESSION + index, encodeSession(session)]);
    }
    if (this.#clockChanged) delta.push([CLOCK, encodeClock(this.#nowMs)]);
    this.#touched.clear();
    this.#ended.clear();
    this.#clockChanged = false;
    return delta;
  }

  #open(index: number, { nonce, timeoutMs, owner }: SessionOpening): SessionOutcome {
    if (this.#sessions.size >= this.#limits.sessionsMax) {
      this.#end(this.#evictionCandidate());
      this.#counters.sessionsEvicted++;
    }
    this.#sessions.set(index, {
      index,
      nonce,
      timeoutMs,
      owner,
      usedIndex: index,
      usedMs: this.#nowMs,
      acknowledged: 0,
      results: new Map(),
      bytes: 0,
    });
    this.#count(owner, 1);
    this.#touched.add(index);
    if (!this.#wasUsed) this.#clockChanged = true;
    this.#wasUsed = true;
    this.#counters.sessionsOpened++;
    return { type: "opened", session: { index, nonce } };
  }

  /** Returns the least recently used session among the owners with the most sessions. */
  #evictionCandidate(): number {
    let most = 0;
    for (const count of this.#owned.values()) most = Math.max(most, count);
    for (const { index, owner } of this.#sessions.values()) {
      if (this.#owned.get(owner) === most) return index;
    }
    throw new RaftInvariantError("the per-owner session counts do not match the session table");
  }

  #count(owner: number, change: number): void {
    const count = (this.#owned.get(owner) ?? 0) + change;
    if (count === 0) this.#owned.delete(owner);
    else this.#owned.set(owner, count);
  }

  #command(entry: LogPosition, operation: SessionCommand): SessionOutcome {
    const { sequence, acknowledged } = operation;
    const session = this.#find(operation.session, entry.index);
    if (session === undefined) return this.#reject("SESSION_EXPIRED");
    this.#acknowledge(session, acknowledged);
    const cached = session.results.get(sequence);
    if (cached !== undefined) {
      this.#counters.sessionDuplicates++;
      return { type: "duplicate", cached };
    }
    if (sequence <= session.acknowledged) return this.#reject("SEQUENCE_PASSED");
    if (sequence > session.acknowledged + SESSION_WINDOW) return this.#reject("SEQUENCE_AHEAD");
    const added: CachedResult = { index: entry.index, term: entry.term, bytes: undefined };
    session.results.set(sequence, added);
    this.#changes.push({ session, released: [], added });
    return { type: "apply" };
  }

  /** Drops the cached results that the client has acknowledged. */
  #acknowledge(session: Session, acknowledged: number): void {
    if (acknowledged <= session.acknowledged) return;
    const released: CachedResult[] = [];
    for (const [sequence, cached] of session.results) {
      if (sequence > acknowledged) continue;
      session.results.delete(sequence);
      released.push(cached);
    }
    session.acknowledged = acknowledged;
    this.#changes.push({ session, released, added: undefined });
  }

  /** Looks up a session and marks it as used by the entry at `usedIndex`. */
  #find({ index, nonce, owner = 0 }: SessionKey, usedIndex: number): Session | undefined {
    const session = this.#sessions.get(index);
    if (session === undefined || session.nonce !== nonce) return undefined;
    if (owner !== 0 && session.owner !== owner) return undefined;
    session.usedIndex = usedIndex;
    session.usedMs = this.#nowMs;
    this.#sessions.delete(index);
    this.#sessions.set(index, session);
    this.#touched.add(index);
    return session;
  }

  #advance(elapsedMs: number): void {
    this.#nowMs = Math.min(this.#nowMs + elapsedMs, CLOCK_MS_MAX);
    this.#clockChanged = true;
    this.#wasUsed = true;
    for (const { index, usedMs, timeoutMs } of this.#sessions.values()) {
      if (this.#nowMs - usedMs < timeoutMs) continue;
      this.#end(index);
      this.#counters.sessionsExpired++;
    }
  }

  #end(index: number): void {
    const session = this.#sessions.get(index)!;
    this.#sessions.delete(index);
    this.#count(session.owner, -1);
    this.#changes.push({ session, released: [...session.results.values()], added: undefined });
    this.#touched.delete(index);
    this.#ended.add(index);
  }

  #reject(reason: SessionRejection): SessionOutcome {
    this.#counters.sessionRejections++;
    return { type: "rejected", reason };
  }
}

const CLOCK_MS_MAX = 2 ** 48 - 1;

function encodeClock(nowMs: number): Uint8Array {
  const bytes = new Uint8Array(6);
  write48(bytes, 0, nowMs);
  return bytes;
}
