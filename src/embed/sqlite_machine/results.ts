/**
 * The results that the node sees of a group. A session stores only the verdicts. Rows reach the
 * caller from its own member's `apply`, so their size is not limited.
 *
 * @module
 */

import { ApplyError, type Codec, PartialFailure } from "../../node/mod.ts";
import { type Failure, isFailure, type Verdict } from "./engine/model.ts";

/** The result of a group in the change feed. */
export interface ChangedTableNames {
  readonly tables: readonly string[];
}

const ALL_COMMITTED = new Uint8Array(0);
const COMMITTED: Verdict = { outcomes: [], tables: [] };
const CODE_BYTES = 2;
const MESSAGE_LOST =
  "the write failed, and a snapshot has replaced its error message on this member";

/** The result of a group of several entries, at least one of which has failed. */
class GroupFailure extends PartialFailure implements ChangedTableNames {
  readonly tables: readonly string[];
  /** One per entry. Undefined if it has committed. */
  readonly failures: readonly (Failure | undefined)[];

  constructor(message: string, verdicts: readonly Verdict[]) {
    super(message);
    this.tables = tablesOf(verdicts);
    this.failures = verdicts.map((verdict) => isFailure(verdict) ? verdict : undefined);
  }
}

/** Converts the verdicts of a group for the node, which compares the failures of all members. */
export function resultOf(verdicts: readonly Verdict[]): ChangedTableNames | ApplyError {
  const failure = verdicts.find(isFailure);
  if (failure === undefined) return { tables: tablesOf(verdicts) };
  if (verdicts.length === 1) return new ApplyError(failure.message, { cause: failure });
  return new GroupFailure(failure.message, verdicts);
}

/** Returns the verdict, without outcomes, that a result holds for the entry at a position. */
export function verdictIn(result: unknown, position: number): Verdict {
  return failuresIn(result)[position] ?? COMMITTED;
}

/** Encodes one code per entry, or nothing if all have committed. A session has room for them all. */
export const RESULT_CODEC: Codec<unknown> = {
  encode(result) {
    const failures = failuresIn(result);
    if (failures.length === 0) return ALL_COMMITTED;
    const view = new DataView(new ArrayBuffer(failures.length * CODE_BYTES));
    failures.forEach((failure, at) => view.setInt16(at * CODE_BYTES, failure?.errcode ?? 0));
    return new Uint8Array(view.buffer);
  },
  decode(bytes) {
    const view = new DataView(bytes.buffer, bytes.byteOffset);
    return resultOf(Array.from({ length: bytes.length / CODE_BYTES }, (_, at) => {
      const errcode = view.getInt16(at * CODE_BYTES);
      return errcode === 0 ? COMMITTED : { errcode, message: MESSAGE_LOST };
    }));
  },
};

function failuresIn(result: unknown): GroupFailure["failures"] {
  if (result instanceof ApplyError) return [result.cause as Failure];
  return (result as Partial<GroupFailure>).failures ?? [];
}

function tablesOf(verdicts: readonly Verdict[]): string[] {
  const tables = new Set<string>();
  for (const verdict of verdicts) {
    if (!isFailure(verdict)) verdict.tables.forEach((name) => tables.add(name));
  }
  return [...tables].sort();
}
