/**
 * CLI error types and exit codes.
 *
 * @module
 */

import { errorMessage, makePrivateDirectory, RaftError } from "../../../api/internal_client.ts";

export { errorMessage };

/** Exit codes shared by all `flaredb` commands. */
export const EXIT_CODE = {
  /** Success, including a read that matches no keys. */
  ok: 0,
  /** The command failed. Stderr states the cause and whether a write may have taken effect. */
  failed: 1,
  /** Invalid command line; the command had no effect. */
  usage: 2,
  /** No endpoint responded in time. */
  unavailable: 3,
  /** The node was removed from its cluster or has lost its data, and cannot rejoin under its ID. */
  expelled: 4,
} as const;

/** The command line is invalid: an unknown option, a missing argument or an out-of-range value. */
export class UsageError extends RaftError {
  static {
    this.brand("UsageError");
  }

  constructor(message: string) {
    super("USAGE", message);
  }
}

/** A CLI command failed; the message states the cause and what to check. */
export class CommandFailedError extends RaftError {
  static {
    this.brand("CommandFailedError");
  }

  readonly exitCode: number;

  constructor(
    message: string,
    options?: { readonly cause?: unknown; readonly exitCode?: number },
  ) {
    super("COMMAND_FAILED", message, options);
    this.exitCode = options?.exitCode ?? EXIT_CODE.failed;
  }
}

/** The flags of the library's options that `RaftError.missingOption` can name. */
const FLAGS: Readonly<Record<string, string>> = {
  allNodesListed: "--all-nodes-listed",
  lostNodes: "--lost-nodes",
};

/**
 * Wraps `cause` in a command error prefixed with `context`, unless it already is a command error.
 */
export function failureOf(context: string, cause: unknown): CommandFailedError {
  if (cause instanceof CommandFailedError) return cause;
  const flag = cause instanceof RaftError ? FLAGS[cause.missingOption ?? ""] : undefined;
  const advice = flag === undefined ? "" : `. On the command line, use ${flag}`;
  return new CommandFailedError(`${context}: ${errorMessage(cause)}${advice}`, { cause });
}

/** Runs `action` and wraps any error with {@linkcode failureOf}. */
export function attempt<Result>(context: string, action: () => Result): Result {
  try {
    return action();
  } catch (error) {
    throw failureOf(context, error);
  }
}

/**
 * Creates a data directory if it is missing.
 *
 * @throws CommandFailedError if the directory cannot be created.
 */
export function makeDataDirectory(path: string): void {
  attempt(`cannot create directory ${path}`, () => makePrivateDirectory(path));
}

/** Returns the exit code for an error thrown by a command. */
export function exitCodeOf(error: unknown): number {
  return error instanceof CommandFailedError ? error.exitCode : EXIT_CODE.failed;
}

/** Returns the message of an expected error, or the stack trace of any other error (a bug). */
export function describe(error: unknown): string {
  if (error instanceof RaftError) return error.message;
  return error instanceof Error && error.stack !== undefined ? error.stack : errorMessage(error);
}
