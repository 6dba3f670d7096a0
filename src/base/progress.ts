/**
 * Progress reports of long operations.
 *
 * @module
 */

/** The progress of one phase of an import, export, restore or verification. */
export interface BackupProgress {
  /** The current step. Each one counts from 0. */
  readonly phase:
    | "read"
    | "check"
    | "convert"
    | "verify"
    | "import"
    | "export"
    | "restore"
    | "replay";
  /** Bytes processed in this phase. */
  readonly bytes: number;
  /** Bytes that this phase processes in total, or 0 if that is unknown. */
  readonly totalBytes: number;
}

/** Options of a long operation. */
export interface ProgressOptions {
  /** Called repeatedly while the operation runs. */
  readonly onProgress?: ((progress: BackupProgress) => void) | undefined;
  /** Cancels the operation, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}
