/**
 * Types of `Node.changes`.
 *
 * @module
 */

/**
 * An event of `Node.changes`: an applied command, or a request to reload the state because commands
 * were skipped.
 */
export type Change<Command = Uint8Array, Result = unknown> =
  | {
    readonly type: "command";
    /** Log index of the command, equal on all members. Increases, with gaps. */
    readonly index: number;
    /** The command, decoded for this reader. */
    readonly command: Command;
    /** A `structuredClone` of the result, so class instances arrive as plain objects. */
    readonly result: Result;
  }
  | {
    readonly type: "reload";
    /**
     * Log index of the local state until the reader next awaits I/O or a timer. The following
     * events are the commands after it.
     */
    readonly index: number;
    /** `snapshot`: a snapshot replaced the state. `overflow`: the reader fell behind. */
    readonly reason: "snapshot" | "overflow";
  };

/** Options for `Node.changes`. */
export interface ChangesOptions {
  /**
   * The region to follow.
   * @default the first configured region
   */
  readonly regionId?: number | undefined;
  /** Ends the iteration with `CancelledError`. */
  readonly signal?: AbortSignal | undefined;
}
