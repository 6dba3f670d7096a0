/**
 * What can go wrong in a command, and the exit codes that say so.
 *
 * @module
 */

import { makePrivateDirectory } from "../../base/files.ts";
import { errorMessage } from "../../base/error_message.ts";
import { RaftError } from "../../raft/errors.ts";

export { errorMessage };

/** The exit codes of `flaredb`; the same for every command. */
export const EXIT_CODE = {
  /** Done. For reads this includes finding nothing. */
  ok: 0,
  /** The command failed; standard error says why and what may have taken effect. */
  failed: 1,
  /** The command line is wrong; nothing was done. */
  usage: 2,
  /** No endpoint answered in time. */
  unavailable: 3,
  /** The node was removed from its cluster, or has lost its data: it never takes part again. */
  expelled: 4,
} as const;

/** The command line is wrong: an unknown option, a missing argument, a value out of its range. */
export class UsageError extends RaftError {
  constructor(message: string) {
    super("USAGE", message);
  }
}

/** The command failed; the message is a sentence for people, with what to check. */
export class CommandFailedError extends RaftError {
  /** The exit code to end with. */
  readonly exitCode: number;

  constructor(
    message: string,
    options?: { readonly cause?: unknown; readonly exitCode?: number },
  ) {
    super("COMMAND_FAILED", message, options);
    this.exitCode = options?.exitCode ?? EXIT_CODE.failed;
  }
}

/** What to throw when a command cannot go on: `what` it cannot do, and why, unless the error says that. */
export function failureOf(what: string, cause: unknown): CommandFailedError {
  if (cause instanceof CommandFailedError) return cause;
  return new CommandFailedError(`${what}: ${errorMessage(cause)}`, { cause });
}

/** Does what may fail. @throws CommandFailedError as {@linkcode failureOf} makes it */
export function attempt<Result>(what: string, action: () => Result): Result {
  try {
    return action();
  } catch (error) {
    throw failureOf(what, error);
  }
}

/** Makes the folder of a node's data, unless it exists. @throws CommandFailedError */
export function makeDataDirectory(path: string): void {
  attempt(`cannot make the folder ${path}`, () => makePrivateDirectory(path));
}

/** The exit code of a command that has thrown this. */
export function exitCodeOf(error: unknown): number {
  return error instanceof CommandFailedError ? error.exitCode : EXIT_CODE.failed;
}

/** Errors of ours are sentences; any other error is a bug, of which the stack is needed as well. */
export function describe(error: unknown): string {
  if (error instanceof RaftError) return error.message;
  return error instanceof Error && error.stack !== undefined ? error.stack : errorMessage(error);
}
