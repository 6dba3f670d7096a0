/** Drizzle on a cluster, with drizzle-kit's output as generated. */
import * as schema from "../../../examples/query_builders/schema.ts";
import { drizzle, readMigrations } from "../../../src/api/drizzle.ts";
import { withResource } from "../../harness/with_resource.ts";
import { sqlCluster } from "../database/support.ts";

export const FOLDER = new URL("../../../examples/query_builders/drizzle/", import.meta.url);

/** Creates the tables, rebuilds two of them, and adds `users.avatar`. */
export const MIGRATIONS = readMigrations(FOLDER);

async function start(migrations: number) {
  const fixture = await sqlCluster();
  await fixture.db().migrate(MIGRATIONS.slice(0, migrations));
  // The followers may still be migrating on their threads.
  await Promise.all(fixture.all().map(({ node }) => node.read()));
  return { ...fixture, orm: (nodeId = 1) => drizzle(fixture.db(nodeId), { schema }) };
}

/** Returns a test that runs on three members, after the first `migrations`. */
export function withDrizzle(
  body: (fixture: Awaited<ReturnType<typeof start>>) => Promise<void>,
  migrations = MIGRATIONS.length,
) {
  return async () => await withResource(await start(migrations), body);
}

/** Matches Drizzle's wrapper of an error with this code. */
export function causedBy(code: string) {
  return (error: Error) => (error.cause as { code?: string })?.code === code;
}
