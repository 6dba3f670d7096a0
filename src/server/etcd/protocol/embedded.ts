/**
 * Distinguishes the admin port of an embedded node from the client port of a key-value store.
 *
 * @module
 */

/** Suffix of the build metadata in the version that an embedded node reports. */
export const EMBEDDED_SUFFIX = ".embedded";

/** Whether a `Maintenance.Status` response comes from an embedded node. */
export function isEmbedded({ version }: { readonly version: string }): boolean {
  return version.endsWith(EMBEDDED_SUFFIX);
}
