/**
 * One client session as it is replicated, and the record it is kept as in the node's own part of a state
 * machine, under the key `session/<index>`.
 *
 * @module
 */

import * as pb from "../../proto/generated/raft.ts";
import { EnvelopeError } from "../contract/errors.ts";
import type { SessionLimits } from "./limits.ts";

/** A result of a session. */
export interface KeptResult {
  /** Where in the log its command was applied. */
  readonly index: number;
  /** The term of that entry. */
  readonly term: number;
  /** The result; undefined when it was too large to be kept, or is not known yet. */
  bytes: Uint8Array | undefined;
}

/** A session. */
export interface Session {
  /** Where it was opened. */
  readonly index: number;
  readonly nonce: number;
  readonly timeoutMs: number;
  /** Who opened it. */
  readonly owner: number;
  /** The entry that used it last. */
  usedIndex: number;
  /** When that was, on the clock of the sessions, in milliseconds. */
  usedMs: number;
  /** The client waits for no result up to this sequence number. */
  acknowledged: number;
  /** Of the commands that were applied and are not acknowledged, by sequence number. */
  readonly results: Map<number, KeptResult>;
  /** Bytes of the results. */
  bytes: number;
}

/** The version of the record that this build writes, and the only one that it reads. */
const VERSION = 1;

const RECORD = pb.SessionRecord.with({ copyBytes: true });

/** Encodes a session: equal ones as equal bytes. */
export function encodeSession(session: Session): Uint8Array {
  const results = [...session.results].sort(([a], [b]) => a - b).map(([sequence, result]) => {
    return { ...result, sequence, isKept: result.bytes !== undefined };
  });
  return RECORD.encode({ ...session, version: VERSION, results });
}

/**
 * Decodes a session.
 *
 * @param index where it was opened, as its key says.
 * @throws EnvelopeError when the bytes are of a version that this one cannot read.
 */
export function decodeSession(index: number, record: Uint8Array): Session {
  const { version, results, ...session } = RECORD.decode(record);
  if (version !== VERSION) {
    throw new EnvelopeError(
      `session ${index} is kept as ${record.length} bytes of version ${version}, which this ` +
        "version cannot read: upgrade this node",
    );
  }
  const kept = results.map(({ sequence, index, term, isKept, bytes }) =>
    [sequence, { index, term, bytes: isKept ? bytes : undefined }] as const
  );
  const bytes = results.reduce((sum, result) => sum + result.bytes.length, 0);
  return { ...session, index, results: new Map(kept), bytes };
}

/** What an entry did to the results of a session. */
export interface SessionChange {
  readonly session: Session;
  /** Results that are no longer kept. */
  readonly released: readonly KeptResult[];
  /** The result of the entry's command, which is to be kept. */
  readonly added: KeptResult | undefined;
}

/**
 * The bytes of results that are kept. Whether a result is kept depends on what is kept at its place in
 * the log, whatever batches the log was applied in: so what a batch did is gone through once more, in
 * order, when its results are known.
 */
export class ResultAccount {
  /** Of all sessions. */
  bytes = 0;
  readonly #limits: SessionLimits;

  constructor(limits: SessionLimits) {
    this.#limits = limits;
  }

  /**
   * Takes what a batch did, in the order of the log, with the results of its commands.
   *
   * @returns how many results were too large to be kept.
   */
  settle(changes: readonly SessionChange[], results: readonly Uint8Array[]): number {
    let next = 0;
    let forgotten = 0;
    for (const { session, released, added } of changes) {
      for (const { bytes } of released) this.#add(session, -(bytes?.length ?? 0));
      if (added === undefined) continue;
      const bytes = results[next++];
      if (this.#fits(session, bytes.length)) {
        added.bytes = bytes;
        this.#add(session, bytes.length);
      } else {
        forgotten++;
      }
    }
    return forgotten;
  }

  #fits(session: Session, bytes: number): boolean {
    return session.bytes + bytes <= this.#limits.sessionResultBytesMax &&
      this.bytes + bytes <= this.#limits.resultBytesMax;
  }

  #add(session: Session, bytes: number): void {
    session.bytes += bytes;
    this.bytes += bytes;
  }
}
