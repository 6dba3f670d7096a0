/**
 * Reads and applies the output of `drizzle-kit generate`.
 *
 * @module
 */

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { errorMessage } from "../../base/error_message.ts";
import { checkOptionNames } from "../../base/option_names.ts";
import { ConfigError } from "../../raft/mod.ts";
import type { Database, Migration } from "../database/mod.ts";

/** The list of migrations in a folder of drizzle-kit 0.x. */
const JOURNAL = "meta/_journal.json";

/**
 * Applies the pending migrations of drizzle-kit's `out` folder. Call it at every start, on every
 * member. See `Database.migrate` and `readMigrations` for guarantees and errors.
 *
 * @returns The names of the migrations that this call applied.
 */
export async function migrate(
  orm: { readonly $client: Database },
  config: { readonly migrationsFolder: string | URL },
): Promise<string[]> {
  checkOptionNames(config, { migrationsFolder: true });
  return await orm.$client.migrate(readMigrations(config.migrationsFolder));
}

/**
 * Reads drizzle-kit's `out` folder, in the layout of 0.x or of 1.0, for `Database.migrate`. In both,
 * a migration is named as its folder in 1.0, such as `20260131120000_users`. So none runs again after
 * `drizzle-kit up` has converted the layout.
 *
 * @throws ConfigError if the folder has no migrations, or one is unreadable.
 */
export function readMigrations(folder: string | URL): Migration[] {
  const path = folder instanceof URL ? fileURLToPath(folder) : folder;
  try {
    const files = existsSync(join(path, JOURNAL)) ? filesOfJournal(path) : filesOfFolders(path);
    if (files.length === 0) throw new Error("there are none");
    return files.map(({ name, file }) => ({ name, sql: readFileSync(join(path, file), "utf8") }));
  } catch (cause) {
    throw new ConfigError(
      `cannot read the migrations in ${path} (${errorMessage(cause)}): ` +
        "run drizzle-kit generate, and deploy its whole output folder",
    );
  }
}

function filesOfJournal(path: string) {
  const entries: { tag: string; when: number }[] =
    JSON.parse(readFileSync(join(path, JOURNAL), "utf8")).entries;
  return entries.map(({ tag, when }) => {
    const time = new Date(when).toISOString().replace(/\.\d+|\D/g, "");
    return { name: `${time}_${tag.replace(/^[^_]*_?/, "")}`, file: `${tag}.sql` };
  });
}

function filesOfFolders(path: string) {
  return readdirSync(path).sort()
    .map((name) => ({ name, file: join(name, "migration.sql") }))
    // A generated folder that has lost its script must fail, rather than be skipped.
    .filter(({ name, file }) => /^\d{14}_/.test(name) || existsSync(join(path, file)));
}
