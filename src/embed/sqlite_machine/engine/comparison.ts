/**
 * Compares the outcome of a statement with what a transaction saw. The digests are stored in the
 * log, so their form must never change.
 *
 * @module
 */

import { createHash } from "node:crypto";
import { isFailure, type Outcome, type Statement } from "./model.ts";

const SQLITE_CONSTRAINT = 19;
/** Characters of a digest. In base64, they hold 132 bits. */
const DIGEST_LENGTH = 22;
/** Characters that are hashed at once. A large result would exceed the maximum string length. */
const CHUNK_LENGTH = 64 * 1024;
/** First character of the digest of an error, which base64 does not use. */
const ERROR_PREFIX = "!";

/** Returns a digest of a statement's column names and typed values, or of its error. */
export function digestOfOutcome(outcome: Outcome): string {
  if (isFailure(outcome)) {
    // The message of a constraint violation names the constraint. Others may be reworded by a
    // release of this library, whose members would then reach another verdict.
    const detail = (outcome.errcode & 0xff) === SQLITE_CONSTRAINT ? outcome.message : "";
    return `${ERROR_PREFIX}${outcome.errcode} ${detail}`;
  }
  if (outcome.columns.length === 0) return "";
  const hash = createHash("sha256");
  let text = JSON.stringify(outcome.columns);
  for (const row of outcome.values) {
    for (const value of row) {
      if (value === null) text += "n";
      else if (typeof value === "bigint") text += `i${value};`;
      else if (typeof value === "number") text += `d${Object.is(value, -0) ? "-0" : value};`;
      else if (typeof value === "string" && value.length < CHUNK_LENGTH) {
        text += `t${value.length};${value}`;
      } else {
        hash.update(`${text}${typeof value === "string" ? "t" : "b"}${value.length};`).update(
          value,
        );
        text = "";
      }
    }
    if (text.length < CHUNK_LENGTH) continue;
    hash.update(text);
    text = "";
  }
  return hash.update(text).digest("base64").slice(0, DIGEST_LENGTH);
}

/** Returns whether an outcome has all the results that a transaction saw of its statement. */
export function matches({ digest, changes, rowid }: Statement, outcome: Outcome): boolean {
  if (digest !== digestOfOutcome(outcome)) return false;
  if (isFailure(outcome)) return true;
  if (changes !== undefined && changes !== outcome.changes) return false;
  return rowid === undefined || rowid === outcome.rowid;
}

/** Returns whether a transaction saw its statement fail. */
export function sawError({ digest = "" }: Statement): boolean {
  return digest.startsWith(ERROR_PREFIX);
}
