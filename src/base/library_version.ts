/**
 * The version of the library's own formats.
 *
 * @module
 */

/**
 * The highest version of the library's own formats that this release supports. Members agree on it
 * like on the application's version, and write a new format only from the agreed version on. See
 * `docs/reference/formats.md`.
 */
export const LIBRARY_VERSION = 0;

/** Version of the bootstrap record. The storage checks it before it changes any file. */
export const RECORD_VERSION = 1;

/** Ends every error about stored data that is too new, which must never be treated as corrupt. */
export const TOO_NEW_ADVICE = "run the release that wrote it";
