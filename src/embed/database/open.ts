/**
 * Opens a replicated SQL database in one call.
 *
 * @module
 */

import { join } from "node:path";
import { checkOptionNames } from "../../base/option_names.ts";
import { ConfigError } from "../../raft/mod.ts";
import { MemoryNetwork } from "../../transport/mod.ts";
import { open, OPEN_OPTIONS, type OpenNodeOptions } from "../open/mod.ts";
import { SqliteMachine, type SqliteMachineOptions } from "../sqlite_machine/mod.ts";
import { Database } from "./database.ts";

/** Name of the database file in the data directory. */
const FILE_NAME = "app.db";

/** Default of `limits.commandBytesMax`. A whole transaction is one command. */
const COMMAND_BYTES_DEFAULT = 8 * 1024 * 1024;

/** Options for `openDatabase`: those of `open`, apart from the state machine. */
export interface OpenDatabaseOptions
  extends
    Partial<OpenNodeOptions>,
    Pick<SqliteMachineOptions, "doubleQuotedStrings" | "compatibleBuilds"> {
  /** Data directory, on a local file system. Created if missing. The database is its `app.db`. */
  readonly data: string;
}

const { machine: _machine, commands: _commands, results: _results, ...NODE_OPTIONS } = OPEN_OPTIONS;
const OPTIONS = { ...NODE_OPTIONS, doubleQuotedStrings: true, compatibleBuilds: true };

/**
 * Opens one member of a replicated SQL database. Without `members`, opens a database that this
 * process alone serves, and listens on no port. `limits.commandBytesMax` defaults to 8 MiB. See
 * `open` for errors and warnings.
 *
 * @example
 * ```ts
 * import { mkdtempSync } from "node:fs";
 * import { tmpdir } from "node:os";
 * import { openDatabase } from "@flaredb/raft/sqlite";
 *
 * await using db = await openDatabase({ data: mkdtempSync(`${tmpdir()}/users-`) });
 * await db.migrate(["CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT UNIQUE)"]);
 * await db.run("INSERT INTO users (name) VALUES (?)", "ada");
 * if ((await db.all("SELECT * FROM users")).length !== 1) throw new Error("no user");
 * ```
 */
export async function openDatabase(options: OpenDatabaseOptions): Promise<Database> {
  checkOptionNames(options, OPTIONS);
  if (typeof options?.data !== "string" || options.data === "") {
    throw new ConfigError(`data must be a path: current value is ${String(options?.data)}`);
  }
  const { doubleQuotedStrings, compatibleBuilds, ...given } = options;
  const nodeOptions = given.members === undefined ? standalone(given) : given as OpenNodeOptions;
  const path = join(options.data, FILE_NAME);
  const node = await open({
    ...nodeOptions,
    limits: { commandBytesMax: COMMAND_BYTES_DEFAULT, ...options.limits },
    machine: new SqliteMachine({ path, doubleQuotedStrings, compatibleBuilds }),
  });
  return Database.of(node);
}

/** Returns the options of a sole member without a peer port. */
function standalone(given: Partial<OpenNodeOptions>): OpenNodeOptions {
  // If a deployment lost its list of members, each process would start a database of its own.
  for (const name of ["id", "address", "listen", "tls", "autoJoin", "transport"] as const) {
    if (given[name] === undefined) continue;
    throw new ConfigError(
      `members is required with ${name}: list the initial members, or remove ${name} to open a ` +
        "database for one process",
    );
  }
  return {
    ...given,
    id: 1,
    cluster: given.cluster ?? "database",
    members: { 1: "127.0.0.1:7001" },
    transport: () => new MemoryNetwork().transport(1),
  };
}
