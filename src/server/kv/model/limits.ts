/**
 * Limits that the store and the options of the server share.
 *
 * @module
 */

/**
 * Default for the total size of the values that one transaction may rewrite with `ignoreValue`. The
 * request size does not bound it, and the checkpoint that follows blocks the event loop. A command
 * can carry another limit; see `CommandLimits`.
 */
export const IGNORE_VALUE_BYTES_DEFAULT: number = 32 * 1024 * 1024;
