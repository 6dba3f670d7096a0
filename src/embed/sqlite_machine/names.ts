/**
 * The names that `openDatabase` expects in a data directory, and that an import creates.
 *
 * @module
 */

/** Name of the database file in the data directory. */
export const DATABASE_FILE = "app.db";

/** Cluster name of every standalone database, by which its directory is recognized. */
export const STANDALONE = "standalone";
