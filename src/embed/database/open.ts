/**
 * Opens a replicated SQL database in one call.
 *
 * @module
 */

import { join } from "node:path";
import { checkOptionNames } from "../../base/option_names.ts";
import { failureOf } from "../../base/sqlite.ts";
import { ConfigError, type OptionTable } from "../../raft/mod.ts";
import { MemoryNetwork } from "../../transport/mod.ts";
import {
  open,
  OPEN_OPTIONS,
  type OpenNodeOptions,
  PredecessorWait,
  prepareDirectory,
  StoredIdentity,
} from "../open/mod.ts";
import {
  acceptReplayBuilds,
  DATABASE_FILE,
  IS_STANDALONE,
  SqliteMachine,
  type SqliteMachineOptions,
  STANDALONE,
} from "../sqlite_machine/mod.ts";
import { Database } from "./database.ts";

/** Default of `limits.commandBytesMax`. A whole transaction is one command. */
export const COMMAND_BYTES_DEFAULT = 8 * 1024 * 1024;

/**
 * Options for `openDatabase`: those of `open`, apart from the state machine. Set all of `id`,
 * `cluster` and `members`, or none of them.
 */
export interface OpenDatabaseOptions
  extends
    Partial<OpenNodeOptions>,
    Pick<SqliteMachineOptions, "doubleQuotedStrings" | "compatibleBuilds"> {
  /** Data directory, on a local file system. Created if missing. The database is its `app.db`. */
  readonly data: string;
}

const { machine: _machine, commands: _commands, results: _results, ...NODE_OPTIONS } = OPEN_OPTIONS;
const OPTIONS = {
  ...NODE_OPTIONS,
  doubleQuotedStrings: true,
  compatibleBuilds: true,
} satisfies OptionTable<OpenDatabaseOptions>;

/** The options that a standalone database does not have. */
const MEMBER_OPTIONS = [
  "id",
  "cluster",
  "address",
  "listen",
  "tls",
  "autoJoin",
  "initialNodes",
  "storage",
  "transport",
] as const;

/**
 * Opens one member of a replicated SQL database. `limits.commandBytesMax` defaults to 8 MiB.
 *
 * Without `members`, opens a standalone database, which this process alone serves, without a peer
 * port. To turn it into a cluster later, see `docs/library/backup.md`.
 *
 * @throws ConfigError if an option is invalid, if `data` belongs to a cluster and `members` is not
 * set, or the reverse. See `open` for other errors, and for warnings.
 * @throws StorageError if `data` is a file, or cannot be created.
 * @throws BackupError `LOG_UNUSABLE` if `data` was restored with writes of another SQLite build.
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
  if (typeof options?.data !== "string" || options.data === "" || options.data === ":memory:") {
    throw new ConfigError(
      `data must be the path of a directory: current value is ${String(options?.data)}`,
    );
  }
  const { doubleQuotedStrings, compatibleBuilds, ...given } = options;
  const nodeOptions = given.members === undefined ? standalone(given) : member(given);
  const wait = new PredecessorWait(options);
  prepareDirectory(options.data);
  const openMachine = () =>
    new SqliteMachine({
      path: join(options.data, DATABASE_FILE),
      doubleQuotedStrings,
      compatibleBuilds,
      ...given.members === undefined && { [IS_STANDALONE]: true },
    });
  const machine = await wait.retry(async () => {
    if (given.storage !== undefined) return openMachine();
    const stored = await StoredIdentity.read({ data: options.data });
    checkDirectory(options.data, stored, nodeOptions);
    acceptReplayBuilds(options.data, compatibleBuilds);
    // `open` cannot move a superseded database aside while it is open.
    return stored.isSuperseded ? openMachine : openMachine();
  }, ({ cause }) => cause instanceof Error && failureOf(cause) === "locked");
  const commandBytesMax = options.limits?.commandBytesMax ?? COMMAND_BYTES_DEFAULT;
  const node = await open({
    ...nodeOptions,
    limits: { ...options.limits, commandBytesMax },
    lockTimeoutMs: wait.remainingMs,
    machine,
  });
  return Database.of(node);
}

/** Returns the options of a sole member without a peer port. */
function standalone(given: Partial<OpenNodeOptions>): OpenNodeOptions {
  // If a deployment lost its list of members, each process would start a database of its own.
  for (const name of MEMBER_OPTIONS) {
    if (given[name] === undefined) continue;
    throw new ConfigError(
      `members is required with ${name}: list the initial members, or remove ${name} to open a ` +
        "standalone database",
    );
  }
  return {
    ...given,
    id: 1,
    cluster: STANDALONE,
    awaitsClaims: false,
    members: { 1: "127.0.0.1:7001" },
    transport: () => new MemoryNetwork().transport(1),
  };
}

/** Returns the options of a cluster's member. */
function member(given: Partial<OpenNodeOptions>): OpenNodeOptions {
  for (const name of ["id", "cluster"] as const) {
    if (given[name] === undefined) throw new ConfigError(`${name} is required with members`);
  }
  if (given.cluster !== STANDALONE) return given as OpenNodeOptions;
  throw new ConfigError(
    `the cluster name "${STANDALONE}" is reserved for a database without members: choose another`,
  );
}

/** Throws if a directory holds another kind of database than the options describe. */
function checkDirectory(data: string, stored: StoredIdentity, { cluster }: OpenNodeOptions): void {
  const { contents, machineFormat = "sqlite" } = stored;
  if (contents === undefined) return;
  if (machineFormat !== "sqlite") {
    throw new ConfigError(
      `${data} holds a state machine of format "${machineFormat}", not a SQL database: use another directory`,
    );
  }
  const { identity, regions } = contents;
  if (identity.cluster !== STANDALONE) {
    if (cluster !== STANDALONE) return;
    throw new ConfigError(
      `${data} belongs to a member of the cluster "${identity.cluster}": set id, cluster and members`,
    );
  }
  // Without a peer port, the member would wait for the other voters forever.
  if (regions.some(({ state }) => state.confState.voters.some((id) => id !== 1))) {
    throw new ConfigError(
      `${data} was restored for a cluster, but from a standalone database, which has no cluster ` +
        "name: restore it again, and name the cluster",
    );
  }
  if (cluster === STANDALONE) return;
  throw new ConfigError(
    `${data} holds a standalone database: open it without members. To turn it into a cluster, ` +
      `restore its backup on each member with the cluster name "${cluster}"`,
  );
}
