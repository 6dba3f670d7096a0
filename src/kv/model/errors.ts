/**
 * The errors of the key-value store. What a command may be refused for is a result, not an error:
 * see `KvFailure` in `types.ts`.
 *
 * @module
 */

import { RaftError } from "../../raft/errors.ts";
import type { AuthFailureReason } from "./auth_messages.ts";

/** Whoever drives the store broke its contract, by a batch out of order for example. */
export class KvUsageError extends RaftError {
  /** Says what happened. */
  constructor(message: string) {
    super("KV_USAGE", message);
  }
}

/** The store was closed, or its database failed. A node that stops meets this in its last calls. */
export class KvClosedError extends RaftError {
  /** Says what was asked for, and why it cannot be done. */
  constructor(message: string) {
    super("KV_CLOSED", message);
  }
}

/** The database cannot be opened, read or written. The store must be closed; nothing is retried. */
export class KvStorageError extends RaftError {
  /** Says what happened. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("KV_STORAGE", message, options);
  }
}

/**
 * Stored data is damaged, missing or contradicts itself. Nothing was answered from it; the store must
 * be closed, and the member restored from a backup or replaced.
 */
export class KvCorruptError extends RaftError {
  /** What is wrong, as a clause. */
  readonly found: string;
  /** Says what is wrong in which file, as a clause. */
  constructor(path: string, found: string) {
    super(
      "KV_CORRUPT",
      `In ${path}, ${found}; restore the directory from a backup, or remove the node from the ` +
        "cluster and add it again with an empty directory",
    );
    this.found = found;
  }
}

/** A snapshot stream is damaged, cut short, or of a version this build does not know. */
export class KvSnapshotError extends RaftError {
  /** Says what happened. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("KV_SNAPSHOT", message, options);
  }
}

/** A caller may not do what it asks for; nothing was done. */
export class KvAccessError extends RaftError {
  /** Why not. */
  readonly reason: AuthFailureReason;
  /** Says why not. */
  constructor(reason: AuthFailureReason) {
    super("KV_ACCESS", `Cannot do this for the caller: ${reason}`);
    this.reason = reason;
  }
}

/** Why a read cannot be answered. */
export type KvReadErrorCode =
  | "KV_COMPACTED" // The revision is gone.
  | "KV_FUTURE_REVISION" // The revision does not exist yet.
  | "KV_RESPONSE_TOO_LARGE" // The response has more bytes than are allowed.
  | "KV_COMPARES_TOO_MUCH" // The comparisons of a transaction that writes cover too many keys.
  // A snapshot or a compaction took away what was being read.
  | "KV_READ_INTERRUPTED";

/** A read cannot be answered; the store is as sound as before. */
export class KvReadError extends RaftError {
  /** Says what was asked for, and the bound it is beyond. */
  constructor(code: KvReadErrorCode, found = 0, limit = 0) {
    super(code, readFailure(code, found, limit));
  }
}

function readFailure(code: KvReadErrorCode, found: number, limit: number): string {
  switch (code) {
    case "KV_COMPACTED":
      return `Cannot read at revision ${found} as everything before ${limit} has been compacted`;
    case "KV_FUTURE_REVISION":
      return `Cannot read at revision ${found} as the store is at revision ${limit}`;
    case "KV_RESPONSE_TOO_LARGE":
      return `Cannot answer with more than ${limit} bytes: use limit`;
    case "KV_COMPARES_TOO_MUCH":
      return "Cannot write in a transaction whose comparisons cover so many keys: compare fewer";
    case "KV_READ_INTERRUPTED":
      return "Cannot go on reading as a snapshot or a compaction took the state away: read again";
  }
}
