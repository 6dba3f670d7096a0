/**
 * The results that the node sees of an entry. A session stores only the verdict. Rows reach the
 * caller from its own member's `apply`, so their size is not limited.
 *
 * @module
 */

import { ApplyError, type Codec } from "../../node/mod.ts";
import { type Failure, isFailure, type Verdict } from "./engine/model.ts";

/** The result of an entry in the change feed. */
export interface ChangedTableNames {
  readonly tables: readonly string[];
}

const COMMITTED = new Uint8Array(0);

/** Converts a verdict for the node, which compares the `ApplyError`s of all members. */
export function resultOf(verdict: Verdict): ChangedTableNames | ApplyError {
  if (isFailure(verdict)) return new ApplyError(verdict.message, { cause: verdict });
  return { tables: verdict.tables };
}

/** Encodes a commit as no bytes, and a failure as its code. A session has room for all of them. */
export const RESULT_CODEC: Codec<unknown> = {
  encode(result) {
    if (!(result instanceof ApplyError)) return COMMITTED;
    const bytes = new Uint8Array(2);
    new DataView(bytes.buffer).setInt16(0, (result.cause as Failure).errcode);
    return bytes;
  },
  decode(bytes) {
    if (bytes.length === 0) return { tables: [] };
    return resultOf({
      errcode: new DataView(bytes.buffer, bytes.byteOffset).getInt16(0),
      message: "the write failed, and a snapshot has replaced its error message on this member",
    });
  },
};
