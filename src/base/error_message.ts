/**
 * Formatting of thrown values.
 *
 * @module
 */

/** Returns an `Error`'s message, or any other value converted to a string. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
