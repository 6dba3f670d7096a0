/**
 * A Kysely dialect and migrations for a `Database`. See `docs/library/kysely.md`.
 *
 * @module
 */

export { dialect } from "./dialect.ts";
export { migrate } from "./migrations.ts";
