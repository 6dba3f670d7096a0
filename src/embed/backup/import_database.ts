/**
 * Creates the data directory of a SQL database from an existing SQLite file or dump.
 *
 * @module
 */

import { join } from "node:path";
import { checkOptionNames, type OptionNames } from "../../base/option_names.ts";
import type { ProgressOptions } from "../../base/progress.ts";
import { ConfigError } from "../../raft/mod.ts";
import { DATABASE_FILE, STANDALONE, writeImported } from "../sqlite_machine/mod.ts";
import { restoreWith } from "./restore.ts";
import { requireAbsent } from "./staging.ts";

/**
 * Options for {@linkcode importDatabase}. Set all of `id`, `cluster` and `voters`, or none of them
 * for a standalone database.
 */
export interface ImportOptions extends ProgressOptions {
  /** Path of a SQLite database that no program is using, or of a SQL dump. It is not modified. */
  readonly from: string;
  /** Data directory to create: the `data` of `openDatabase`. Must not contain a database. */
  readonly data: string;
  /** Name or node ID of the member that will use the directory. */
  readonly id?: number | string | undefined;
  /** Cluster name. */
  readonly cluster?: string | undefined;
  /** Names or node IDs of all initial members, including `id`. With `autoJoin`, only `id`. */
  readonly voters?: readonly (number | string)[] | undefined;
  /**
   * Names of the migrations that the source already has, which `Database.migrate` then skips. A
   * plain script is named by its position, from `"1"`. Not needed for Drizzle or Kysely.
   *
   * @default none
   */
  readonly appliedMigrations?: readonly string[] | undefined;
  /**
   * Accepts a schema that writes strings in double quotes. Set it in `openDatabase` too.
   *
   * @default false
   */
  readonly doubleQuotedStrings?: boolean | undefined;
}

/** Result of {@linkcode importDatabase}. */
export interface ImportedDatabase {
  /** SHA-256 of the new database, in hexadecimal. Members form a cluster only if theirs are equal. */
  readonly sha256: string;
}

const OPTIONS: OptionNames<ImportOptions> = {
  from: true,
  data: true,
  id: true,
  cluster: true,
  voters: true,
  appliedMigrations: true,
  doubleQuotedStrings: true,
  onProgress: true,
  signal: true,
};

/**
 * Creates a data directory for `openDatabase` from a SQLite file or dump, before the first start.
 * For a cluster, call it for every voter, with the same source, options and runtime version. It
 * needs disk space for two copies of the database. A failed import leaves nothing behind.
 *
 * @throws ConfigError if an option is invalid.
 * @throws BackupError `DATA_EXISTS` if the directory already contains data.
 * @throws BackupError `IMPORT` if the source is unreadable, corrupt or in use, or has objects that
 * cannot be replicated. The message lists each of those with its alternative.
 */
export async function importDatabase(options: ImportOptions): Promise<ImportedDatabase> {
  checkOptions(options);
  const { from, data, id = 1, cluster = STANDALONE, voters = [1], signal } = options;
  // SQLite would apply another database's leftover WAL or journal to the new file.
  requireAbsent(data, ["", "-wal", "-journal"].map((suffix) => DATABASE_FILE + suffix));
  let sha256 = "";
  await restoreWith({ from, data, id, cluster, voters, signal }, {
    importer: {
      machine: { format: "sqlite", path: DATABASE_FILE },
      write: async (directory, index) =>
        sha256 = await writeImported(join(directory, DATABASE_FILE), index, options),
    },
  });
  return { sha256 };
}

function checkOptions(options: ImportOptions): void {
  checkOptionNames(options, OPTIONS);
  const { id, cluster, voters, appliedMigrations: names = [], doubleQuotedStrings = false } =
    options;
  const isText = (value: unknown) => typeof value === "string" && value !== "";
  const check = (name: keyof ImportOptions, isValid: boolean, rule: string): void => {
    if (!isValid) throw new ConfigError(`${name} must ${rule}: current value is ${options[name]}`);
  };
  check("from", isText(options.from), "be the path of a file");
  check("data", isText(options.data), "be the path of a directory");
  check("appliedMigrations", Array.isArray(names) && names.every(isText), "be an array of names");
  check("doubleQuotedStrings", typeof doubleQuotedStrings === "boolean", "be a boolean");
  if ((id ?? cluster ?? voters) === undefined) return;
  check("id", id !== undefined, "be set with cluster and voters");
  check("cluster", isText(cluster), "be set with id and voters");
  check("cluster", cluster !== STANDALONE, "not be the name of a database without members");
  check("voters", Array.isArray(voters), "list the initial members");
}
