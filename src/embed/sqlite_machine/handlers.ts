/**
 * Typed commands for the SQLite state machine.
 *
 * @module
 */

import {
  dispatcher,
  type HandledCommand,
  type HandledResult,
  type Synchronous,
} from "../../node/mod.ts";
import type { SqliteEntry, SqlWriter } from "./contract.ts";

/**
 * Builds the `apply` of a `SqliteMachine` from one handler per command type.
 *
 * A command is `{ type, ...fields }`: `type` is the handler's name, and the fields are those of its
 * second parameter. `propose`, sessions and `changes` then give each command its handler's return
 * type. `NodeOf<typeof machine>` names the type of the node. See `handlers` for unknown types.
 *
 * @throws ConfigError if a handler is not a function.
 *
 * @example
 * ```ts
 * import { SqliteMachine, sqlHandlers } from "@flaredb/raft/sqlite";
 * import { TestCluster } from "@flaredb/raft/testing";
 *
 * const schema = "CREATE TABLE jobs (id INTEGER PRIMARY KEY, task TEXT)";
 * const apply = sqlHandlers({
 *   add(db, { task }: { task: string }, { index }) {
 *     db.run("INSERT INTO jobs VALUES (?, ?)", index, task);
 *     return index;
 *   },
 *   claim: (db) =>
 *     db.get<{ task: string }>("DELETE FROM jobs WHERE id = (SELECT min(id) FROM jobs) RETURNING *"),
 * });
 * await using cluster = await TestCluster.open({
 *   machine: ({ data }) => new SqliteMachine({ path: `${data}/app.db`, schema, apply }),
 * });
 * const { node } = cluster.member(1);
 * await node.propose({ type: "add", task: "mail" }); // result: number
 * const { result } = await node.propose({ type: "claim" }); // result: { task: string } | undefined
 * if (result?.task !== "mail") throw new Error(`found ${result}`);
 * ```
 */
export function sqlHandlers<
  Handlers extends Record<
    string,
    { run(db: SqlWriter, command: object, entry: SqliteEntry): unknown }["run"]
  >,
>(
  byType: Handlers & NoInfer<Synchronous<Handlers>>,
): (
  db: SqlWriter,
  command: HandledCommand<Handlers, 1>,
  entry: SqliteEntry,
) => HandledResult<Handlers> {
  return dispatcher(byType, 1);
}
