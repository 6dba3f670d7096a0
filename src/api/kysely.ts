/**
 * A Kysely dialect and migrations for the replicated SQL database. Needs the optional peer dependency
 * `kysely`. See `docs/library/kysely.md`.
 *
 * @module
 */

export { dialect, migrate } from "../embed/kysely/mod.ts";

export type * from "./types/database.ts";
export type { Database } from "../embed/database/mod.ts";
