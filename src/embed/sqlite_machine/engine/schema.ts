/**
 * The checks of a statement that depend on the schema, including what it runs indirectly: views,
 * triggers, foreign key actions and the content of FTS5 tables.
 *
 * @module
 */

import type { DatabaseSync } from "node:sqlite";
import { notReplicable } from "./model.ts";
import { aliasOf, tableReferences } from "./references.ts";
import { StatementCache } from "./statement_cache.ts";
import {
  createdBy,
  indexedFunctions,
  type ParsedStatement,
  parseScript,
  targetTables,
} from "./statements.ts";
import { unquote, words } from "./tokens.ts";

const DEFINITIONS_SQL = `
  SELECT tbl_name, sql FROM main.sqlite_schema WHERE sql NOT NULL UNION ALL
  SELECT tbl_name, sql FROM temp.sqlite_schema WHERE sql NOT NULL AND name NOT GLOB '_flaredb_*'`;
const SHADOW_TABLES_SQL = "SELECT name FROM pragma_table_list WHERE type = 'shadow'";

/** A migration reads the schema again after each change, and most definitions stay the same. */
const definitions = new StatementCache((sql) => parseScript(sql)[0]);

const EVENTS = ["insert", "update", "delete"];

/** Tokens next to which the name of an FTS5 table does not stand for the value of its column. */
const BEFORE_TABLE = words("into as table");
const AFTER_TABLE = words(". ( match = ==");
const SEARCH_FUNCTIONS = words("highlight snippet");

/** An operation and a table in lower case, such as `read users` or `delete users`. */
type Access = string;

/** The analysis of one state of the schema. */
export class Schema {
  /** Functions that an index or a generated column calls. */
  readonly indexedFunctions = new Set<string>();
  hasVirtualTables = false;
  hasDeferredKeys = false;
  /** Whether the application, rather than SQLite, keeps some FTS5 index in sync with its rows. */
  hasExternalContent = false;
  readonly #shadowTables = new Set<string>();
  readonly #searchTables = new Set<string>();
  /** The effects of an access: other accesses, and the bodies of views and triggers. */
  readonly #effects = new Map<Access, (Access | ParsedStatement)[]>();

  constructor(connection: DatabaseSync) {
    const triggers: ParsedStatement[] = [];
    for (const { tbl_name, sql } of connection.prepare(DEFINITIONS_SQL).all()) {
      const definition = definitions.get(String(sql));
      this.#add(String(tbl_name).toLowerCase(), definition);
      if (definition.tokens[1] === "trigger") triggers.push(definition);
    }
    if (!this.hasVirtualTables) return;
    for (const { name } of connection.prepare(SHADOW_TABLES_SQL).all()) {
      this.#shadowTables.add(String(name).toLowerCase());
    }
    // A trigger can be older than the virtual table that it writes to.
    for (const trigger of triggers) this.#checkTargets(trigger);
  }

  /** Throws if a statement cannot be replicated. Returns whether it may run a recursive query. */
  check(statement: ParsedStatement): { isRecursive: boolean } {
    this.#checkTargets(statement);
    const type = createdBy(statement)?.type;
    let isRecursive = false;
    if (type === "view" || type === "trigger") return { isRecursive };
    const reached = new Set<Access | ParsedStatement>([statement]);
    for (const one of reached) {
      const effects = typeof one === "string" ? this.#effects.get(one) ?? [] : accessesOf(one);
      for (const effect of effects) reached.add(effect);
      if (typeof one === "string") continue;
      this.#checkSearch(one);
      isRecursive ||= tableReferences(one.tokens).some((table) => table.isRecursive);
    }
    return { isRecursive };
  }

  #add(table: string, definition: ParsedStatement): void {
    const { tokens } = definition;
    const { type, module } = createdBy(definition)!;
    for (const name of indexedFunctions(definition)) this.indexedFunctions.add(name);
    if (type === "view") this.#link(`read ${table}`, definition);
    if (type === "trigger") {
      const body = { sql: "", tokens: tokens.slice(tokens.indexOf("on") + 1) };
      this.#link(`${tokens.find((token) => EVENTS.includes(token))} ${table}`, body);
    }
    if (type === "virtual") this.hasVirtualTables = true;
    if (module === "fts5") this.#searchTables.add(table);
    let parent;
    for (const [at, token] of tokens.entries()) {
      const [next, value] = [tokens[at + 1], tokens[at + 2]];
      if (token === "initially" && next === "deferred") this.hasDeferredKeys = true;
      if (token === "references") parent = unquote(next);
      if (type === "table" && token === "on") {
        if (value === "cascade") this.#link(`${next} ${parent}`, `${next} ${table}`);
        if (value === "set") this.#link(`${next} ${parent}`, `update ${table}`);
        if (value === "replace") {
          for (const event of EVENTS) this.#link(`${event} ${table}`, `delete ${table}`);
        }
      }
      // FTS5 accepts any prefix of an option's name.
      if (module === "fts5" && next === "=" && "content".startsWith(token)) {
        this.hasExternalContent = true;
        this.#link(`read ${table}`, `read ${unquote(value)}`);
      }
    }
  }

  #link(cause: Access, effect: Access | ParsedStatement): void {
    if (!this.#effects.has(cause)) this.#effects.set(cause, []);
    this.#effects.get(cause)!.push(effect);
  }

  /** Only some drivers enable defensive mode, without which such a write can corrupt the table. */
  #checkTargets(statement: ParsedStatement): void {
    const shadow = targetTables(statement).find((name) => this.#shadowTables.has(name));
    if (shadow === undefined) return;
    throw notReplicable(
      `the shadow table ${shadow} is read-only: change its virtual table instead`,
    );
  }

  /**
   * Rejects the values of FTS5's hidden columns. `rank` calls the C library's `log`, whose last bit
   * depends on the processor. The column with the table's name counts the connection's cursors.
   */
  #checkSearch({ tokens }: ParsedStatement): void {
    if (this.#searchTables.size === 0) return;
    const isSearchTable = (at: number) => this.#searchTables.has(unquote(tokens[at]));
    const updated = tokens.flatMap((token, at) => token === "update" ? [at + 1] : []);
    const tables = [...tableReferences(tokens).map(({ at }) => at), ...updated].filter(
      isSearchTable,
    );
    if (tables.length === 0) return;
    const qualifiers = tables.flatMap((at) => [unquote(tokens[at]), aliasOf(tokens, at)]);
    for (const [at, token] of tokens.entries()) {
      const isQualified = tokens[at - 1] === ".";
      if (token[0] === "'" || (isQualified && !qualifiers.includes(unquote(tokens[at - 2])))) {
        continue;
      }
      if (unquote(token) === (tokens[at + 1] === "(" ? "bm25" : "rank")) {
        throw notReplicable(
          "the rank of a full-text search depends on the member's processor and C library: " +
            "search outside of the write, and pass the results as parameters",
        );
      }
      if (!isSearchTable(at) || tables.includes(at) || AFTER_TABLE.has(tokens[at + 1])) continue;
      const before = at - (isQualified ? 3 : 1);
      const takesTable = SEARCH_FUNCTIONS.has(tokens[before - 1]) || isSearchTable(before - 1);
      if (tokens[before] === "(" ? takesTable : BEFORE_TABLE.has(tokens[before])) continue;
      throw notReplicable(
        `the hidden column ${token} differs between connections: use it only with MATCH, ` +
          "highlight() and snippet()",
      );
    }
  }
}

/** Returns the accesses that a statement may make itself. */
function accessesOf(statement: ParsedStatement): Access[] {
  const { tokens } = statement;
  const reads = tableReferences(tokens).map(({ name }) => `read ${name}`);
  if (tokens[0] === "create" || tokens[0] === "alter" || tokens[0] === "drop") return reads;
  const replaces = tokens.some((token, at) => token === "replace" && tokens[at + 1] !== "(");
  const events = EVENTS.filter((event) =>
    tokens.includes(event) || (replaces && event !== "update")
  );
  const writes = targetTables(statement)
    .flatMap((table) => ["read", ...events].map((event) => `${event} ${table}`));
  return [...reads, ...writes];
}
