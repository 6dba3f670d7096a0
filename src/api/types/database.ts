/**
 * The types in the signatures of `Database`.
 *
 * @module
 */

export type * from "./node.ts";
export type {
  Migration,
  SqlArgument,
  SqlChange,
  SqlClient,
  SqlOptions,
  SqlResult,
  SqlRow,
  SqlStatement,
} from "../../embed/database/mod.ts";
export type { Node } from "../../node/mod.ts";
export type { RaftError } from "../../raft/mod.ts";
