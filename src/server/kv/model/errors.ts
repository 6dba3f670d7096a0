/**
 * Errors thrown by the key-value store. A rejected command does not throw; it yields a `KvFailure`
 * result (see `types.ts`).
 *
 * @module
 */

import { RaftError } from "../../../api/internal_client.ts";
import type { AuthFailureReason } from "./auth_messages.ts";

/** The caller violated the store's contract, for example by applying a batch out of order. */
export class KvUsageError extends RaftError {
  static {
    this.brand("KvUsageError");
  }

  /** Creates an error with the given message. */
  constructor(message: string) {
    super("KV_USAGE", message);
  }
}

/** The store is closed or its database has failed. Expected for calls made during shutdown. */
export class KvClosedError extends RaftError {
  static {
    this.brand("KvClosedError");
  }

  /** Creates an error with the given message. */
  constructor(message: string) {
    super("KV_CLOSED", message);
  }
}

/** The database cannot be opened, read or written. The store must be closed; nothing is retried. */
export class KvStorageError extends RaftError {
  static {
    this.brand("KvStorageError");
  }

  /** Creates an error with the given message. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("KV_STORAGE", message, options);
  }
}

/**
 * Stored data is corrupt, missing or inconsistent. No response was served from that data. Close the
 * store, then replace the member or restore it from a backup.
 */
export class KvCorruptError extends RaftError {
  static {
    this.brand("KvCorruptError");
  }

  /** Description of the corruption, without the path or recovery advice. */
  readonly found: string;
  /** Creates an error for corruption found in the file at `path`. */
  constructor(path: string, found: string) {
    super(
      "KV_CORRUPT",
      `in ${path}, ${found}; restore the directory from a backup, or remove the node from the ` +
        "cluster and add it again with an empty directory",
    );
    this.found = found;
  }
}

/** A snapshot stream is corrupt, truncated or has an unsupported version. */
export class KvSnapshotError extends RaftError {
  static {
    this.brand("KvSnapshotError");
  }

  /** Creates an error with the given message. */
  constructor(message: string, options?: { cause?: unknown }) {
    super("KV_SNAPSHOT", message, options);
  }
}

/** The caller is not authorized. The operation had no effect. */
export class KvAccessError extends RaftError {
  static {
    this.brand("KvAccessError");
  }

  /** Reason that access was denied. */
  readonly reason: AuthFailureReason;
  /** Creates an error with the given reason. */
  constructor(reason: AuthFailureReason) {
    super("KV_ACCESS", `access denied: ${reason}`);
    this.reason = reason;
  }
}

/** Reason that a read failed. */
export type KvReadErrorCode =
  | "KV_COMPACTED" // The revision has been compacted.
  | "KV_FUTURE_REVISION" // The revision does not exist yet.
  | "KV_RESPONSE_TOO_LARGE" // The response exceeds the size limit.
  // A snapshot restore or compaction invalidated the read while it was in progress.
  | "KV_READ_INTERRUPTED";

/** A read cannot be served. The store remains usable. */
export class KvReadError extends RaftError {
  static {
    this.brand("KvReadError");
  }

  /** Creates an error from the offending revision or size and the limit that it violates. */
  constructor(code: KvReadErrorCode, found = 0, limit = 0) {
    super(code, readFailure(code, found, limit));
  }
}

function readFailure(code: KvReadErrorCode, found: number, limit: number): string {
  switch (code) {
    case "KV_COMPACTED":
      return `cannot read at revision ${found}: revisions before ${limit} have been compacted`;
    case "KV_FUTURE_REVISION":
      return `cannot read at revision ${found} as the store is at revision ${limit}`;
    case "KV_RESPONSE_TOO_LARGE":
      return `the response exceeds ${limit} bytes: set a limit on the range request`;
    case "KV_READ_INTERRUPTED":
      return "the request was interrupted by a snapshot restore or compaction: retry it";
  }
}
