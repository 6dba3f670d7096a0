/**
 * Replicates entries exactly once, through one client session per member and database.
 *
 * @module
 */

import {
  ApplyError,
  type ClientSession,
  CommandTooLargeError,
  RequestError,
  type SessionPosition,
  TimedOutError,
} from "../../node/mod.ts";
import {
  type Entry,
  type Failure,
  type Group,
  type TurnNotice,
  type Verdict,
  verdictIn,
} from "../sqlite_machine/mod.ts";
import { SqlError } from "./errors.ts";
import { Grouping } from "./grouping.ts";
import { type Call, delay, type Host, requestOptions, withinCall } from "./host.ts";

/** Writes in flight. More wait in order, rather than exceed the session's window and fail. */
export const IN_FLIGHT_MAX = 2_048;
/** Time without writes after which the session is closed, so that an idle region can quiesce. */
const SESSION_IDLE_MS = 30_000;
/** Pause before a write that the node had no room for is proposed again. */
const BACKOFF_MS = 20;
/** Deadline of one attempt to open the session, or to send an entry without statements. */
const ATTEMPT_MS = 2_000;
/** Entries with more statements run on a worker thread, because they could delay heartbeats. */
const FOREGROUND_STATEMENTS_MAX = 20_000;

/** The fields in which entries differ. */
export type Draft = Pick<Entry, "kind" | "statements"> & Partial<Entry>;

type Session = ClientSession<unknown, unknown>;

/** Proposes the entries of one member. */
export class Proposer {
  readonly #host: Host;
  readonly #grouping: Grouping;
  /** The entries in flight by ID, with their verdict once this member has applied them. */
  readonly #inFlight = new Map<string, Verdict | undefined>();
  /** Writes that wait for room, oldest first. */
  readonly #waiting = new Set<() => void>();
  #session: Session | undefined;
  #opening: Promise<void> | undefined;
  #usedAt = 0;
  #cancelIdleCheck = (): void => {};

  constructor(host: Host) {
    this.#host = host;
    this.#grouping = new Grouping(host, (group, call) => this.#replicate(group, call));
  }

  /**
   * Replicates an entry, and retries until the call's deadline while its outcome is unknown.
   *
   * @param session The position of a remote client, which does the retrying instead.
   * @returns Its verdict. That has no outcomes if this member received the entry in a snapshot.
   */
  async propose(draft: Draft, call: Call, session?: SessionPosition): Promise<Verdict> {
    const entry = this.#complete(draft, call.options);
    try {
      if (this.#inFlight.size < IN_FLIGHT_MAX) this.#inFlight.set(entry.id, undefined);
      else await this.#waitForRoom(entry, call);
      const stored = session === undefined
        ? await this.#grouping.add(entry, call)
        : await this.#proposeAt(session, entry, call);
      return this.#inFlight.get(entry.id) ?? stored;
    } catch (error) {
      // An earlier attempt may have been applied while the last one failed.
      const verdict = this.#inFlight.get(entry.id);
      if (verdict !== undefined) return verdict;
      if (error instanceof ApplyError) return error.cause as Failure;
      throw error instanceof CommandTooLargeError ? tooLarge(this.#host.commandBytesMax) : error;
    } finally {
      this.#usedAt = this.#host.clock.now();
      if (this.#inFlight.delete(entry.id)) this.#waiting.values().next().value?.();
    }
  }

  /** Sends an entry without statements, which is harmless to lose. Returns whether it was applied. */
  announce(fields: { turn?: TurnNotice }): Promise<boolean> {
    const entry = this.#complete({ id: "", kind: "batch", statements: [], ...fields }, {});
    // An exclusive turn relies on this entry following the earlier writes.
    this.#grouping.flush();
    return this.#host.steps.propose([entry], { timeoutMs: ATTEMPT_MS }).then(
      () => true,
      () => false,
    );
  }

  /** Keeps the verdict of an entry that this member proposed. */
  applied({ id }: Entry, verdict: Verdict): void {
    if (this.#inFlight.has(id)) this.#inFlight.set(id, verdict);
  }

  close(): void {
    this.#grouping.close();
    this.#cancelIdleCheck();
  }

  #complete(draft: Draft, options: Call["options"]): Entry {
    const { machine } = this.#host;
    const isLong = draft.statements.length > FOREGROUND_STATEMENTS_MAX;
    return {
      id: draft.id ?? this.#host.randomId(),
      kind: draft.kind,
      statements: draft.statements,
      timeMs: draft.timeMs ?? 0,
      term: options.term ?? 0,
      isBackground: draft.isBackground || options.background || isLong,
      doubleQuotedStrings: machine.settings.doubleQuotedStrings,
      allowsRecursion: options.recursiveWrites ?? draft.kind === "migrations",
      build: machine.build,
      follows: draft.follows,
      turn: draft.turn,
    };
  }

  async #waitForRoom({ id }: Entry, call: Call): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const admit = (): void => {
      this.#waiting.delete(admit);
      this.#inFlight.set(id, undefined);
      resolve();
    };
    this.#waiting.add(admit);
    try {
      await withinCall(this.#host.clock, call, "write", promise);
    } finally {
      this.#waiting.delete(admit);
    }
  }

  async #proposeAt(session: SessionPosition, entry: Entry, call: Call): Promise<Verdict> {
    const { node, regionId } = this.#host;
    const options = { ...requestOptions(this.#host, call), regionId, session };
    return verdictIn((await node.propose([entry], options)).result, 0);
  }

  async #replicate(group: Group, call: Call): Promise<unknown> {
    const { clock } = this.#host;
    for (;;) {
      while (this.#session === undefined || this.#session.isEnded) {
        await withinCall(clock, call, "write", this.#opening ??= this.#open());
      }
      try {
        return (await this.#session.propose(group, requestOptions(this.#host, call))).result;
      } catch (error) {
        // Under a new sequence number, an entry whose outcome is unknown could be applied twice.
        if (!(error instanceof RequestError) || error.mayHaveTakenEffect) throw error;
        if (error.code === "SESSION_EXPIRED") continue;
        if (error.code !== "OVERLOADED" || clock.now() >= call.deadline) throw error;
        await delay(clock, BACKOFF_MS);
      }
    }
  }

  /** Makes one attempt to open the session. */
  async #open(): Promise<void> {
    try {
      this.#session = await this.#host.steps.openSession({ timeoutMs: ATTEMPT_MS });
      this.#closeWhenIdle();
    } catch (error) {
      if (error instanceof TimedOutError) return;
      // This reports a stopped member without the doubt of `error`: no write has been sent yet.
      this.#host.checkServing();
      throw error;
    } finally {
      this.#opening = undefined;
    }
  }

  #closeWhenIdle(delayMs = SESSION_IDLE_MS): void {
    const { clock } = this.#host;
    this.#cancelIdleCheck();
    this.#cancelIdleCheck = clock.after(delayMs, () => {
      const idleMs = this.#inFlight.size === 0 ? clock.now() - this.#usedAt : 0;
      // If closing fails, the session expires.
      if (idleMs >= SESSION_IDLE_MS) this.#session?.close().catch(() => {});
      else this.#closeWhenIdle(Math.ceil(SESSION_IDLE_MS - idleMs));
    });
  }
}

/** Returns the error for statements and arguments that exceed the size limit of a log entry. */
export function tooLarge(bytesMax: number): SqlError {
  return new SqlError(
    "SQLITE_TOOBIG",
    `the statements and arguments of one write, batch or transaction exceed ${bytesMax} bytes: ` +
      "split it, or raise limits.commandBytesMax",
  );
}
