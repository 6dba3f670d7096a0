/**
 * The replicated state of one client session, stored in the row `session/<index>`.
 *
 * @module
 */

import { TOO_NEW_ADVICE } from "../../base/library_version.ts";
import * as pb from "../../proto/generated/raft.ts";
import { EnvelopeError } from "../contract/errors.ts";

/** A command result cached for retries. */
export interface CachedResult {
  /** Log index at which the command was applied. */
  readonly index: number;
  readonly term: number;
  /** The encoded result. Undefined if too large to cache or not yet known. */
  bytes: Uint8Array | undefined;
}

/** The replicated state of a client session. */
export interface Session {
  /** Index of the log entry that opened the session. */
  readonly index: number;
  readonly nonce: number;
  readonly timeoutMs: number;
  /** Identity of the client that opened the session. */
  readonly owner: number;
  /** Index of the last log entry that used the session. */
  usedIndex: number;
  /** Time of last use, on the session clock. */
  usedMs: number;
  /** Sequence number up to which the client no longer needs results. */
  acknowledged: number;
  /** Results of applied but unacknowledged commands, by sequence number. */
  readonly results: Map<number, CachedResult>;
  /** Total size of the cached results. */
  bytes: number;
}

/** The version of the record that this build writes, and the only one that it reads. */
export const SESSION_RECORD_VERSION = 1;

/** Size of the encoded `version` field, for versions up to 127. */
const VERSION_BYTES = 2;

const RECORD = pb.SessionRecord.with({ copyBytes: true });

/** Encodes a session deterministically. */
export function encodeSession(session: Session): Uint8Array {
  const results = [...session.results].sort(([a], [b]) => a - b).map(([sequence, result]) => {
    return { ...result, sequence, isKept: result.bytes !== undefined };
  });
  return RECORD.encode({ ...session, version: SESSION_RECORD_VERSION, results });
}

/**
 * Decodes a session.
 *
 * @param index The index in the session's row key.
 * @throws EnvelopeError if the record version is unsupported.
 */
export function decodeSession(index: number, record: Uint8Array): Session {
  // A later version may give the other fields different types. Decode the version, which is the
  // first field, alone, or a newer record would be reported as malformed instead of too new.
  const { version } = RECORD.decode(record.subarray(0, VERSION_BYTES));
  if (version !== SESSION_RECORD_VERSION) {
    throw new EnvelopeError(
      `the record of session ${index} has format version ${version}, but only version ` +
        `${SESSION_RECORD_VERSION} is supported: ${TOO_NEW_ADVICE}`,
    );
  }
  const { version: _, results, ...session } = RECORD.decode(record);
  const cached = results.map(({ sequence, index, term, isKept, bytes }) =>
    [sequence, { index, term, bytes: isKept ? bytes : undefined }] as const
  );
  const bytes = results.reduce((sum, result) => sum + result.bytes.length, 0);
  return { ...session, index, results: new Map(cached), bytes };
}
