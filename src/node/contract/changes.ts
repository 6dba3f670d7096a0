/**
 * Types of `Node.changes`.
 *
 * @module
 */

import type { CommandType, ResultFor } from "./handlers.ts";
import type { OptionNames } from "../../base/option_names.ts";

/**
 * An event of `Node.changes`: an applied command, or a request to reload the state because commands
 * were skipped.
 *
 * With `handlers`, test `commandType` to narrow both `command` and `result`.
 * TypeScript does not narrow an object by a nested property such as `command.type`.
 */
export type Change<Command = Uint8Array, Result = unknown> =
  | ([CommandType<Command>] extends [never] ? AppliedCommand<Command, Result>
    : AppliedByType<Command, CommandType<Command>>)
  | {
    readonly type: "reload";
    /** Absent, so that one `switch` on `commandType` can handle all events. */
    readonly commandType?: undefined;
    /**
     * Log index of the local state until the reader next awaits I/O or a timer. The following
     * events are the commands after it.
     */
    readonly index: number;
    /** `snapshot`: a snapshot replaced the state. `overflow`: the reader fell behind. */
    readonly reason: "snapshot" | "overflow";
  };

/**
 * A command that was applied.
 * @ignore
 */
export type AppliedCommand<Command, Result> = {
  readonly type: "command";
  /** Log index of the command, equal on all members. Increases, with gaps. */
  readonly index: number;
  /** The command, decoded for this reader. */
  readonly command: Command;
  /** A `structuredClone` of the result, so class instances arrive as plain objects. */
  readonly result: Result;
};

/**
 * One `AppliedCommand` per command type, with `command.type` as `commandType`.
 * @ignore
 */
export type AppliedByType<Command, Type> = Type extends unknown ?
    & AppliedCommand<Extract<Command, { readonly type: Type }>, ResultFor<Command, never, Type>>
    & { readonly commandType: Type }
  : never;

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

/** The table of `ChangesOptions`. */
export const CHANGES_OPTIONS: OptionNames<ChangesOptions> = { regionId: true, signal: true };
