/**
 * Package version. A test checks that it matches the manifest.
 *
 * @module
 */

/** Semantic version of the package. */
export const VERSION = "0.1.0";
