/**
 * The part of a verdict that does not depend on an entry's SQL: its term, and the rules that keep
 * verdicts equal across SQLite builds. See `docs/contributing/sql.md`.
 *
 * @module
 */

import { type LogCommand, StateMachineError } from "../../node/mod.ts";
import type { Metadata } from "./engine/metadata.ts";
import { CONFLICT, FAILURE_CODES, isFailure, type Verdict } from "./engine/model.ts";
import type { Entry } from "./entries.ts";

const NOTHING_CHANGED: Verdict = { outcomes: [], tables: [] };

/** Judges entries for one member, and updates the metadata for them. */
export class Judge {
  readonly #machine: { readonly build: string };
  readonly #isStandalone: boolean;

  constructor(machine: { readonly build: string }, isStandalone: boolean) {
    this.#machine = machine;
    this.#isStandalone = isStandalone;
  }

  /** Returns an entry's verdict if its statements need not run. */
  before(command: LogCommand, entry: Entry, next: Metadata): Verdict | undefined {
    next.timeMs = command.timeMs;
    if (entry.statements.length === 0) return NOTHING_CHANGED;
    if (entry.term !== 0 && entry.term !== command.term) {
      const message = `the write requires term ${entry.term}, but the term is ${command.term}`;
      return { errcode: FAILURE_CODES.FENCED, message };
    }
    if (entry.kind !== "transaction") return undefined;
    if (entry.follows !== undefined) return entry.follows === next.lastWrite ? undefined : CONFLICT;
    // The entry of a caller that has missed an upgrade would otherwise stop the upgraded members.
    if (entry.build !== (next.lastWriteBuild ?? entry.build)) return CONFLICT;
    // Builds differ in row order and number formatting, so this one could reach another verdict.
    if (this.#hasForeignDigests(entry) && !this.#isStandalone) throw cannotValidate(entry);
    return undefined;
  }

  /** Records and returns the verdict of an entry whose statements have run. */
  after(entry: Entry, verdict: Verdict, next: Metadata): Verdict {
    if (isFailure(verdict)) {
      // The previous build may have committed and acknowledged it just before a power failure.
      if (this.#hasForeignDigests(entry)) throw cannotValidate(entry);
      return verdict;
    }
    next.lastWrite = entry.id;
    next.lastWriteBuild = entry.build;
    return verdict;
  }

  #hasForeignDigests({ kind, follows, build }: Entry): boolean {
    return kind === "transaction" && follows === undefined && build !== this.#machine.build;
  }
}

function cannotValidate({ build }: Entry): StateMachineError {
  return new StateMachineError(
    `a transaction in the log can be validated only by SQLite build ${build}: start this member ` +
      "on its previous runtime until it has caught up. In a cluster, set compatibleBuilds on all " +
      "members before you upgrade the first one",
  );
}
