/**
 * Formatting of thrown values.
 *
 * @module
 */

/** Returns an `Error`'s message, or any other value converted to a string. Never throws. */
export function errorMessage(error: unknown): string {
  try {
    return error instanceof Error ? error.message : String(error);
  } catch {
    // For example, an object without a prototype, such as a SQLite row.
    return `a thrown ${typeof error} that cannot be converted to a string`;
  }
}
