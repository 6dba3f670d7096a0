/**
 * Distinguishes the admin port of an embedded node from the client port of a key-value store.
 *
 * @module
 */

/** Build metadata of the version that an embedded node reports: FlareDB's, not etcd's. */
export const EMBEDDED_SUFFIX = "+embedded";

/** Whether a `Maintenance.Status` response comes from an embedded node. */
export function isEmbedded({ version }: { readonly version: string }): boolean {
  return version.endsWith(EMBEDDED_SUFFIX);
}
