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

import type * as pb from "../../proto/generated/raft.ts";
import { RaftInvariantError } from "../../raft/mod.ts";
import { read48, write48 } from "../common/integers.ts";
import type { LogCommand, SessionRowChanges } from "../contract/state_machine.ts";
import type { SessionCounters } from "../contract/status.ts";
import { SESSION_LIMITS, SESSION_WINDOW, type SessionLimits } from "./limits.ts";
import type { SessionKey } from "./operation.ts";
import { type CachedResult, decodeSession, encodeSession, type Session } from "./session.ts";

/** Reasons why a session entry has no effect, with their error messages. */
export const REJECTIONS = {
  SESSION_EXPIRED: "session not found: it expired, was evicted or closed, or never existed",
  SEQUENCE_PASSED: "the client has already acknowledged this sequence number",
  SEQUENCE_AHEAD:
    `the sequence number is more than ${SESSION_WINDOW} above the acknowledged one: ` +
    "wait for earlier commands to complete",
};

type SessionRejection = keyof typeof REJECTIONS;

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

/** The effect of one log entry on a session's cached results. */
interface SessionChange {
  readonly session: Session;
  /** Results dropped from the cache. */
  readonly released: readonly CachedResult[];
  /** The result to cache for the entry's command. */
  readonly added: CachedResult | undefined;
}

const SESSION = "session/";
const CLOCK = "session-clock";

/** The sessions of a region. */
export class SessionTable {
  /** Total size of cached results across all sessions. */
  resultBytes = 0;
  readonly #counters: SessionCounters;
  /** Sessions by index, least recently used first. */
  readonly #sessions: Map<number, Session>;
  /** Session count by owner. */
  readonly #owned = new Map<number, number>();
  readonly #limits: SessionLimits;
  #nowMs = 0;
  #wasUsed = false;
  /** Changes since the last call to `record`. */
  readonly #changes: SessionChange[] = [];
  /** Sessions that were opened, used or ended. */
  readonly #touched = new Set<number>();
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
    const sessions: Session[] = [];
    for (const [key, value] of sessionRows) {
      if (!key.startsWith(SESSION)) continue;
      sessions.push(decodeSession(Number(key.slice(SESSION.length)), value));
    }
    sessions.sort((a, b) => a.usedIndex - b.usedIndex || a.index - b.index);
    this.#sessions = new Map(sessions.map((session) => [session.index, session]));
    for (const { owner } of sessions) this.#count(owner, 1);
    for (const { bytes } of sessions) this.resultBytes += bytes;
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

  /** Applies an entry's session operation. Must be called once per entry, in log order. */
  admit(entry: LogPosition, operation: pb.SessionEntry): SessionOutcome {
    const { command, open, keepAlive, close, elapsedMs } = operation;
    if (command) return this.#command(entry, command);
    if (open) return this.#open(entry.index, open);
    if (keepAlive && !this.#find(keepAlive, entry.index)) return this.#reject("SESSION_EXPIRED");
    if (close && this.#find(close, entry.index)) this.#end(close.index);
    if (elapsedMs !== undefined) this.#advance(elapsedMs);
    return { type: "done" };
  }

  /**
   * Returns the row changes for all entries admitted since the last call.
   *
   * @param results Encoded results of the admitted commands, in order.
   */
  record(results: readonly Uint8Array[]): SessionRowChanges {
    this.#cache(results);
    const delta: [string, Uint8Array | undefined][] = [];
    for (const index of this.#touched) {
      const session = this.#sessions.get(index);
      delta.push([SESSION + index, session && encodeSession(session)]);
    }
    if (this.#clockChanged) delta.push([CLOCK, encodeClock(this.#nowMs)]);
    this.#touched.clear();
    this.#clockChanged = false;
    return delta;
  }

  /**
   * Caches the results that fit. All members must cache the same results however they batch the
   * log, so a batch's changes are replayed in log order once its results are known.
   */
  #cache(results: readonly Uint8Array[]): void {
    const { sessionResultBytesMax, resultBytesMax } = this.#limits;
    let next = 0;
    for (const { session, released, added } of this.#changes.splice(0)) {
      for (const { bytes } of released) this.#charge(session, -(bytes?.length ?? 0));
      if (added === undefined) continue;
      const bytes = results[next++];
      const room = Math.min(
        sessionResultBytesMax - session.bytes,
        resultBytesMax - this.resultBytes,
      );
      if (bytes.length <= room) {
        added.bytes = bytes;
        this.#charge(session, bytes.length);
      } else {
        this.#counters.sessionResultsForgotten++;
      }
    }
  }

  #charge(session: Session, bytes: number): void {
    session.bytes += bytes;
    this.resultBytes += bytes;
  }

  #open(index: number, { nonce, timeoutMs, owner }: pb.SessionOpen): SessionOutcome {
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

  #command(entry: LogPosition, operation: pb.SessionCommand): SessionOutcome {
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
  #find({ index, nonce, owner }: pb.SessionKey, usedIndex: number): Session | undefined {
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
    this.#touched.add(index);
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
