/**
 * Package version. A test checks that it matches the manifest.
 *
 * @module
 */

/** Semantic version of the package. */
export const VERSION = "0.1.0";

/** Version of etcd whose API the server implements. */
export const ETCD_VERSION = "3.7.4";
