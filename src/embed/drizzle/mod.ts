/**
 * Drizzle ORM and drizzle-kit migrations for a `Database`. See `docs/library/drizzle.md`.
 *
 * @module
 */

export { drizzle } from "./driver.ts";
export { migrate, readMigrations } from "./migrations.ts";
export type { DrizzleDatabase } from "./types.ts";
