/**
 * Drizzle ORM and drizzle-kit migrations for the replicated SQL database. Needs the optional peer
 * dependency `drizzle-orm`, 0.45 or 1.0. See `docs/library/drizzle.md`.
 *
 * @module
 */

export { drizzle, migrate, readMigrations } from "../embed/drizzle/mod.ts";

export type * from "./types/database.ts";
export type { Database } from "../embed/database/mod.ts";
export type { DrizzleDatabase } from "../embed/drizzle/mod.ts";
